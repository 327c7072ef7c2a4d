/**
 * Checks a write by parsing its JSON as a reader would. It must read back as the caller's value, or
 * as a tidied value that then stays unchanged. A schema has no inverse, so each check is a trial.
 */
import type { StandardSchema, Validation } from "../../../client/wrappers/standard_schema.ts";
import { encoderOf } from "../../../client/wrappers/typed.ts";
import {
  type Difference,
  differences,
  hasToJson,
  isObject,
  isRecord,
  isSame,
  isSameKind,
  partAt,
  partOf,
  type Path,
  type Replacement,
  withParts,
} from "./parts.ts";

/** Bounds the fields that one update tries singly, because each trial parses the whole value. */
export const TRIED_FIELDS_MAX = 16;
/** An arbitrary input that a schema of texts or numbers reads as a value, and others reject. */
const OTHER_INPUT = "7919";
/** The result of a trial that a reader would reject. */
const REJECTED = Symbol();

/** A write through a schema. */
export interface Draft {
  readonly schema: StandardSchema<unknown, unknown>;
  /** The caller's value. */
  readonly value: unknown;
  /** What to store as JSON. */
  readonly json: unknown;
  /** The JSON that an update has patched. */
  readonly stored?: unknown;
  /** Returns the key's value before the write, or null. */
  shown(): unknown;
}

/** Changes the copy of the JSON that a trial passes to the schema. */
type Prepare = (input: unknown) => void;

/** What a reader would get, and how that differs from the caller's value. */
interface Reading {
  readonly read: unknown;
  readonly changes: readonly Difference[];
}

/**
 * Returns the JSON of an update. That is the minimal patch of the draft, unless the schema then
 * reads an unchanged part differently, as it does with a random default, or ignores the change, as
 * it does while it still migrates the stored value.
 * @throws {TypeError} unless the schema at most parses and tidies what the update has changed
 */
export function checkedPatch(minimal: Draft, explicitPatch: () => unknown): unknown {
  const reading = readBack(minimal);
  if (reading.changes.length === 0) return minimal.json;
  const migrated = reading.read === REJECTED ? null : migrationOf(minimal, reading, explicitPatch);
  if (migrated !== null) return migrated.json;
  const altered = unwrittenChanges(minimal, reading);
  if (altered.length > 0 || reading.read === REJECTED) {
    const explicit = withoutRejectedForms({ ...minimal, json: explicitPatch() });
    const other = readBack(explicit);
    const isBetter = keepsRightParts(explicit, other, reading) &&
      altered.some(({ path, from }) => isSame(partAt(other.read, path), from));
    if (isBetter || reading.read === REJECTED) {
      checkUpdate(explicit, other);
      return explicit.json;
    }
  }
  checkUpdate(minimal, reading);
  return minimal.json;
}

/**
 * Returns the explicit patch if readers get a written part only from that: the minimal one leaves
 * the value in an old form, whose migration overrides or converts the part.
 * @throws {TypeError} if only that patch removes a field, but it would also change another
 */
function migrationOf(minimal: Draft, reading: Reading, explicitPatch: () => unknown): Draft | null {
  const written = reading.changes.filter((it) => isSame(partAt(minimal.json, it.path), it.from));
  const json = written.length > 0 ? unlessRefused(explicitPatch) : REJECTED;
  if (json === REJECTED) return null;
  const explicit = { ...minimal, json };
  const other = readBack(explicit);
  const effects = written.filter(({ path, from, to }) => {
    const part = partAt(other.read, path);
    return isSame(part, from) || isSame(to, partAt(minimal.shown(), path)) && !isSame(part, to);
  });
  if (other.read === REJECTED || effects.length === 0) return null;
  // Safety: the end of a migration must change no part that keeps its stored form.
  const isSafe = unwrittenChanges(explicit, other).length === 0 &&
    unlessRefused(() => checkUpdate(explicit, other)) !== REJECTED;
  if (!isSafe && effects.some(({ from }) => from === undefined)) throw conversionError();
  return isSafe ? explicit : null;
}

