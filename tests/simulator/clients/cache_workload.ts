import type { Prng } from "../../../src/base/prng.ts";
import type { KvorumClient } from "../../../src/client/client.ts";
import { KvorumError, OutcomeUnknownError } from "../../../src/client/errors.ts";
import { leasing } from "../../../src/client/cache/leasing.ts";
import { op } from "../../../src/client/kv/txn.ts";
import { KV } from "../../../src/proto/kv.ts";
import { OWNERSHIP_PREFIX } from "../checks/key_ownership.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import { Actor } from "./actor.ts";
import type { ClientWires } from "./client_wires.ts";
import type { History } from "./history.ts";

const WAIT = { deadlineMs: 6_000 };
/** Number of shared keys. Only caching clients write them. */
const SHARED_KEY_COUNT = 2;
/**
 * Most transactions per write: detect the owner, request or release the key, write, and possibly
 * evict another key.
 */
const TXNS_MAX = 4;

/** Workload for the leasing cache. Its operations join the linearizability history. */
export class CacheWorkload extends Actor {
  readonly #history: History;
  readonly #prng: Prng;
  readonly #name: string;
  /** An uncontended key, which guarantees some cache hits. */
  readonly #ownKey: string;
  readonly #cached: KvorumClient;
  /** Number of transactions sent so far. */
  readonly #txnCount: () => number;
  #valueCount = 0;

  constructor(cluster: CheckedCluster, history: History, wires: ClientWires, number: number) {
    super(cluster);
    this.#history = history;
    this.#name = `cacher ${number}`;
    this.#ownKey = `own/${number}`;
    this.#prng = cluster.world.prngFor(this.#name);
    // With the fastest clock, it drops cached keys before the cluster expires their lease.
    const client = wires.connect(300 + number, 1 + cluster.options.clockDrift);
    this.#txnCount = () => wires.callCountOf(client, KV.Txn);
    const keysMax = this.#prng.between(1, SHARED_KEY_COUNT + 2);
    this.#cached = leasing(client, OWNERSHIP_PREFIX, { ttlSeconds: 3, keysMax });
    this.live(this.#run());
  }

  async #run(): Promise<void> {
    while (!this.isStopped) {
      const pauseMs = this.cluster.pauseMs(this, this.#prng, 2);
      await this.wait(pauseMs);
      const shared = this.#prng.between(0, SHARED_KEY_COUNT + 1);
      const key = shared === 0 ? this.#ownKey : `c${shared}`;
      const roll = this.#prng.next();
      if (roll < 0.75) await this.#get(key);
      else await this.#write(key, roll < 0.95 ? `${this.#name}.${++this.#valueCount}` : null);
    }
    await this.release(this.#cached);
  }

  async #get(key: string): Promise<void> {
    const action = { type: "read" as const, value: null as string | null };
    const open = this.#history.begin(key, action);
    try {
      const { kvs: [kv], revision } = await this.#cached.range(key, WAIT);
      action.value = kv?.text() ?? null;
      if (revision < (kv?.modRevision ?? 1)) {
        const what = `${this.#name} reads ${key} as of ${revision}, when it was not there`;
        this.cluster.verdict.report("key ownership", what);
      }
      open.register.returnedMs = this.cluster.world.nowMs;
      if (this.cluster.world.nowMs === open.register.invokedMs) {
        this.okCount++;
        if (!this.cluster.oracle.keyOwnership.has(key)) {
          const what = `${this.#name} reads ${key} from its cache without owning it`;
          this.cluster.verdict.report("key ownership", what);
        }
      }
      this.cluster.verdict.count("reads through a cache");
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      this.cluster.checkError("cachers", error);
      this.#history.forget(key, open);
    }
  }

  /** @param value Null to delete the key. */
  async #write(key: string, value: string | null): Promise<void> {
    const open = this.#history.begin(key, { type: "write", value });
    try {
      const { revision, deleted } = await this.#withoutPolling(() =>
        value === null ? this.#delete(key) : this.#put(key, value)
      );
      open.register.returnedMs = this.cluster.world.nowMs;
      if (deleted > 0) this.#history.wrote(open, revision, new Map([[key, value]]));
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      this.cluster.checkError("cachers", error);
      if (!(error instanceof OutcomeUnknownError)) this.#history.forget(key, open);
    }
  }

  async #put(key: string, value: string): Promise<{ revision: number; deleted: number }> {
    const { revision } = this.#prng.chance(0.7)
      ? await this.#cached.put(key, value, WAIT)
      : await this.#cached.txn().do(op.put(key, value)).commit(WAIT);
    return { revision, deleted: 1 };
  }

  /** Also delete by range, where the cache cannot know which keys are affected. */
  #delete(key: string): Promise<{ revision: number; deleted: number }> {
    const range = this.#prng.chance(0.5) ? key : { from: key, to: `${key}\0` };
    return this.#cached.delete(range, WAIT);
  }

  /** Checks that a write waiting for another owner is notified and does not poll. */
  async #withoutPolling<T>(call: () => Promise<T>): Promise<T> {
    const { oracle: { keyOwnership: ownership }, verdict } = this.cluster;
    const txnsBefore = this.#txnCount();
    const { changeCount } = ownership;
    try {
      return await call();
    } finally {
      const txnsSent = this.#txnCount() - txnsBefore;
      const changed = ownership.changeCount - changeCount;
      if (txnsSent > TXNS_MAX + 3 * changed) {
        const what =
          `${this.#name} sends ${txnsSent} transactions for one write while ${changed} marks change`;
        verdict.report("key ownership", what);
      }
    }
  }
}
