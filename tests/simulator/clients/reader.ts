import type { Prng } from "../../../src/base/prng.ts";
import type { KvorumClient } from "../../../src/client/client.ts";
import { KvorumError } from "../../../src/client/errors.ts";
import type { KeyRange } from "../../../src/client/kv/key_range.ts";
import type { KeyValue } from "../../../src/client/kv/key_value.ts";
import type { RangeOptions, SortBy } from "../../../src/client/kv/operation.ts";
import { watchState } from "../../../src/client/watch/state_watch.ts";
import { op } from "../../../src/client/kv/txn.ts";
import { type Codec, typed } from "../../../src/client/wrappers/typed.ts";
import { create } from "../../../src/proto/codec.ts";
import { RangeRequest } from "../../../src/proto/kv.ts";
import { matchesExpected } from "../model/responses.ts";
import { bytesOf, text } from "../model/kv_model.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import { Actor } from "./actor.ts";
import type { ClientWires } from "./client_wires.ts";
import { faultOfMistakes } from "./mistakes.ts";

const TEXT: Codec<string> = { encode: (value) => value, decode: text };
const WAIT = { deadlineMs: 6_000 };
/** Client-side ranges, with the equivalent etcd key and range end. */
const RANGES: readonly (readonly [KeyRange, string, string])[] = [
  [{ prefix: "k" }, "k", "l"],
  [{ from: "k1", to: "k4" }, "k1", "k4"],
  [{ from: "k" }, "k", "\0"],
  [{ prefix: "" }, "\0", "\0"],
  [{ all: true }, "\0", "\0"],
  ["k0", "k0", ""],
];
const [KEYS, , , , ALL, ONE] = RANGES;
/** In the order of etcd's `SortTarget` values. */
const SORTS: readonly SortBy[] = ["key", "version", "create", "mod", "value"];

/** Builds the model's request independently of the client's own conversion. */
function modelRequest([, key, end]: typeof RANGES[number], options: RangeOptions, at: number) {
  const { revision, sortBy, descending = false, serializable: _, ...rest } = options;
  const isSorted = descending || sortBy !== undefined;
  return create(RangeRequest, {
    ...rest,
    key: bytesOf(key),
    rangeEnd: bytesOf(end),
    revision: revision ?? at,
    sortOrder: isSorted ? descending ? 2 : 1 : 0,
    sortTarget: SORTS.indexOf(sortBy ?? "key"),
  });
}

/**
 * Exercises every read API of the real client: sorted ranges, pagination, historical reads,
 * transactions and `watchState`. Every result must match the log.
 */
export class Reader extends Actor {
  readonly #prng: Prng;
  readonly #client: KvorumClient;

  constructor(cluster: CheckedCluster, wires: ClientWires, number: number) {
    super(cluster);
    this.#prng = cluster.world.prngFor(`reader ${number}`);
    this.#client = wires.connect(100 + number);
    for (const act of [() => this.#read(), () => this.#follow()]) {
      this.live(this.#again(act));
    }
  }

  async #again(act: () => Promise<void>): Promise<void> {
    const { verdict } = this.cluster;
    while (!this.isStopped) {
      const pauseMs = this.cluster.pauseMs(this, this.#prng, 4);
      await this.wait(pauseMs);
      try {
        await act();
        this.okCount++;
        verdict.count("reads of readers");
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        this.cluster.checkError("readers", error);
      }
    }
  }

  #read(): Promise<void> {
    const roll = this.#prng.next();
    if (roll < 0.1) return this.#misuse();
    if (roll < 0.5) return this.#range();
    return roll < 0.75 ? this.#pages() : this.#together();
  }

  #follow(): Promise<void> {
    return this.#prng.chance(0.3) ? this.#checkWatch() : this.#keepCopy();
  }