/** A refusal of the explicit patch only fails its trial, because the minimal one may be right. */
function unlessRefused(attempt: () => unknown): unknown {
  try {
    return attempt();
  } catch (error) {
    if (error instanceof TypeError) return REJECTED;
    throw error;
  }
}

/**
 * Whether readers accept an explicit patch, and get each part that they get from the minimal one.
 * Safety: a stored version number ends a migration that may have converted an untouched part.
 */
function keepsRightParts(explicit: Draft, own: Reading, minimal: Reading): boolean {
  return own.read !== REJECTED &&
    !unwrittenChanges(explicit, own).some((it) => isSame(partAt(minimal.read, it.path), it.from));
}

/** The changes of parts that the JSON does not hold as the caller has given them. */
function unwrittenChanges({ json }: Draft, { changes }: Reading): Difference[] {
  return changes.filter(({ path, from }) => !isSame(partAt(json, path), from));
}

/** Writes a part as it is shown if its stored form is invalid in another case of a union. */
function withoutRejectedForms(draft: Draft): Draft {
  const { issues } = validate(draft, draft.json);
  if (issues === undefined) return draft;
  const parts = issues.flatMap((issue) => {
    const path = Array.from(issue.path ?? [], (it) => String(typeof it === "object" ? it.key : it));
    return differences(partAt(draft.json, path), partAt(draft.value, path))
      .filter(({ from, to }) => !isObject(from) && to !== undefined)
      .map((it) => ({ ...it, path: [...path, ...it.path] }));
  });
  const json = withParts(draft.json, parts);
  return tryReading(draft, json) === REJECTED ? draft : { ...draft, json };
}

/** @throws {TypeError} unless the schema at most parses and tidies the value of a `set` */
export function checkReplacement(draft: Draft): void {
  const { read, changes } = readBack(draft);
  checkValid(draft, { read, changes });
  if (losesShownPart(draft, changes.filter(isDropped))) throw droppedFieldError();
  const tidied = changes.filter(keepsKind);
  if (tidied.length === 0) return;
  // The output of a field that is parsed, such as a number, may not be valid as its input.
  const staysTidy = [read, withParts(draft.json, tidied)].some((json) => {
    const again = tryReading(draft, json);
    return again !== REJECTED && !differences(read, again).some(keepsKind);
  });
  // A new text owes nothing to the previous one, whereas a new number may be in the shown unit.
  const mayStemFromShown = ({ path, from }: Difference) =>
    typeof from !== "string" || from === partAt(draft.shown(), path);
  if (!staysTidy || convertsShown(draft, tidied.filter(mayStemFromShown))) throw conversionError();
}

/**
 * Whether the schema drops a part from its own output too, as it does if it has renamed the field.
 * A part that only another variant of a union lacks is meant to go.
 */
function losesShownPart(draft: Draft, dropped: readonly Difference[]): boolean {
  if (dropped.length === 0) return false;
  const shown = draft.shown();
  const again = tryReading(draft, shown);
  return dropped.some(({ path }) =>
    isDropped({ path, from: partAt(shown, path), to: partAt(again, path) })
  );
}

function checkUpdate(draft: Draft, { read, changes }: Reading): void {
  checkValid(draft, { read, changes });
  const edits = changes.filter(({ path, from }) =>
    from !== undefined && isSame(partAt(draft.json, path), from) &&
    !isSame(partAt(draft.shown(), path), from)
  );
  if (changes.some(isDropped) || edits.some(turnsNullIntoDate) || ignoresAny(draft, edits)) {
    throw droppedFieldError();
  }
  if (!readsLikeValue(draft, { read, changes }) && !keepsItemOrder(draft)) {
    throw new TypeError(
      "Cannot update an array that its schema reorders: sort it where you show it, or use a codec",
    );
  }
  // A clamped number cannot be told from one whose unit is converted and rounded.
  const altersNumber = edits.some((it) => typeof it.from === "number" && keepsKind(it));
  if (altersNumber || !staysUnchanged(draft, read, changes)) throw conversionError();
  if (changes.some((it) => losesConversion(draft, it))) throw conversionError();
  if (convertsShown(draft, changes.filter(keepsKind))) throw conversionError();
}

