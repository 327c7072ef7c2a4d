/** Gives a paged store and a store in memory the same requests, and compares their responses. */
import { assert, assertEquals } from "@std/assert";
import { equalBytes } from "../../../../src/base/bytes.ts";
import {
  hashKv,
  type KeyValue,
  type KvorumClient,
  KvorumError,
  OutcomeUnknownError,
} from "../../../../src/entries/serverless.ts";
import { Crash, type SimHost } from "./sim_host.ts";

/** A request, which is sent to each of the two stores. */
export type Call<T = unknown> = (client: KvorumClient) => Promise<T>;

/** How a write has ended. One that is neither acknowledged nor unknown was rejected. */
interface Outcome {
  readonly isAcknowledged: boolean;
  readonly isUnknown?: boolean;
  readonly result?: unknown;
}

/** The errors with which storage may reject a write. */
const STORAGE_FAULT = /storage is full|space exceeded|Exceeded allowed rows/;

/** Invariant: `memory` has exactly the writes that the paged store has applied. */
export class SimPair {
  /** Whether the storage rejects writes, so that a write may fail. Reads never may. */
  isImpaired = false;
  /** Whether the store may compact its history to make room. */
  mayDropHistory = false;
  compactRevision = -1;

  constructor(readonly host: SimHost, readonly memory: KvorumClient) {}

  /** Repeats a call that is safe to repeat until no crash interrupts it. */
  async retry<T>(call: Parameters<SimHost["call"]>[0]): Promise<T> {
    const failedBefore = this.host.failures.length;
    for (let attempt = 1;; attempt++) {
      try {
        return await this.host.call(call);
      } catch (error) {
        const stops = this.host.failures.slice(failedBefore);
        assert(attempt < 5, `The store stops after every start: ${stops[0] ?? "it crashes"}`);
        if (!(error instanceof Crash) && stops.length === 0) throw error;
      }
    }
  }

  async read(call: Call): Promise<void> {
    const found = await this.retry((client) => call(client).catch(asCompacted));
    if (found === "compacted") await this.followCompaction();
    assertSame(found, await call(this.memory).catch(asCompacted));
    this.host.findings.count("reads");
  }

  /**
   * Sends a write that does nothing unless it takes a revision. Returns whether it was
   * acknowledged.
   */
  async write(call: Call): Promise<boolean> {
    const before = await revisionOf(this.memory);
    const outcome = await this.attempt(call);
    if (outcome.isAcknowledged) {
      assertSame(outcome.result, await call(this.memory));
      this.host.findings.count("writes");
      return true;
    }
    const revision = await this.retry(revisionOf);
    if (revision !== before && outcome.isUnknown) {
      await call(this.memory);
      this.host.findings.count("writes applied without a response");
    }
    assertEquals(revision, await revisionOf(this.memory), "the revision after a failed write");
    return false;
  }

  /** Puts distinct keys at once, so that they share log entries. Their values must be new. */
  async putTogether(puts: ReadonlyMap<string, string>): Promise<void> {
    const acknowledged = new Set();
    const outcome = await this.attempt(async (client) => {
      const results = await Promise.allSettled(
        [...puts].map(([key, value]) => client.put(key, value).then(() => acknowledged.add(key))),
      );
      const failures = results.filter(({ status }) => status === "rejected");
      if (failures.length > 0) throw failures[0].reason;
    });
    if (!outcome.isAcknowledged) this.host.kill();
    const applied = [];
    for (const [key, value] of puts) {
      const kv = await this.retry<KeyValue | null>((client) => client.get(key));
      if (kv?.text() === value) applied.push({ key, value, revision: kv.modRevision });
      else assert(!acknowledged.has(key), "An acknowledged put is lost");
    }
    for (const { key, value, revision } of applied.sort((a, b) => a.revision - b.revision)) {
      assertEquals((await this.memory.put(key, value)).revision, revision);
    }
  }

  /** Sends a write to the paged store alone. Afterwards it is applied or never will be. */
  async attempt(call: Call): Promise<Outcome> {
    try {
      return { isAcknowledged: true, result: await this.host.call(call) };
    } catch (error) {
      if (!(error instanceof Crash) && !(this.isImpaired && error instanceof KvorumError)) {
        throw error;
      }
      const isRejected = !(error instanceof OutcomeUnknownError) &&
        STORAGE_FAULT.test(error.message);
      this.host.findings.count(isRejected ? "rejected writes" : "interrupted writes");
      if (!isRejected) this.host.kill();
      return { isAcknowledged: false, isUnknown: !isRejected };
    }
  }

  async compact(revision: number): Promise<void> {
    if (this.mayDropHistory) await this.followCompaction();
    if (revision <= this.compactRevision) return;
    const outcome = await this.attempt((client) => client.compact(revision));
    const found = await this.followCompaction(revision);
    if (outcome.isAcknowledged) assert(found >= revision, "An acknowledged compaction is lost");
  }

  /** Compacts the store in memory as far as the paged one. Returns that revision. */
  async followCompaction(requested?: number): Promise<number> {
    const { compactRevision } = await this.retry((client) => hashKv(client));
    if (compactRevision === this.compactRevision) return compactRevision;
    assert(compactRevision > this.compactRevision, "A compaction is undone");
    assert(
      compactRevision === requested || this.mayDropHistory,
      "History was dropped without need",
    );
    await this.memory.compact(compactRevision, { physical: true });
    return this.compactRevision = compactRevision;
  }

  /** Compares all keys, the history and the leases. */
  async compare(): Promise<void> {
    await this.followCompaction();
    await this.read((client) => hashKv(client));
    await this.read((client) => client.range({ all: true }));
    await this.read(async (client) => (await client.leases.list()).toSorted());
  }
}

export async function revisionOf(client: KvorumClient): Promise<number> {
  return (await client.range("none", { countOnly: true })).revision;
}

function asCompacted(error: Error): string {
  if (error.name !== "CompactedError") throw error;
  return "compacted";
}

/** Like `assertEquals`, but fast for large values, and it names the first difference. */
export function assertSame(found: unknown, expected: unknown, path = "response"): void {
  if (found instanceof Uint8Array && expected instanceof Uint8Array) {
    return assert(equalBytes(found, expected), `${path} differs`);
  }
  if (Object(found) !== found || Object(expected) !== expected) {
    return assertEquals(found, expected, path);
  }
  assertEquals(found.length, expected.length, `${path}.length`);
  for (const name of new Set([...Object.keys(found), ...Object.keys(expected)])) {
    assertSame(found[name], expected[name], `${path}.${name}`);
  }
}
