/** Finds the stored object from which an update's function has made an object of its result. */
import {
  hiddenDataError,
  hidesField,
  keepsSpelling,
  type Origin,
  showsAllItems,
} from "./hidden_data.ts";
import { keepsSameFields, MARK } from "./marks.ts";
import { Merges } from "./merges.ts";
import { fingerprint, isObject, isRecord, partAt, partOf, type Path, withParts } from "./parts.ts";

/** Runs an update's function on a new argument, which has passed through `mark`. */
type TrialRun = (mark: (argument: unknown) => unknown) => unknown;

/**
 * An object that the function has moved or mutated keeps its identity. A copy does not, so the
 * function first runs on objects that carry a mark. That result is never stored, and the real run
 * comes last, because the function may pass values to its caller.
 */
export class Origins {
  /** Safety: an object in several places, as the fallback of a `catch`, has no origin here. */
  readonly #byIdentity = new Map<unknown, Origin | undefined>();
  /**
   * The objects with hidden fields, and the items of the arrays that are not stored as they are
   * shown. A mark names an index in here.
   */
  readonly #marked: (Origin & { readonly path: Path })[] = [];
  readonly #merges = new Merges();
  /** The objects that the schema returns for every read, with their contents before the update. */
  readonly #shared = new Map<unknown, string>();
  readonly #trialResult: unknown;
  /** Whether an object below the root has a field that the schema drops. */
  readonly hasHiddenFields: boolean;
  #dropsHiddenFields: boolean | undefined;

  /** @param argument The function's argument, before the function has run. */
  constructor(root: Origin, argument: unknown, runTrial: TrialRun) {
    this.#collect(root, argument, []);
    this.hasHiddenFields = this.#marked.some(hidesField);
    if (this.#merges.isEmpty && this.#marked.every(keepsSpelling)) this.#marked.length = 0;
    else this.#trialResult = this.#runMarked(runTrial);
  }

  #collect(origin: Origin, argument: unknown, path: Path): void {
    const { stored, shown } = origin;
    if (!isObject(argument)) return;
    const isKnown = stored !== undefined && !this.#byIdentity.has(argument);
    this.#byIdentity.set(argument, isKnown ? origin : undefined);
    if (argument === shown && isKnown) this.#shared.set(shown, fingerprint(shown));
    if (!isObject(stored)) return;
    const isList = Array.isArray(stored) && Array.isArray(shown);
    if (isList && showsAllItems(stored, shown)) return;
    for (const name of Object.keys(argument)) {
      if (!isObject(argument[name])) continue;
      const [from, to] = [partOf(stored, name), partOf(shown, name)];
      const part = { stored: from, shown: to, path: [...path, name] };
      if (isList ? from !== undefined && isRecord(to) : hidesField(part)) this.#marked.push(part);
      this.#merges.add(part, argument[name]);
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
    // The function has kept this object from the trial.
    if (MARK in part) throw new TypeError("The function of update must not keep its objects");
    const twin = partAt(this.#trialResult, path);
    if (isRecord(twin)) {
      if (!(MARK in twin)) return undefined;
      const origin = this.#originOfMark(twin);
      if (origin && this.#merges.exceedsOrigin(twin, origin)) throw hiddenDataError();
      if (origin && keepsSameFields(part, twin, origin)) return origin;
    }
    // Safety: chance or the marks have changed what the function does.
    if (this.hasHiddenFields) throw hiddenDataError();
    return undefined;
  }

  /**
   * A patch does not ask for the origin of a part that looks unchanged or is changed in place.
   * @throws {TypeError} if a merge in `value` may have hidden data that `patched` lacks
   */
  checkMerged(value: unknown, patched: unknown): void {
    if (this.#merges.isEmpty) return;
    // Safety: if the trial has failed, a missing object may have been merged into another.
    const mayLose = this.#trialResult === undefined
      ? this.#merges.dropsObject(value, patched)
      : this.#merges.losesData(this.#trialResult, value, patched);
    if (mayLose) throw hiddenDataError();
  }

  /** @throws {TypeError} if the function has changed a shared object, which a patch misses */
  checkShared(): void {
    if ([...this.#shared].every(([part, print]) => fingerprint(part) === print)) return;
    throw new TypeError("Cannot change the fallback of a schema in place: copy it, or use a codec");
  }

  /** Whether the result lacks an object that has hidden fields. */
  get dropsHiddenFields(): boolean {
    if (!this.hasHiddenFields) return false;
    return this.#dropsHiddenFields ??= this.#droppedOrigins().some(hidesField);
  }

  #droppedOrigins(): Origin[] {
    const dropped = new Set<Origin | undefined>(this.#marked);
    const visit = (part: unknown) => {
      dropped.delete(this.#originOfMark(part));
      if (isRecord(part) || Array.isArray(part)) Object.values(part).forEach(visit);
    };
    visit(this.#trialResult);
    return this.#marked.filter((origin) => dropped.has(origin));
  }

  /** A mark is a text, so that a function which changes all numbers cannot turn it into another. */
  #originOfMark(part: unknown): Origin | undefined {
    const mark = partOf(part, MARK);
    return typeof mark === "string" ? this.#marked[Number(/^<(\d+)>$/.exec(mark)?.[1])] : undefined;
  }

  #runMarked(runTrial: TrialRun): unknown {
    const marks = this.#marked.map(({ path }, at) => ({ path: [...path, MARK], to: `<${at}>` }));
    try {
      return runTrial((argument) => withParts(argument, [...marks, ...this.#merges.witnesses()]));
    } catch {
      // This only leaves the copies without origins. The real run reports its own error.
      return undefined;
    }
  }
}
