/** Finds the stored object from which an update's function has made an object of its result. */
import { hiddenDataError, hidesField, type Origin, showsAllItems } from "./hidden_data.ts";
import { differences, isObject, isRecord, partAt, partOf, type Path, withParts } from "./parts.ts";

/** The field that marks an object. Unlike a symbol, it survives `structuredClone`. */
const MARK = "\0kvorum";

/** Runs an update's function on a new argument, which has passed through `mark`. */
type TrialRun = (mark: (argument: unknown) => unknown) => unknown;

/**
 * An object that the function has moved or mutated keeps its identity. A copy does not, so the
 * function first runs on objects that carry a mark. That result is never stored, and the real run
 * comes last, because the function may pass values to its caller.
 */
export class Origins {
  readonly #byIdentity = new Map<unknown, Origin>();
  /**
   * The objects with hidden fields, and the items of the arrays that are not stored as they are
   * shown. A mark is an index in here.
   */
  readonly #marked: (Origin & { readonly path: Path })[] = [];
  readonly #trialResult: unknown;
  /** Whether an object below the root has a field that the schema drops. */
  readonly hasHiddenFields: boolean;

  /** @param argument The function's argument, before the function has run. */
  constructor(root: Origin, argument: unknown, runTrial: TrialRun) {
    this.#collect(root, argument, []);
    this.hasHiddenFields = this.#marked.some(hidesField);
    this.#trialResult = this.#marked.length > 0 ? this.#runMarked(runTrial) : undefined;
  }

  #collect(origin: Origin, argument: unknown, path: Path): void {
    const { stored, shown } = origin;
    if (stored === undefined || !isObject(argument)) return;
    this.#byIdentity.set(argument, origin);
    if (!isObject(stored)) return;
    const isList = Array.isArray(stored) && Array.isArray(shown);
    if (isList && showsAllItems(stored, shown)) return;
    for (const name of Object.keys(stored)) {
      if (!isObject(partOf(argument, name))) continue;
      const part = { stored: stored[name], shown: partOf(shown, name), path: [...path, name] };
      if (isList ? isRecord(part.shown) : hidesField(part)) this.#marked.push(part);
      this.#collect(part, partOf(argument, name), part.path);
    }
  }

  /**
   * The origin of the part at a path of the result, which may also be an edited copy.
   * @throws {TypeError} if the trial leaves it open whether the part has hidden fields
   */
  of(part: unknown, path: Path): Origin | undefined {
    const known = this.#byIdentity.get(part);
    if (known !== undefined || !isRecord(part) || this.#marked.length === 0) return known;
    const twin = partAt(this.#trialResult, path);
    const mark = partOf(twin, MARK);
    const origin = typeof mark === "number" ? this.#marked[mark] : undefined;
    if (isRecord(twin) && (origin === undefined || keepsSameFields(part, twin, origin))) {
      return origin;
    }
    // Safety: chance or the marks have changed what the function does.
    if (this.hasHiddenFields) throw hiddenDataError();
    return undefined;
  }

  #runMarked(runTrial: TrialRun): unknown {
    const marks = this.#marked.map(({ path }, to) => ({ path: [...path, MARK], to }));
    try {
      return runTrial((argument) => withParts(argument, marks));
    } catch {
      // This only leaves the copies without origins. The real run reports its own error.
      return undefined;
    }
  }
}

/** Whether a copy has all fields that its twin has kept. An assigned one may be a timestamp. */
function keepsSameFields(copy: object, twin: Record<string, unknown>, { shown }: Origin): boolean {
  return Object.keys(twin).every((name) =>
    name === MARK || differsOnlyInMarks(partOf(copy, name), twin[name]) ||
    !differsOnlyInMarks(partOf(shown, name), twin[name])
  );
}

function differsOnlyInMarks(a: unknown, b: unknown): boolean {
  return a === b || differences(a, b).every(({ path }) => path.at(-1) === MARK);
}
