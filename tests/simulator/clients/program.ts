import type { Prng } from "../../../src/base/prng.ts";
import type { KvorumClient } from "../../../src/client/client.ts";
import { CompactedError, KvorumError, OutcomeUnknownError } from "../../../src/client/errors.ts";
import { Session } from "../../../src/client/recipes/sessions/session.ts";
import { compare, op } from "../../../src/client/kv/txn.ts";
import type { WatchBatch } from "../../../src/client/watch/watch.ts";
import { text } from "../model/kv_model.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import { Actor } from "./actor.ts";
import type { ClientWires } from "./client_wires.ts";
import type { History, OpenOperation } from "./history.ts";

/** Deadline per call: longer than an election, shorter than the final fault-free phase. */
const DEADLINE_MS = 6_000;
/** Number of leased keys, which move between the leases of all programs. */
const LEASED_KEYS = 8;

/**
 * Uses the cluster through the real client. Writes reported as applied must be in the log, writes
 * reported as failed must not, and the watch must deliver every revision once.
 */
export class Program extends Actor {
  readonly #history: History;
  readonly #prng: Prng;
  readonly #name: string;
  readonly #client: KvorumClient;
  readonly #roundsAhead: () => number;
  readonly #seen = new Map<string, string | null>();
  #session: Session | null = null;
  #valueCount = 0;
  /** The next revision the watch must deliver. */
  #nextRevision = 2;

  constructor(cluster: CheckedCluster, history: History, wires: ClientWires, number: number) {
    super(cluster);
    this.#history = history;
    this.#roundsAhead = () => wires.roundsAheadOf(number);
    this.#name = `p${number}`;
    this.#prng = cluster.world.prngFor(this.#name);
    this.#client = wires.connect(number, 1, this.#prng.chance(0.3));
    for (const task of [this.#work(), this.#watch()]) {
      task.catch((error) => {
        if (!this.isStopped) this.#report("simulator", `fails: ${error?.stack ?? error}`);
      });
    }
  }

  /** Whether the watch has delivered the whole log. */
  get isComplete(): boolean {
    return this.#missing(this.cluster.oracle.model.revision).length === 0;
  }

  /** Describes what is missing, for a violation message. */
  describe(): string {
    return `${this.#name} has received no event since revision ${this.#nextRevision}`;
  }

  async #work(): Promise<void> {
    while (!this.isStopped) {
      await this.wait(this.cluster.pauseMs(this, this.#prng, 4));
      await this.#act();
    }
    await this.release(this.#session);
  }

  #act(): Promise<void> {
    const key = `k${this.#prng.between(0, this.cluster.options.keyCount)}`;
    const roll = this.#prng.next();
    if (roll < 0.3) return this.#put(key);
    if (roll < 0.5) return this.#get(key);
    if (roll < 0.65) return this.#swap(key);
    if (roll < 0.75) return this.#delete(key);
    return this.#hold();
  }

  /** Makes a call and records its outcome in the history. */
  async #recordCall<T>(
    key: string,
    open: OpenOperation,
    call: () => Promise<T>,
  ): Promise<T | null> {
    const requestedMs = this.cluster.world.nowMs;
    try {
      const response = await call();
      this.okCount++;
      this.cluster.checkLatency("programs", requestedMs, 1 + this.#roundsAhead());
      open.register.returnedMs = this.cluster.world.nowMs;
      this.cluster.verdict.count("calls of programs");
      return response;
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      this.cluster.checkError("programs", error);
      if (!(error instanceof OutcomeUnknownError)) this.#history.forget(key, open);
      return null;
    }
  }

  async #put(key: string): Promise<void> {
    const value = `${this.#name}.${++this.#valueCount}`;
    const open = this.#history.begin(key, { type: "write", value });
    const response = await this.#recordCall(
      key,
      open,
      () => this.#client.put(key, value, { deadlineMs: DEADLINE_MS }),
    );
    if (response === null) return;
    this.#seen.set(key, value);
    this.#history.wrote(open, response.revision, new Map([[key, value]]));
  }

