/** Finds the merges of stored objects that would lose data which the schema hides. */
import { hiddenFieldsOf, type Origin } from "./hidden_data.ts";
import { keepsSameFields, MARK } from "./marks.ts";
import {
  isObject,
  isRecord,
  isSame,
  partAt,
  partOf,
  type Path,
  type Replacement,
} from "./parts.ts";

/** An object with hidden data of its own. */
interface Source extends Origin {
  readonly path: Path;
  /** The object that the real run of the function receives. */
  readonly argument: unknown;
}

/**
 * `{ ...a, ...b }` has only the mark of `b`. So in the trial run, each object with hidden data also
 * has a _witness_: a field whose name no other object has, and which a merge therefore keeps.
 */
export class Merges {
  readonly #byWitness = new Map<string, Source>();

  /** Whether no object has hidden data, so that no merge can lose any. */
  get isEmpty(): boolean {
    return this.#byWitness.size === 0;
  }

  /** Gives an object a witness if it has hidden data. */
  add(origin: Origin & { readonly path: Path }, argument: unknown): void {
    if (!isRecord(origin.shown) || hiddenFieldsOf(origin).length === 0) return;
    this.#byWitness.set(`${MARK}${this.#byWitness.size}`, { ...origin, argument });
  }

  /** The fields to add to the argument of the trial run. */
  witnesses(): Replacement[] {
    // A function may skip blank values, so a witness has a text, as a mark does.
    return [...this.#byWitness].map(([name, { path }]) => ({ path: [...path, name], to: "<>" }));
  }

  /** Whether an object in a twin has a hidden field that the origin of the twin's mark lacks. */
  exceedsOrigin(twin: object, origin: Origin): boolean {
    return this.#sourcesOf(twin).some((source) =>
      source.stored !== origin.stored &&
      hiddenFieldsOf(source).some((name) => !stores(origin, name))
    );
  }

  /**
   * Whether the function has copied an object, and no copy in `patched` has its hidden data.
   * @param value The result of the real run.
   */
  losesData(trialResult: unknown, value: unknown, patched: unknown): boolean {
    const isKept = new Map<Origin, boolean>();
    const visit = (twin: unknown, part: unknown, json: unknown): void => {
      if (!isContainer(twin)) return;
      const sources = this.#sourcesOf(twin);
      for (const [at, source] of sources.entries()) {
        if (isKept.get(source)) continue;
        const keepsAll = hiddenFieldsOf(source).every((name) =>
          keepsField(source, name, json) ||
          !isSame(twin[name], partOf(source.shown, name)) ||
          sources.slice(at + 1).some((later) => stores(later, name))
        );
        // A twin of another object, as after a shuffle, says nothing about the real run.
        isKept.set(source, keepsAll || !keepsSameFields(part, twin, source));
      }
      for (const name of Object.keys(twin)) {
        visit(twin[name], partOf(part, name), partOf(json, name));
      }
    };
    visit(trialResult, value, patched);
    return [...isKept.values()].includes(false);
  }

  /** Whether the real run's result has neither such an object, nor its hidden data in its place. */
  dropsObject(value: unknown, patched: unknown): boolean {
    const present = new Set<unknown>();
    const visit = (part: unknown): void => {
      if (!isContainer(part)) return;
      present.add(part);
      Object.values(part).forEach(visit);
    };
    visit(value);
    return [...this.#byWitness.values()].some((source) => {
      const json = partAt(patched, source.path);
      return !present.has(source.argument) &&
        !hiddenFieldsOf(source).every((name) => keepsField(source, name, json));
    });
  }

  /** The objects with hidden data that the function has copied into a twin, in that order. */
  #sourcesOf(twin: object): Origin[] {
    return Object.keys(twin).flatMap((name) => this.#byWitness.get(name) ?? []);
  }
}

function isContainer(part: unknown): part is Record<string, unknown> {
  return isObject(part) && (Array.isArray(part) || isRecord(part));
}

function keepsField({ stored }: Origin, name: string, json: unknown): boolean {
  return isSame(partOf(json, name), partOf(stored, name));
}

function stores({ stored }: Origin, name: string): boolean {
  return partOf(stored, name) !== undefined;
}
