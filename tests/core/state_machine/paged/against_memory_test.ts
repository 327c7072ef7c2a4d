/**
 * Runs the same random commands and reads on a machine in memory and on a paged one, which also
 * loses checkpoints, crashes, replays its log, runs out of disk, and is rebuilt from snapshots and
 * backups.
 */
import { assert, assertEquals } from "@std/assert";
import fc from "../../../support/packages/fast_check.ts";
import { ByteWriter } from "../../../../src/base/byte_writer.ts";
import { latin1 } from "../../../../src/base/bytes.ts";
import { SeededPrng } from "../../../../src/base/prng.ts";
import { unlimited } from "../../../../src/base/step_budget.ts";
import { keyInterval } from "../../../../src/core/mvcc/key_interval.ts";
import { RecordKeyValue } from "../../../../src/core/mvcc/record_key_value.ts";
import type { WatchStream } from "../../../../src/core/mvcc/watch/watch_stream.ts";
import { Machine } from "../../../../src/core/state_machine/machine.ts";
import { raiseLevelCommand } from "../../../../src/core/state_machine/own_commands.ts";
import type { PagedBackup } from "../../../../src/core/state_machine/paged/paged_backup.ts";
import { convertToPaged } from "../../../../src/core/state_machine/paged/paged_import.ts";
import { PagedMachine } from "../../../../src/core/state_machine/paged/paged_machine.ts";
import { SEED } from "../../../support/seed.ts";
import { sized } from "../../../support/size.ts";
import { MemoryPages } from "../../mvcc/paged/memory_pages.ts";
import { batch, compaction, deleteRange, leaseRevoke } from "../batches.ts";
import { plainKeyValue, plainResult } from "../plain_result.ts";
import { randomCounterCommand } from "../random_counters.ts";
import { anyCommand, brokenCommand } from "../random_commands.ts";
import {
  ALL_KEYS,
  fileOf,
  finished,
  imported,
  inMemory,
  ORIGIN,
  publish,
} from "./paged_harness.ts";
import { RandomRequests } from "./random_requests.ts";

function show(value: unknown): string {
  return JSON.stringify(value, (_, part) => {
    if (typeof part === "bigint") return `${part}`;
    if (part instanceof Uint8Array) return latin1(part);
    return part instanceof RecordKeyValue ? plainKeyValue(part) : part;
  });
}

function leasesOf({ leases }: Machine) {
  return [
    [leases.size, leases.attachedKeyCount, leases.clockMs, leases.soonestEndMs()],
    leases.due(leases.clockMs, Infinity).map(String).sort(),
    [...leases.list()].map(({ id, ttlSeconds, endsMs, keyCount }) =>
      show([id, ttlSeconds, endsMs, keyCount, leases.keysOf(id)])
    ).sort(),
  ];
}

function contentsOf(machine: Machine): string {
  const { store } = machine;
  return show([store.hashKv(0), store.range(ALL_KEYS), leasesOf(machine)]);
}

function eventsOf(machine: Machine, stream: WatchStream): unknown[] {
  while (!machine.watches.deliver(unlimited()));
  const events: unknown[] = [];
  while (stream.ready) {
    const response = stream.take();
    if (response === null) continue;
    events.push(...response.events);
    if (response.canceled) events.push(response.compactRevision);
  }
  return events;
}

class Pair {
  readonly prng: SeededPrng;
  readonly random: RandomRequests;
  readonly memory: Machine;
  readonly options;
  paging;
  paged: PagedMachine;
  /** The last checkpoint that may be durable, and the log after it. */
  header: Uint8Array;
  log: Uint8Array[] = [];
  readonly streams = new Map<Machine, WatchStream>();
  pinned: {
    readonly backup: PagedBackup;
    readonly expected: string;
    readonly hash: ReturnType<PagedMachine["beginFrozenHash"]>;
    readonly expectedHash: string;
  } | null = null;

