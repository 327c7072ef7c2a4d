/**
 * The Deno KV databases that a cluster hosts for KV Connect. This file applies their atomic writes,
 * `layout.ts` maps their entries to ordinary keys, and `arithmetic.ts` computes `sum`, `min` and
 * `max`.
 */
import { partitionPoint } from "../../../base/binary_search.ts";
import { toHex } from "../../../base/hex.ts";
import { ByteWriter } from "../../../base/byte_writer.ts";
import { compareBytes, concatBytes, EMPTY_BYTES, latin1 } from "../../../base/bytes.ts";
import { COUNTERS_LEVEL } from "../../../base/level.ts";
import { LEASE_TTL_SECONDS_MAX } from "../../../base/limits.ts";
import { encodeUtf8 } from "../../../base/utf8.ts";
import type { Leases } from "../../lease/leases.ts";
import { NO_LEASE } from "../../mvcc/results.ts";
import type { MvccStore } from "../../mvcc/store.ts";
import type { DatabaseWriteRequest, DatabaseWriteResponse } from "../../../proto/database.ts";
import { type Check, type Mutation, MutationType } from "../../../proto/kv_connect.ts";
import { AlarmType } from "../../../proto/maintenance.ts";
import type { MachineState, Outcome } from "../outcome.ts";
import { calculate } from "./arithmetic.ts";
import { decodeStored, encodeStored, type StoredValue } from "./layout.ts";
import { fromVersionstamp, toVersionstamp } from "./versionstamp.ts";

/**
 * Applies a Deno KV atomic write: all mutations at one revision, or none. A successful write always
 * creates a revision, even if it changes nothing, because it needs a new versionstamp.
 *
 * Safety: every mutation is evaluated before anything is written, since store writes cannot be
 * rolled back.
 */
export function applyDatabaseWrite(state: MachineState, request: DatabaseWriteRequest): Outcome {
  const { store, leases, alarms, databases } = state;
  const { checks = [], mutations = [] } = request.write ?? {};
  if (alarms.has(AlarmType.CORRUPT)) return "corrupt";
  const adds = mutations.some(({ mutationType }) => mutationType !== MutationType.DELETE);
  if (adds && alarms.has(AlarmType.NOSPACE)) return "no space";
  const database = databases.find(request.database);
  const token = database?.record.tokens.find(({ id }) => id === request.tokenId);
  if (database === null || token === undefined || token.readOnly) {
    return refused("the database or token no longer exists, or the token is read-only");
  }
  const versionBase = state.level >= COUNTERS_LEVEL ? database.record.versionBase : undefined;
  const entries = new Draft(store, database.prefix, leases.clockMs, versionBase);
  const failedChecks = [...checks.keys()].filter((i) => !entries.holds(checks[i]));
  if (failedChecks.length > 0) return { failedChecks, refusal: "" } satisfies DatabaseWriteResponse;
  for (const mutation of mutations) {
    const refusal = entries.change(mutation);
    if (refusal !== null) return refused(refusal);
  }
  entries.write(leases);
  return { failedChecks: [], refusal: "" } satisfies DatabaseWriteResponse;
}

function refused(refusal: string): DatabaseWriteResponse {
  return { failedChecks: [], refusal };
}

/**
 * Scratch buffers for a key and a value, which the store copies. They are shared because allocating
 * an array costs more than writing an entry.
 */
const [KEY, VALUE] = [new ByteWriter(4_096), new ByteWriter(4_096)];

/** The pending change to one entry. */
interface Change {
  /** The client's key. */
  readonly key: Uint8Array;
  /** The new value, or null for a delete. */
  value: StoredValue | null;
}

/** The changes of one atomic write, staged before they are written. */
class Draft {
  readonly #store: MvccStore;
  readonly #prefix: Uint8Array;
  readonly #nowMs: number;
  readonly #versionBase: bigint;
  /** In order of first mention, which becomes the order of sub-revisions. */
  readonly #changes: Change[] = [];
  /** An index of `#changes`, built only once a key arrives out of order and so may be a repeat. */
  #byKey: Map<string, Change> | null = null;

  constructor(store: MvccStore, prefix: Uint8Array, nowMs: number, versionBase = 0n) {
    this.#versionBase = versionBase;
    this.#store = store;
    this.#prefix = prefix;
    this.#nowMs = nowMs;
  }