/** Whether an untouched part now reads as it is stored, because the edit has ended a migration. */
function losesConversion(draft: Draft, { path, from, to }: Difference): boolean {
  return to !== undefined && isSame(from, partAt(draft.shown(), path)) &&
    isSame(to, partAt(draft.stored, path));
}

function readBack(draft: Draft): Reading {
  const read = tryReading(draft, draft.json);
  return { read, changes: differences(draft.value, read) };
}

/** @throws {TypeError} with the schema's issues, if a reader would reject the write */
function checkValid(draft: Draft, { read, changes }: Reading): void {
  const isLostInJson = (it: Difference) =>
    it.from !== undefined && it.to !== undefined && !keepsKind(it) &&
    !isSameKind(it.from, throughJson([it.from])[0]);
  // A value with a Map, for example, must be valid input, as for `typed`.
  if (read === REJECTED || changes.some(isLostInJson)) encoderOf(draft.schema)(draft.json);
}

/** What a reader would get for this JSON, or a symbol if the reader would reject it. */
export function tryReading(draft: Draft, json: unknown, prepare?: Prepare): unknown {
  const { value, issues } = validate(draft, json, prepare);
  return issues === undefined ? value : REJECTED;
}

/** An exception only fails the trial. `checkValid` reports it if it concerns the write itself. */
function validate({ schema }: Draft, json: unknown, prepare?: Prepare): Validation<unknown> {
  try {
    const input = throughJson(json);
    prepare?.(input);
    const result = schema["~standard"].validate(input);
    if (!("then" in result)) return result;
    // deno-lint-ignore kvorum/no-silent-catch -- Zod reports a transform's exception in this way
    result.catch(() => {});
    return { issues: [] };
  } catch {
    // The schema or JSON cannot take this input.
    return { issues: [] };
  }
}

/** Whether readers would get the same if the differing parts had not kept their stored form. */
function readsLikeValue(draft: Draft, { read, changes }: Reading): boolean {
  const json = withParts(draft.json, enclosingParts(draft.value, changes));
  // The default of a part that neither has may be random.
  const isDefault = ({ path }: Difference) =>
    [json, draft.json].every((it) => partAt(it, path) === undefined);
  return isSame(json, draft.json) || differences(tryReading(draft, json), read).every(isDefault);
}

/** Safety: a patch pairs stored and shown items by their index, which a sort would make wrong. */
function keepsItemOrder(draft: Draft): boolean {
  const [stored, shown] = [draft.stored, draft.shown()];
  return isSame(tryReading(draft, rearranged(stored, shown)), rearranged(shown, stored));
}

/** Rearranges each array that is one in `other` too, in a way that no sort or reversal keeps. */
function rearranged(value: unknown, other: unknown): unknown {
  if (Array.isArray(value) && Array.isArray(other)) {
    const items = value.map((item, at) => rearranged(item, other[at]));
    return [...items.slice(1), ...items.slice(0, 1), ...items.slice(0, 1)];
  }
  if (!isRecord(value) || !isRecord(other)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, part]) => [name, rearranged(part, partOf(other, name))]),
  );
}

/** Whether readers would get the same value if the tidied parts were stored. */
function staysUnchanged(draft: Draft, read: unknown, changes: readonly Difference[]): boolean {
  const readWith = (parts: readonly Difference[]) =>
    tryReading(draft, withParts(draft.json, parts));
  const again = readWith(changes);
  // The default of a part that is not stored may be the current time.
  const isDefault = ({ path }: Difference) =>
    partAt(draft.json, path) === undefined && partAt(draft.shown(), path) !== undefined &&
    !changes.some((it) => isSame(it.path, path));
  if (again !== REJECTED) return differences(again, read).every(isDefault);
  // The output of a field that is parsed or derived may not be valid as its input.
  const tidied = changes.filter((it) => keepsKind(it) && partAt(draft.json, it.path) !== undefined);
  return isSame(readWith(tidied), read);
}