  constructor(readonly seed: number, readonly seen: Set<string>) {
    const prng = this.prng = new SeededPrng(seed);
    const pick = <T>(...items: T[]) => items[prng.between(0, items.length)];
    // Only a paged store defers a transaction's read because of its bytes, which a retry can tell.
    const [readKeysMax, largeValueBytes] = pick([4, 2_000], [256, 2_000], [Infinity, 9_000]);
    this.options = { txnLimits: { readKeysMax, writeUnitsMax: pick(600, 2e6) } };
    const compactionStepBytes = pick(1, Infinity);
    this.memory = new Machine({ ...this.options, segmentBytes: 4_096, compactionStepBytes });
    this.memory.apply(batch([raiseLevelCommand(3)]));
    this.random = new RandomRequests(prng, this.memory.store, pick(8, 200, 3_000), largeValueBytes);
    const [pageBytes, cacheBytes] = [pick(256, 700, 8_000), pick(1, 30_000, 4e6)];
    this.paging = { medium: new MemoryPages(), pageBytes, cacheBytes };
    this.paged = PagedMachine.create(this.paging, this.options);
    this.header = publish(this.paged);
    this.watchLive();
  }

  same(what: string, read: (machine: Machine) => unknown): void {
    this.equal(what, show(read(this.paged)), show(read(this.memory)));
  }

  equal(what: string, actual: string, expected: string): void {
    this.seen.add(what);
    if (actual === expected) return;
    const at = Math.max(0, [...expected].findIndex((char, i) => char !== actual[i]) - 100);
    assertEquals(actual.slice(at, at + 300), expected.slice(at, at + 300), `${what} differ`);
    assertEquals(actual.length, expected.length, `${what} differ`);
  }

  watchLive(): void {
    const request = this.random.watch(0);
    this.streams.get(this.memory)?.close();
    this.streams.clear();
    for (const machine of [this.memory, this.paged]) {
      const stream = machine.watches.openStream(() => {});
      stream.create(request);
      this.streams.set(machine, stream);
    }
  }

  apply(entry: Uint8Array): void {
    this.log.push(entry);
    const [memory, paged] = [this.memory, this.paged].map((machine) =>
      machine.apply(entry).results
    );
    // A later compaction in the batch fails a deferred range only if it still needs the history.
    const isLost = (i: number, j: number) =>
      [memory, paged].some((results) => results[i].pending?.[j].pass.isCompacted);
    const lost = memory.map(({ pending = [] }, i) => pending.map((_, j) => isLost(i, j)));
    this.same(
      "results",
      (machine) =>
        (machine === this.memory ? memory : paged).map(({ pending, ...result }, i) => [
          result,
          pending?.map(({ pass }, j) => lost[i][j] || pass.step(unlimited())),
        ]),
    );
    this.same("live watches", (machine) => eventsOf(machine, this.streams.get(machine)!));
  }

  write(clockMs: number): void {
    const length = this.random.pick(1, 1, 3, 12);
    this.apply(batch(Array.from({ length }, () => this.random.command()), { clockMs }));
  }

  /** A range in steps, with writes and compaction between them. */
  readRange(clockMs: number): void {
    const request = this.random.range();
    const passes = [this.memory, this.paged].map(({ store }) => store.beginRange(request));
    const results: unknown[] = passes.map((pass) => typeof pass === "string" ? pass : null);
    while (results.includes(null)) {
      for (const [i, pass] of passes.entries()) {
        if (typeof pass === "string" || results[i] !== null) continue;
        if (pass.isCompacted) return;
        results[i] = pass.step({ units: 200 });
      }
      if (this.prng.chance(0.05)) this.write(clockMs);
    }
    this.equal("ranges", show(results[1]), show(results[0]));
  }

