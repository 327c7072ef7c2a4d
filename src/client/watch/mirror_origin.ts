/**
 * Decides which keys a mirror may delete from its target. A missing key is evidence of a delete
 * only in the history that the target has copied. In any other, it may be the last copy.
 */
import { KvorumError } from "../errors.ts";
import type { KeyValue } from "../kv/key_value.ts";
import { type HistoryIdentity, isOtherHistory } from "./watch_history.ts";

/** Returns the error that forbids deleting a key of the target, or null. */
export type DeleteRule = (kv: KeyValue) => KvorumError | null;

/** What earlier runs have stored at the target. */
export interface StoredProgress {
  /** The source's revision that the target has reached, or zero. */
  readonly revision: number;
  /** The target's revision that stored it. */
  readonly storedAt: number;
  readonly identity: HistoryIdentity | null;
  /** Whether a mirror with another `prefix` or `destPrefix` has stored it. */
  readonly isForeign: boolean;
}

const OWN_KEYS = "the target has keys that the source lacks. To delete them, pass { all: true } " +
  "and a progressKey";
const OTHER_HISTORY = "the source lacks keys of the target. Since they were copied, it may have " +
  "been restored or recreated, or a prefix has changed. To delete them, start a mirror with " +
  "{ all: true } and a new progressKey";

/** Remembers which history a mirror's target has copied. */
export class MirrorOrigin {
  readonly #mayEraseAtFirst: boolean;
  readonly #storedAt: number;
  #identity: HistoryIdentity | null;
  #revision: number;
  #wasReplaced: boolean;
  /** Whether the identity proves a history. etcd's does only while this run watches it. */
  #isProven: boolean;

  constructor(stored: StoredProgress, mayEraseAtFirst: boolean) {
    const { revision, storedAt, identity, isForeign } = stored;
    this.#wasReplaced = isForeign;
    this.#isProven = !!identity?.members.length;
    this.#mayEraseAtFirst = mayEraseAtFirst;
    this.#storedAt = storedAt;
    this.#identity = identity;
    this.#revision = revision;
  }

  /** Whether the source is known to have another history than the one that was copied. */
  differsFrom(identity: HistoryIdentity, revision: number): boolean {
    return this.#wasReplaced || revision < this.#revision ||
      this.#identity !== null && isOtherHistory(this.#identity, identity);
  }

  /**
   * The rule for a comparison with the source at `revision`, or null if it may delete any key.
   * @param isResumed Whether that is the stored revision.
   */
  ruleFor(identity: HistoryIdentity, revision: number, isResumed: boolean): DeleteRule | null {
    if (this.differsFrom(identity, revision)) return () => refusal(OTHER_HISTORY);
    // At the stored revision, the copied history lacks only the keys that an interrupted step has
    // written since. This also notices what no identity shows, such as another namespace.
    if (isResumed) {
      return ({ modRevision }) => modRevision > this.#storedAt ? null : refusal(OTHER_HISTORY);
    }
    if (this.#isProven) return null;
    if (this.#revision > 0) return () => refusal(OTHER_HISTORY);
    return this.#mayEraseAtFirst ? null : () => refusal(OWN_KEYS);
  }

  /** Records that the target follows this history from now on. */
  adopt(identity: HistoryIdentity, revision: number): void {
    this.#identity = identity;
    this.#revision = revision;
    this.#wasReplaced = false;
    this.#isProven = true;
  }

  /** Records that a watch has found the source replaced. */
  noteReplacement(): void {
    this.#wasReplaced = true;
  }
}

function refusal(reason: string): KvorumError {
  return new KvorumError("FAILED_PRECONDITION", `cannot mirror: ${reason}`);
}

/** The stored form of an identity: the cluster's ID, and then `MEMBER:INSTANCE` for each member. */
export function formatIdentity({ clusterId, members }: HistoryIdentity): string {
  return [clusterId, ...members.map(({ memberId, instance }) => `${memberId}:${instance}`)].join(
    " ",
  );
}

/** Reads what {@linkcode formatIdentity} wrote. Any other text gives null. */
export function parseIdentity(text: string): HistoryIdentity | null {
  if (!/^\d+( \d+:\d+)*$/.test(text)) return null;
  const [clusterId, ...pairs] = text.split(" ");
  const members = pairs.map((pair) => pair.split(":"))
    .map(([memberId, instance]) => ({ memberId: BigInt(memberId), instance: Number(instance) }));
  return { clusterId: BigInt(clusterId), members };
}
