/** What a job's record keeps of an error. Each text is cut, so that a record stays small. */
import type { JobRecord } from "../layout/keys.ts";

/** The longest message, and the longest list of causes, in characters. */
const ERROR_LENGTH_MAX = 1_000;
const STACK_LENGTH_MAX = 4_000;
/** Also ends a cycle of causes. */
const CAUSES_MAX = 8;

/** The error as one text. */
export function describe(error: unknown): string {
  return textOf(() => error, ERROR_LENGTH_MAX) ?? String(error);
}

/** What a dead letter keeps beyond that. */
export function detailsOf(error: unknown): Pick<JobRecord, "stack" | "cause"> {
  return {
    stack: textOf(() => Object(error).stack, STACK_LENGTH_MAX),
    cause: textOf(() => causesOf(error), ERROR_LENGTH_MAX),
  };
}

function causesOf(error: unknown): string | undefined {
  const lines: string[] = [];
  let { cause } = Object(error);
  for (; cause !== undefined && lines.length < CAUSES_MAX; { cause } = Object(cause)) {
    lines.push(describe(cause));
  }
  return lines.length === 0 ? undefined : lines.join("\n");
}

/** A handler may throw anything, including objects whose getters or `toString` throw. */
function textOf(read: () => unknown, lengthMax: number): string | undefined {
  try {
    const value = read();
    return value === undefined ? undefined : String(value).slice(0, lengthMax);
  } catch (cause) {
    return `an unprintable value was thrown (${Object(cause).name})`;
  }
}
