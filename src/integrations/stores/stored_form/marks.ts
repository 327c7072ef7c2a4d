/** The fields that the trial run of an update's function finds on its objects. */
import type { Origin } from "./hidden_data.ts";
import { differences, partOf } from "./parts.ts";

/** The field that marks an object. Unlike a symbol, it survives `structuredClone`. */
export const MARK = "\0kvorum";

/**
 * Whether a copy has all fields that its _twin_, the object at the same path of the trial's result,
 * has kept. An assigned field may differ, because it may be a timestamp.
 */
export function keepsSameFields(
  copy: unknown,
  twin: Record<string, unknown>,
  { shown }: Origin,
): boolean {
  return Object.keys(twin).every((name) =>
    isMark(name) || differsOnlyInMarks(partOf(copy, name), twin[name]) ||
    !differsOnlyInMarks(partOf(shown, name), twin[name])
  );
}

/** The name of a witness (`merges.ts`) starts with the mark's. */
function isMark(name: string | undefined): boolean {
  return name?.startsWith(MARK) === true;
}

function differsOnlyInMarks(a: unknown, b: unknown): boolean {
  return a === b || differences(a, b).every(({ path }) => isMark(path.at(-1)));
}