/** Whether the schema would also change the parts that it has produced for the previous value. */
function convertsShown(draft: Draft, tidied: readonly Difference[]): boolean {
  const shown = draft.shown();
  const parts = enclosingParts(shown, tidied).filter(({ to }) => to !== undefined);
  const fields = new Set(tidied.map(({ path }) => fieldOf(path)));
  const changesAny = (read: unknown) =>
    parts.some(({ path, to }) =>
      differences(to, partAt(read, path)).some((it) =>
        keepsKind(it) && fields.has(fieldOf([...path, ...it.path]))
      )
    );
  const whole = tryReading(draft, shown);
  if (whole !== REJECTED) return changesAny(whole);
  const written = parts.filter(({ path }) => partAt(draft.json, path) !== undefined);
  return written.length === parts.length &&
    changesAny(tryReading(draft, withParts(draft.json, parts)));
}

/** A value's parts with these changes. An array counts as one part, because its items can move. */
function enclosingParts(value: unknown, changes: readonly Difference[]): Replacement[] {
  const parts = new Map<string, Replacement>();
  for (const { path: full } of changes) {
    const end = full.findIndex((_, at) => Array.isArray(partAt(value, full.slice(0, at))));
    const path = end < 0 ? full : full.slice(0, end);
    parts.set(JSON.stringify(path), { path, to: partAt(value, path) });
  }
  return [...parts.values()];
}

/** Names a field alike in all items of an array. */
export function fieldOf(path: Path): string {
  return JSON.stringify(path.filter((name) => !/^\d+$/.test(name)));
}

/** Whether an edited field reads the same whatever it stores, as one that the schema renames. */
function ignoresAny(draft: Draft, edits: readonly Difference[]): boolean {
  const byField = new Map(edits.map((edit) => [fieldOf(edit.path), edit]));
  const ignored = [...byField.values()].slice(0, TRIED_FIELDS_MAX).filter(({ path, to }) =>
    (path.length > 0 ? [OTHER_INPUT, undefined] : [OTHER_INPUT]).every((input) => {
      const read = tryReading(draft, withParts(draft.json, [{ path, to: input }]));
      return read !== REJECTED && isSame(partAt(read, path), to);
    })
  );
  // The fallback of a `catch` also passes that trial if the caller has chosen it, as with "false".
  const textOf = (part: unknown) => String(part).trim().toLowerCase();
  return ignored.some(({ from, to }) =>
    isObject(from) || textOf(from) !== textOf(to) || tryReading(draft, draft.value) === REJECTED
  );
}

/** Whether a part reads back as missing, although it was not empty. */
function isDropped({ from, to }: Difference): boolean {
  if ((to ?? null) !== null) return false;
  const [json] = throughJson([from]);
  return json !== null && (typeof json !== "string" || json.trim() !== "");
}

/** Coercion reads a cleared or invalid date as 1 January 1970. */
function turnsNullIntoDate({ from, to }: Difference): boolean {
  return hasToJson(to) && throughJson([from])[0] === null;
}

/** A part that keeps its kind is tidied or converted. Any other is parsed, added or dropped. */
function keepsKind({ from, to }: Difference): boolean {
  return isSameKind(from, to);
}

function throughJson<T>(value: T): T {
  return JSON.parse(JSON.stringify(value));
}

function droppedFieldError(): TypeError {
  return new TypeError(
    "Cannot update a field whose new value its schema drops or replaces: store a value that " +
      "the schema keeps, or use a codec",
  );
}

function conversionError(): TypeError {
  return new TypeError(
    "Cannot store a value that its schema would change with every save: use a codec whose " +
      "encode reverses the transformation",
  );
}
