/** The one check of options, which every public function makes before it changes anything. */
import { hintFor, type Hints } from "./option_hints.ts";

/**
 * Every option of the type `O`. The compiler rejects a list that lacks an option or has another.
 * Booleans are marked, because the text "false" would count as true.
 */
export type OptionList<O> = {
  readonly [Name in keyof O]-?: NonNullable<O[Name]> extends boolean ? "boolean" : "any";
};

/** Every copy of the library shares the mark, because a bundler may include it twice. */
const HANDED_OUT = /* @__PURE__ */ Symbol.for("kvorum.handedOut");

/**
 * Marks an object that a caller's function receives, such as a job. The caller may then pass it as
 * the options of any call, which uses only its `signal`. A copy does not have the mark.
 */
export function handOut<T extends { readonly signal: AbortSignal }>(context: T): T {
  return Object.defineProperty(context, HANDED_OUT, { value: true });
}

/**
 * Rejects a defined field that is not in `list`, and any value that is not an object of options.
 * Null and false mean "no options", as in `isTemporary && { ttlSeconds }`.
 *
 * An object from {@linkcode handOut}, or a class instance with a `signal` such as a `Request`, may
 * have other fields.
 *
 * @param hints Advice for options that belong to another call or another library.
 * @returns the options without such other fields, which the caller can copy and pass on
 * @throws {TypeError} with the supported options. It never shows a value.
 */
export function checkOptions<O extends object>(
  options: O | undefined,
  list: NoInfer<OptionList<O>>,
  hints?: Hints,
): O {
  if (((options as unknown) ?? false) === false) return {} as O;
  let fields: Record<string, unknown> = Object(options);
  const kinds: Readonly<Record<string, string>> = list;
  // The name also identifies a plain object of another realm.
  const isInstance = (fields.constructor?.name ?? "Object") !== "Object";
  if (HANDED_OUT in fields || isInstance && "signal" in fields) {
    const names = HANDED_OUT in fields ? ["signal"] : Object.keys(kinds);
    const known = names.filter((name) => name in kinds && name in fields);
    fields = Object.fromEntries(known.map((name) => [name, fields[name]]));
  } else if (isInstance) {
    const type = Object.prototype.toString.call(fields).slice("[object ".length, -1);
    if (type !== "Object") {
      throw new TypeError(`Invalid options: expected { ${namesOf(kinds)} }, got ${type}`);
    }
  }
  // As for `fetch`, a null signal is none.
  if (fields.signal === null && "signal" in kinds) fields = { ...fields, signal: undefined };
  for (const name in fields) {
    const value = fields[name];
    if (value === undefined) continue;
    if (!Object.hasOwn(kinds, name)) {
      const hint = hintFor(name, kinds, hints);
      throw new TypeError(`Unknown option ${name}: expected ${namesOf(kinds)}${hint}`);
    }
    if (kinds[name] === "boolean" && typeof (value ?? false) !== "boolean") {
      throw new TypeError(`Invalid ${name}: expected a boolean, got ${typeof value}`);
    }
  }
  return fields as O;
}

/** @throws {TypeError} unless the option `name` is an integer from `min` to `max` */
export function checkInteger(name: string, value: number, min: number, max: number): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw new TypeError(`Invalid option ${name}: must be an integer from ${min} to ${max}`);
}

function namesOf(list: object): string {
  return Object.keys(list).join(", ");
}