  readHistory(): void {
    const request = this.random.watch(Math.max(1, this.random.revision()));
    this.same("catch-ups", (machine) => {
      const stream = machine.watches.openStream(() => {});
      stream.create(request);
      const events = eventsOf(machine, stream);
      stream.close();
      return events;
    });
    const revision = this.random.revision();
    const pass = this.paged.store.beginHash(revision);
    let hash;
    while ((hash = pass.step(2_000)) === null) if (this.prng.chance(0.2)) this.paged.compactSlice();
    this.equal("hashes", show(hash), show(this.memory.store.hashKv(revision)));
    this.same("leases", leasesOf);
    const { key, rangeEnd } = this.random.range();
    const interval = keyInterval(key, rangeEnd);
    const range = this.memory.store.range({ ...ALL_KEYS, key, rangeEnd });
    assert(typeof range !== "string");
    const byteCount = range.kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 0);
    if (interval !== null) assertEquals(this.paged.store.tree.aliveBytes(interval), byteCount);
  }

  checkpoint(): void {
    const checkpoint = this.paged.checkpoint();
    const fate = this.random.pick("published", "published", "lost", "in doubt");
    this.seen.add(fate);
    if (fate !== "lost") [this.header, this.log] = [checkpoint.header, []];
    if (fate === "published") checkpoint.published();
  }

  crash(): void {
    this.pinned = null;
    this.paged = PagedMachine.open(this.header, this.paging, this.options);
    for (const entry of this.log) this.paged.apply(entry);
    this.watchLive();
    this.seen.add("crash");
  }

  /** Continues on a new medium, from the snapshot in memory or from a backup. */
  migrate(): void {
    this.paging = { ...this.paging, medium: new MemoryPages() };
    const { paging, options, random } = this;
    this.pinned = null;
    this.paged = this.prng.chance(0.5)
      ? finished(convertToPaged(this.memory.snapshot(), paging, options))
      : imported(fileOf(this.paged.beginBackup(ORIGIN)), paging, random.pick(37, 1e6), options);
    [this.header, this.log] = [publish(this.paged), []];
    this.watchLive();
    this.same("migrations", contentsOf);
  }

  /** Starts a backup and a hash, or completes those that started many commands ago. */
  backUp(): void {
    if (this.pinned === null) {
      // Only a large cache can hold all dirty pages while the disk is full.
      this.paging.medium.isFull = this.paging.cacheBytes > 1e6 && this.prng.chance(0.5);
      const revision = this.random.revision();
      this.pinned = {
        backup: this.paged.beginBackup(ORIGIN),
        expected: contentsOf(this.memory),
        hash: this.paged.beginFrozenHash(revision),
        expectedHash: show(this.memory.store.hashKv(revision)),
      };
      this.paging.medium.isFull = false;
      return;
    }
    this.equal(
      "frozen hashes",
      show(this.pinned.hash.pass.step(Infinity)),
      this.pinned.expectedHash,
    );
    this.pinned.hash.release();
    const copy = inMemory(fileOf(this.pinned.backup));
    this.equal("backups", contentsOf(copy), this.pinned.expected);
    while (!copy.store.compactStep(Infinity));
    this.equal("backups", contentsOf(copy), this.pinned.expected);
    this.pinned = null;
  }

  compactFully(): void {
    this.apply(batch([compaction({ revision: this.memory.store.revision })]));
    while (!this.memory.store.compactStep(Infinity));
    while (!this.paged.compactSlice());
    assertEquals(this.paged.store.log.bytesInUse, this.memory.store.log.bytesInUse);
  }

  /** Deletes everything, after which nothing may count against the quota. */
  empty(): void {
    this.pinned?.backup.release();
    this.pinned?.hash.release();
    this.apply(batch([...this.memory.leases.list()].map(({ id }) => leaseRevoke({ id }))));
    const left = this.memory.store.range(ALL_KEYS);
    assert(typeof left !== "string");
    this.apply(batch(left.kvs.map(({ key }) => deleteRange({ key }))));
    for (const { store } of [this.memory, this.paged]) store.skipRevisions(1);
    this.compactFully();
    this.paged.defragment();
    while (!this.paged.compactSlice());
    publish(this.paged);
    assertEquals(this.paged.bytesTotal, 0);
  }

  run(batchCount: number): void {
    const { prng } = this;
    for (let index = 1; index <= batchCount; index++) {
      this.write(index * 100);
      this.readRange(index * 100);
      if (prng.chance(0.05)) this.readHistory();
      if (prng.chance(0.05)) this.paged.compactSlice();
      if (prng.chance(0.005)) this.paged.defragment();
      if (prng.chance(0.05)) this.checkpoint();
      if (prng.chance(0.03)) this.backUp();
      if (prng.chance(0.015)) this.crash();
      if (prng.chance(0.006) || index === 300) this.migrate();
    }
    this.compactFully();
    this.same("contents", contentsOf);
    this.empty();
  }
}