  /** Whether a versionstamp check passes. Checks run before any mutation. */
  holds({ key, versionstamp }: Check): boolean {
    const kv = this.#store.get(this.#storeKeyOf(key));
    const exists = kv !== null && decodeStored(kv.value).endsMs > this.#nowMs;
    if (versionstamp.length === 0) return !exists;
    return exists && kv.modRevision === fromVersionstamp(versionstamp, this.#versionBase);
  }

  /** Stages a mutation on top of the earlier ones. Returns an error message if it is invalid. */
  change(mutation: Mutation): string | null {
    const { key, value, mutationType, expireAtMs } = mutation;
    switch (mutationType) {
      case MutationType.DELETE:
        this.#set(key, null);
        return null;
      case MutationType.SET:
      case MutationType.SET_SUFFIX_VERSIONSTAMPED_KEY: {
        if (value === undefined) return "the set mutation has no value";
        const isStamped = mutationType !== MutationType.SET;
        const endsMs = expireAtMs > 0
          ? this.#nowMs + Math.min(expireAtMs, LEASE_TTL_SECONDS_MAX * 1_000)
          : Infinity;
        const { data, encoding } = value;
        const at = isStamped ? concatBytes([key, this.#stampPart()]) : key;
        this.#set(at, { data, encoding, endsMs });
        return null;
      }
      case MutationType.SUM:
      case MutationType.MIN:
      case MutationType.MAX: {
        const result = calculate(this.#valueAt(key), mutation);
        if (typeof result === "string") return result;
        this.#set(key, { ...result, endsMs: Infinity });
        return null;
      }
      default:
        return "unknown mutation type";
    }
  }

  /** The staged change for a key, if any. */
  #changeOf(key: Uint8Array): Change | undefined {
    if (this.#byKey === null) {
      // Most writes list their keys in ascending order, which rules out repeats.
      const last = this.#changes.at(-1);
      if (last === undefined || compareBytes(last.key, key) < 0) return undefined;
      this.#byKey = new Map(this.#changes.map((change) => [latin1(change.key), change]));
    }
    return this.#byKey.get(latin1(key));
  }

  #set(key: Uint8Array, value: StoredValue | null): void {
    const known = this.#changeOf(key);
    if (known !== undefined) {
      known.value = value;
      return;
    }
    const change = { key, value };
    this.#changes.push(change);
    this.#byKey?.set(latin1(key), change);
  }

  /** The store key of an entry. The result is valid until the next call. */
  #storeKeyOf(key: Uint8Array): Uint8Array {
    KEY.reset();
    KEY.raw(this.#prefix);
    KEY.raw(key);
    return KEY.view();
  }

  #valueAt(key: Uint8Array): StoredValue | null {
    const change = this.#changeOf(key);
    if (change !== undefined) return change.value;
    const kv = this.#store.get(this.#storeKeyOf(key));
    const stored = kv === null ? null : decodeStored(kv.value);
    return stored === null || stored.endsMs <= this.#nowMs ? null : stored;
  }

  /** This write's versionstamp, encoded as a string key part. */
  #stampPart(): Uint8Array {
    const stamp = toVersionstamp(this.#store.revision + 1, this.#versionBase);
    return encodeUtf8(`\x02${toHex(stamp)}\0`);
  }

  /** Writes the staged changes to the store. */
  write(leases: Leases): void {
    const txn = this.#store.begin();
    for (const { key, value } of this.#changes) {
      const storeKey = this.#storeKeyOf(key);
      if (value === null) {
        txn.deleteRange(storeKey, EMPTY_BYTES);
        continue;
      }
      VALUE.reset();
      encodeStored(value, VALUE);
      txn.put(storeKey, VALUE.view(), leaseUntil(leases, value.endsMs));
    }
    if (!txn.end().changed) this.#store.skipRevisions(1);
  }
}

/**
 * The ID of an expiry lease is this base, plus the expiry second, plus an ordinal within that
 * second.
 */
const LEASE_BASE = 0x6b76n << 48n;
const LEASES_PER_SECOND = 1_024;
/**
 * The target number of keys per expiry lease. Expiring a lease deletes all its keys in one step.
 */
const LEASE_KEYS_MAX = 1_000;

/**
 * Returns a lease that expires shortly after `endsMs`, granting it if needed. Entries that expire
 * in the same second share leases, so they are deleted through the log and watchers are notified.
 * Readers compare `endsMs` itself, so they never see an expired entry.
 */
function leaseUntil(leases: Leases, endsMs: number): bigint {
  if (endsMs === Infinity) return NO_LEASE;
  const second = Math.ceil(endsMs / 1_000);
  const idOf = (i: number) => LEASE_BASE + BigInt(second) * BigInt(LEASES_PER_SECOND) + BigInt(i);
  // The leases of a second fill up in order, so binary search finds the first with spare capacity.
  const isFull = (i: number) => (leases.get(idOf(i))?.keyCount ?? 0) >= LEASE_KEYS_MAX;
  const id = idOf(partitionPoint(LEASES_PER_SECOND - 1, isFull));
  if (!leases.has(id)) leases.grant(id, second - Math.floor(leases.clockMs / 1_000));
  return id;
}