  async #get(key: string): Promise<void> {
    const action = { type: "read" as const, value: null as string | null };
    const open = this.#history.begin(key, action);
    const response = await this.#recordCall(
      key,
      open,
      () => this.#client.range(key, { deadlineMs: DEADLINE_MS }),
    );
    if (response === null) return;
    action.value = response.kvs[0]?.text() ?? null;
    this.#seen.set(key, action.value);
    this.#history.read(open.floor, response.revision, new Map([[key, action.value]]));
  }

  async #delete(key: string): Promise<void> {
    const open = this.#history.begin(key, { type: "write", value: null });
    const response = await this.#recordCall(
      key,
      open,
      () => this.#client.delete(key, { deadlineMs: DEADLINE_MS }),
    );
    if (response === null) return;
    const values = new Map([[key, null]]);
    if (response.deleted > 0) this.#history.wrote(open, response.revision, values);
    else this.#history.read(open.floor, response.revision, values);
  }

  async #swap(key: string): Promise<void> {
    const expected = this.#seen.get(key) ?? null;
    const value = `${this.#name}.${++this.#valueCount}`;
    const action = {
      type: "swap" as const,
      expected,
      value,
      found: null as string | null,
      isDone: undefined as boolean | undefined,
    };
    const open = this.#history.begin(key, action as Parameters<History["begin"]>[1]);
    const condition = expected === null
      ? compare.createRevision(key, "==", 0)
      : compare.value(key, "==", expected);
    const response = await this.#recordCall(
      key,
      open,
      () =>
        this.#client.txn().when(condition).do(op.put(key, value)).otherwise(op.get(key))
          .commit({ deadlineMs: DEADLINE_MS }),
    );
    if (response === null) return;
    action.isDone = response.succeeded;
    action.found = response.succeeded ? value : response.results[0]?.text() ?? null;
    this.#seen.set(key, action.found);
    const values = new Map([[key, action.found]]);
    if (response.succeeded) this.#history.wrote(open, response.revision, values);
    else this.#history.read(open.floor, response.revision, values);
  }

  /** Keeps a session open and moves keys onto its lease. */
  async #hold(): Promise<void> {
    try {
      if (this.#session?.isLive !== true) {
        const ttlSeconds = this.#prng.between(2, 7);
        this.#session = await Session.open(this.#client, { ttlSeconds, deadlineMs: DEADLINE_MS });
      }
      const { lease } = this.#session;
      const key = `held/${this.#prng.between(0, LEASED_KEYS)}`;
      // Lease IDs are also accepted as hexadecimal strings.
      const name = this.#valueCount % 2 === 0 ? lease.toString(16) : lease;
      await this.#client.put(key, this.#name, { lease: name, deadlineMs: DEADLINE_MS });
      this.cluster.verdict.count("keys moved between leases");
      if (this.#prng.chance(0.1)) await this.#session.close();
      if (this.#prng.chance(0.2)) await this.#putBriefly();
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
    }
  }

  /** A put with a TTL must attach a lease. */
  async #putBriefly(): Promise<void> {
    const options = { ttlSeconds: this.#prng.between(2, 5), deadlineMs: DEADLINE_MS };
    const { revision } = await this.#client.put("brief", this.#name, options);
    const kept = this.cluster.oracle.model.stateAt(revision).get("brief")?.lease === 0n;
    if (kept) this.#report("leases", "puts a key with a TTL that never expires");
  }

  async #watch(): Promise<void> {
    // Watch until the end, since expiring leases write after the workloads have stopped.
    while (!this.cluster.isOver) {
      const watch = this.#client.watch(
        { all: true },
        { startRevision: this.#nextRevision, previous: true },
      );
      try {
        for await (const batch of watch) {
          this.#onBatch(batch);
          if (this.#prng.chance(0.01)) await this.wait(this.#prng.next() * 3_000);
          if (this.#prng.chance(0.01)) break;
        }
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        this.cluster.verdict.count(`watches of programs end with ${error.name}`);
        const opened = await watch.opened().catch((reason) => reason);
        if (opened !== error) {
          this.#report("watch", `ends with ${error}, but opened() gives ${opened}`);
        }
        if (error instanceof CompactedError) this.#nextRevision = error.compactRevision;
      }
      await this.wait(20);
    }
  }

  #onBatch({ revision, events }: WatchBatch): void {
    const missing = this.#missing(revision);
    const wanted = missing.map(({ type, kv }) => {
      const isCreate = type === 0 && kv.createRevision === kv.modRevision;
      return `${type === 1 ? "delete" : isCreate ? "create" : "put"} ${
        text(kv.key)
      } at ${revision}`;
    });
    const received = events.map(({ type, kv, isCreate }) =>
      `${isCreate ? "create" : type} ${text(kv.key)} at ${kv.modRevision}`
    );
    // Compaction may have removed the previous version.
    const hasWrongPrevious = events.some(({ previous }, i) =>
      previous !== null && previous.modRevision !== missing[i]?.prevKv?.modRevision
    );
    if (hasWrongPrevious) this.#report("watch", `receives wrong previous values at ${revision}`);
    if (received.join() !== wanted.join()) {
      this.#report(
        "watch",
        `received ${received} instead of ${wanted}, from ${this.#nextRevision} on`,
      );
    }
    this.#nextRevision = revision + 1;
  }

  #missing(through: number) {
    const { model } = this.cluster.oracle;
    const events = [];
    for (let revision = this.#nextRevision; revision <= through; revision++) {
      events.push(...model.changesAt(revision));
    }
    return events;
  }

  #report(rule: string, what: string): void {
    this.cluster.verdict.report(rule, `${this.#name} ${what}`);
  }
}