Deno.test("PagedMachine agrees with a machine in memory, through crashes and migrations", () => {
  const seen = new Set<string>();
  const seedCount = sized(6, 12);
  for (let seed = SEED; seed < SEED + seedCount; seed++) {
    try {
      new Pair(seed, seen).run(sized(400, 1_500));
    } catch (cause) {
      throw new Error(`Repeat with KVORUM_SEED=${seed}`, { cause });
    }
  }
  for (const what of ["crash", "migrations", "backups", "hashes", "lost", "in doubt"]) {
    assert(seen.has(what), `The runs never tried: ${what}`);
  }
});

Deno.test("PagedMachine agrees on users, alarms, databases and malformed commands", async () => {
  const commands = fc.array(fc.oneof({ weight: 9, arbitrary: anyCommand }, brokenCommand), {
    minLength: 40,
    maxLength: 80,
  });
  await fc.assert(
    fc.property(commands, (commands) => {
      const paging = { medium: new MemoryPages(), pageBytes: 256, cacheBytes: 1 };
      const memory = new Machine();
      memory.apply(batch([raiseLevelCommand(3)]));
      let paged = PagedMachine.create(paging);
      for (const [i, command] of commands.entries()) {
        const entry = batch([command], { clockMs: i * 2_000 });
        assertEquals(show(plainResult(paged.apply(entry))), show(plainResult(memory.apply(entry))));
        if (i % 7 === 0) paged = PagedMachine.open(publish(paged), paging);
      }
      const restored = inMemory(fileOf(paged.beginBackup(ORIGIN)));
      assertEquals(contentsOf(restored), contentsOf(memory));
      assertEquals(tablesOf(restored), tablesOf(memory));
    }),
    { numRuns: sized(30, 1_000) },
  );
});

Deno.test("PagedMachine agrees on counters and key leases, through checkpoints and backups", () => {
  const prng = new SeededPrng(SEED);
  const newPaging = () => ({ medium: new MemoryPages(), pageBytes: 256, cacheBytes: 1 });
  let paging = newPaging();
  let [memory, paged] = [new Machine(), PagedMachine.create(paging)];
  const reasons = new Set();
  for (let i = 0; i < sized(1_500, 10_000); i++) {
    const leases = [...memory.leases.list()].map(({ id }) => id);
    const command = i === 0 ? raiseLevelCommand(5) : randomCounterCommand(prng, leases);
    const entry = batch([command], { clockMs: i * 100 });
    const expected = plainResult(memory.apply(entry));
    assertEquals(show(plainResult(paged.apply(entry))), show(expected), `KVORUM_SEED=${SEED}`);
    assertEquals(show(leasesOf(paged)), show(leasesOf(memory)), `KVORUM_SEED=${SEED}`);
    reasons.add(expected.results[0].reason);
    if (i % 7 === 0) paged = PagedMachine.open(publish(paged), paging);
    if (i % 200 !== 199) continue;
    // Each continues from the other's backup.
    const file = fileOf(paged.beginBackup(ORIGIN));
    paged = finished(convertToPaged(memory.snapshot(), paging = newPaging()));
    memory = inMemory(file, 5);
    assertEquals([paged.level, memory.level, contentsOf(paged)], [5, 5, contentsOf(memory)]);
  }
  for (const reason of [null, "not an integer", "overflow", "duplicate key", "invalid ttl"]) {
    assert(reasons.has(reason), `The run never had: ${reason}`);
  }
});

function tablesOf({ tables }: Machine): string {
  const writer = new ByteWriter();
  for (const table of tables.slice(1)) table.snapshot(writer, 3, true);
  return latin1(writer.view());
}