  #options(): RangeOptions {
    const prng = this.#prng;
    const { revision } = this.cluster.oracle.model;
    const past = () => Math.max(1, revision - prng.between(0, 60));
    return {
      ...(prng.chance(0.3) ? { revision: past() } : {}),
      ...(prng.chance(0.2) ? { serializable: true } : {}),
      ...(prng.chance(0.4) ? { limit: prng.between(1, 6) } : {}),
      ...(prng.chance(0.4) ? { sortBy: SORTS[prng.between(0, SORTS.length)] } : {}),
      ...(prng.chance(0.3) ? { descending: true } : {}),
      ...(prng.chance(0.1) ? { keysOnly: true } : {}),
      ...(prng.chance(0.1) ? { countOnly: true } : {}),
      ...(prng.chance(0.1) ? { minModRevision: past() } : {}),
      ...(prng.chance(0.1) ? { maxModRevision: past() } : {}),
      ...(prng.chance(0.1) ? { minCreateRevision: past() } : {}),
      ...(prng.chance(0.1) ? { maxCreateRevision: past() } : {}),
    };
  }

  async #range(): Promise<void> {
    const range = RANGES[this.#prng.between(0, RANGES.length)];
    const options = this.#options();
    const result = await this.#client.range(range[0], { ...options, ...WAIT });
    this.#compare(range, options, result, result.revision);
  }

  /** Compares a result returned at revision `at` with the model. */
  #compare(
    range: typeof RANGES[number],
    options: RangeOptions,
    { kvs, count, more }: { kvs: readonly KeyValue[]; count: number; more: boolean },
    at: number,
  ): void {
    const { model } = this.cluster.oracle;
    const wanted = model.range(modelRequest(range, options, at));
    // The member may not have applied the compaction yet.
    if (wanted === "compacted") return;
    if (
      typeof wanted !== "string" && matchesExpected({ kvs, count, more }, withoutRevision(wanted))
    ) {
      return;
    }
    this.#report(
      `received ${kvs.map(({ name }) => name)} for ${JSON.stringify(options)} at ${at}`,
    );
  }

  /** An invalid or aborted call must fail without affecting other calls. */
  async #misuse(): Promise<void> {
    const { world } = this.cluster;
    const client = this.#client;
    const fault = await faultOfMistakes(client);
    if (fault !== null) this.#report(`misuses the API and gets ${fault}`);
    const isGone = new AbortController();
    const reason = new Error("aborted by the workload");
    const isTooLate = this.#prng.chance(0.5);
    if (isTooLate) isGone.abort(reason);
    else world.after(this.#prng.next() * 5, () => isGone.abort(reason));
    try {
      await client.get("k0", { signal: isGone.signal, ...WAIT });
      if (isTooLate) this.#report("gets a response to an aborted call");
    } catch (error) {
      if (error !== reason) throw error;
    }
  }

  /** All pages must come from one revision, despite concurrent writes. */
  async #pages(): Promise<void> {
    const { model } = this.cluster.oracle;
    const firstRevision = model.revision;
    const pageSize = this.#prng.between(1, 4);
    // Use limits that end both inside a page and at its boundary.
    const limit = pageSize === 2 ? Infinity : 3 * pageSize - 1;
    const kvs: string[] = [];
    for await (const kv of this.#client.entries({ prefix: "k" }, { pageSize, limit, ...WAIT })) {
      kvs.push(`${kv.name} ${kv.modRevision}`);
    }
    for (let revision = firstRevision; revision <= model.revision; revision++) {
      if (this.#keysAt(revision).slice(0, limit).join() === kvs.join()) return;
    }
    this.#report(`read pages with ${kvs}, which match no revision since ${firstRevision}`);
  }

  /** Several reads in one transaction see one revision. */
  async #together(): Promise<void> {
    const ranges = [this.#options(), this.#options()].map(({ revision: _, ...options }) => options);
    const { results, revision, succeeded } = await this.#client.txn()
      .do(op.range({ prefix: "k" }, ranges[0]), op.get("k0"), op.range({ all: true }, ranges[1]))
      .commit(WAIT);
    if (!succeeded) return this.#report("sees a transaction without conditions fail");
    this.#compare(KEYS, ranges[0], results[0], revision);
    this.#compare(ALL, ranges[1], results[2], revision);
    const kvs = results[1] === null ? [] : [results[1]];
    this.#compare(ONE, {}, { kvs, count: kvs.length, more: false }, revision);
  }

  /** A typed watch must match the log. */
  async #checkWatch(): Promise<void> {
    const { model } = this.cluster.oracle;
    for await (const { revision, events } of typed(this.#client, TEXT).watch({ prefix: "k" })) {
      const received = events.map(({ type, name, kv }) => `${type} ${name} ${kv?.value}`);
      const wanted = model.changesAt(revision).filter(({ kv }) => text(kv.key).startsWith("k"))
        .map(({ type, kv }) =>
          type === 1 ? `delete ${text(kv.key)} undefined` : `put ${text(kv.key)} ${text(kv.value)}`
        );
      if (received.join() !== wanted.join()) {
        return this.#report(`receives ${received} at ${revision}, not ${wanted}`);
      }
      if (this.#prng.chance(0.1) || this.isStopped) return;
    }
    this.#report("has a typed watch that ended without an error");
  }

  /** A copy maintained by `watchState` must match the log at each revision. */
  async #keepCopy(): Promise<void> {
    const copy = new Map<string, number>();
    for await (const update of watchState(this.#client, { prefix: "k" })) {
      if (update.type === "snapshot") {
        copy.clear();
        for (const kv of update.kvs) copy.set(kv.name, kv.modRevision);
      } else {
        for (const { type, kv } of update.events) {
          if (type === "put") copy.set(kv.name, kv.modRevision);
          else copy.delete(kv.name);
        }
      }
      const kvs = [...copy].map(([name, revision]) => `${name} ${revision}`).sort();
      const wanted = this.#keysAt(update.revision);
      if (kvs.join() !== wanted.join()) {
        return this.#report(`has a copy with ${kvs} at ${update.revision}, not ${wanted}`);
      }
      if (this.#prng.chance(0.05) || this.isStopped) return;
    }
    this.#report("has a watchState that ended without an error");
  }

  #keysAt(revision: number): string[] {
    return [...this.cluster.oracle.model.stateAt(revision).values()]
      .filter(({ key }) => text(key).startsWith("k"))
      .map(({ key, modRevision }) => `${text(key)} ${modRevision}`).sort();
  }

  #report(what: string): void {
    this.cluster.verdict.report("wrong value", `A reader ${what}`);
  }
}

function withoutRevision<T extends object>(result: T): object {
  const { revision: _, ...rest } = result as { revision?: number };
  return rest;
}
