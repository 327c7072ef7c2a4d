/** The `Next` command against its reference model, in memory and in pages. */
import { assert, assertEquals } from "@std/assert";
import { SeededPrng } from "../../../src/base/prng.ts";
import { CorruptedPageError } from "../../../src/core/mvcc/paged/pager.ts";
import { covers, footprintOfCommands } from "../../../src/core/state_machine/footprint.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { PagedMachine } from "../../../src/core/state_machine/paged/paged_machine.ts";
import { create, decode } from "../../../src/proto/codec.ts";
import { CommandKind, encodeNumberBody } from "../../../src/proto/command.ts";
import { NextRequest, NextStop } from "../../../src/proto/jobs.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { KvModel, text } from "../../simulator/model/kv_model.ts";
import { applyNextTo } from "../../simulator/model/next_model.ts";
import { matchesExpected } from "../../simulator/model/responses.ts";
import { MemoryPages } from "../mvcc/paged/memory_pages.ts";
import * as make from "./batches.ts";
import { publish } from "./paged/paged_harness.ts";
import { sized } from "../../support/size.ts";

const { applyAll, applyOne, batch, bytes, contents, putText } = make;
const LEASE = 5n;
const NOW_MS = 1_000;
const digits = (value, length) => String(value).padStart(length, "0");
const timedItem = (i) => `17000000000009${digits(i, 9)}`;
const next = (fields) => make.next({ queue: bytes("q"), lease: LEASE, nowMs: NOW_MS, ...fields });
const putsOf = (entries) => ({
  compare: [],
  success: Object.entries(entries).map(([key, value]) => ({
    requestPut: create(PutRequest, { key: bytes(key), value: bytes(value) }),
  })),
  failure: [],
});

function prepared(machine) {
  applyOne(machine, { kind: CommandKind.Level, body: encodeNumberBody(6), identity: null });
  applyOne(machine, make.leaseGrant({ id: LEASE, ttl: 60 }));
  return machine;
}

/** The keys of a new job of a random kind. */
function randomJob(prng, i, hasPriorities) {
  const priority = digits(prng.between(0, 3) * 15_000, 5);
  const item = hasPriorities && prng.chance(0.8) ? `${priority}/${digits(i, 16)}` : timedItem(i);
  const value = String(i).padEnd(prng.chance(0.03) ? 100_000 : 10);
  if (prng.chance(0.4)) {
    return { [`q/${item}`]: value, ...prng.chance(0.2) && { [`__q/.trace/${item}`]: "trace" } };
  }
  if (prng.chance(0.1)) return { [`q/1/${item}`]: "foreign" };
  const id = `${item}.0${i}`;
  const isReady = prng.chance(0.5);
  const due = isReady ? `0.${digits(0, 14)}` : digits(prng.between(1, 1.1 * NOW_MS), 16);
  const jobId = prng.chance(0.5) ? `id ${i % 7}` : undefined;
  const record = { attempts: i % 3, jobId, inOrder: isReady && prng.chance(0.8) || undefined };
  return {
    [`__q/.retry/${due}/${id}`]: JSON.stringify(record),
    [`__q/.data/${id}/00000`]: value,
    ...prng.chance(0.2) && { [`__q/.data/${id}/${prng.chance(0.5) ? "00001" : "~1"}`]: "" },
    ...jobId && { [`__q/.ids/${jobId}`]: id, [`__q/.failed/id%20${i % 7}/${id}`]: "" },
  };
}

Deno.test("Next agrees with its model in memory and in pages, and stays within its footprint", () => {
  for (let seed = 1; seed <= sized(2, 8); seed++) {
    const prng = new SeededPrng(seed);
    const paged = PagedMachine.create({
      medium: new MemoryPages(),
      pageBytes: 1_024,
      cacheBytes: 1e5,
    });
    const machines = [prepared(new Machine()), prepared(paged)];
    const model = new KvModel();
    model.leases.add(LEASE);
    const running = [];
    let [count, takenCount] = [0, 0];
    const newJobs = () => putsOf(randomJob(prng, ++count, seed % 2 === 0));
    for (let step = 0; step < sized(30, 60); step++) {
      for (let left = prng.chance(0.1) ? 30 : prng.between(0, 2); left > 0; left--) {
        const txn = newJobs();
        model.txn(txn);
        for (const machine of machines) applyOne(machine, make.txn(txn));
      }
      const command = next({
        ...prng.chance(0.3) && { txn: newJobs() },
        finished: running.splice(0, prng.between(0, 30)),
        limit: [0, 1, 1, 3, 20, 128][prng.between(0, 6)],
        isIsolated: prng.chance(0.5),
      });
      const before = model.revision;
      const expected = applyNextTo(model, decode(NextRequest, command.body));
      for (const machine of machines) {
        const { response, revision } = machine.apply(batch([command])).results[0];
        assert(matchesExpected(response, expected), `seed ${seed}, step ${step}`);
        assertEquals(revision, model.revision);
      }
      const { ranges, leases } = footprintOfCommands([command]);
      assertEquals(leases, [LEASE]);
      for (let revision = before + 1; revision <= model.revision; revision++) {
        for (const { kv } of model.changesAt(revision)) {
          assert(ranges.some((it) => covers(it, kv.key)));
        }
      }
      for (const { id, record, hasOnePart } of expected.taken) {
        const jobId = bytes(JSON.parse(text(record)).jobId ?? "");
        running.push({ id, token: model.revision, hasOnePart, jobId });
        takenCount++;
      }
    }
    assert(takenCount > 20, `seed ${seed} took ${takenCount} jobs`);
    const keys = [...model.stateAt(model.revision)].map(([key, { value }]) => [key, text(value)]);
    for (const machine of machines) assertEquals(contents(machine), Object.fromEntries(keys));
    assertEquals(paged.store.hashKv(0), machines[0].store.hashKv(0));
  }
});

Deno.test("the body of Next keeps its stored encoding", () => {
  const finished = [{ id: "i", token: 1, jobId: bytes("j"), hasOnePart: true }];
  const fields = { namespace: bytes("n"), txn: putsOf({}), finished, limit: 2, isIsolated: true };
  const { kind, body } = next(fields);
  assertEquals(
    [kind, body.toHex()],
    [18, "0a016e1201711a00220a0a016910011a016a20012802300538e8074001"],
  );
});

Deno.test("Next is rejected below level 6, and leaves no trace", () => {
  const machine = new Machine();
  const before = machine.hash();
  const command = next({ txn: putsOf({ key: "value" }) });
  assertEquals([applyOne(machine, command).reason, contents(machine)], ["malformed command", {}]);
  assertEquals(machine.hash(), before);
});

/** A paged queue with running jobs, ready records and items, in pages of a few keys each. */
function pagedQueue() {
  const paging = { medium: new MemoryPages(), pageBytes: 512, cacheBytes: 1e6 };
  const machine = prepared(PagedMachine.create(paging));
  for (let i = 0; i < 100; i++) {
    const id = `${timedItem(i)}.01`;
    const record = {
      [`__q/.retry/0.${digits(0, 14)}/${id}`]: '{"attempts":0,"inOrder":true}',
      [`__q/.data/${id}/00000`]: "record",
    };
    applyOne(machine, make.txn(putsOf(i % 4 === 0 ? record : { [`q/${timedItem(i)}`]: "item" })));
  }
  // Pages of their own, which only the claim of an item with this priority reads.
  for (let i = 0; i < 100; i++) applyOne(machine, putText(`__q/.trace/00001/${digits(i, 16)}`, ""));
  const { response, revision: token } = applyOne(machine, next({ limit: 12 }));
  const finished = response.taken.map(({ id }) => ({
    id,
    token,
    hasOnePart: false,
    jobId: bytes(""),
  }));
  machine.defragment();
  return { paging, machine, finished, header: publish(machine) };
}

Deno.test("a paged store admits no Next that needs an unreadable page of keys or records", () => {
  const { paging, finished, header } = pagedQueue();
  const entry = [
    next({ finished: finished.slice(3, 5), limit: 10 }),
    putText(`q/00001/${digits(50, 16)}`, "urgent"),
    make.deleteRange({ key: bytes(`q/${timedItem(20)}`), rangeEnd: bytes(`q/${timedItem(60)}`) }),
    next({ limit: 15 }),
  ];
  const fails = (work) => {
    try {
      work(PagedMachine.open(header, paging));
      return false;
    } catch (error) {
      if (!(error instanceof CorruptedPageError)) throw error;
      return true;
    }
  };
  let refusedCount = 0;
  const pages = [...paging.medium.pages].filter((_, at) => at % sized(5, 1) === 0);
  for (const [id, page] of pages) {
    paging.medium.pages.delete(id);
    const isRefused = fails((machine) => {
      const cost = machine.beginEstimate();
      for (const command of entry) cost.add(command);
    });
    // No estimate reads the pages of leases, or those that every write appends to.
    const isUnchecked = fails((machine) => {
      machine.leases.keysOf(LEASE);
      applyOne(machine, putText("z", "x".repeat(10_000), { lease: LEASE }));
    });
    if (isRefused) refusedCount++;
    else if (!isUnchecked) assert(!fails((machine) => applyAll(machine, ...entry)), `page ${id}`);
    paging.medium.pages.set(id, page);
  }
  assert(refusedCount > sized(2, 10), `${refusedCount}`);
});

Deno.test("a paged store reserves what a Next adds, and treats one that only finishes as a delete", () => {
  const { paging, machine, finished } = pagedQueue();
  const costOf = (command) => {
    const cost = machine.beginEstimate();
    cost.add(command);
    return cost;
  };
  assertEquals(costOf(next({ finished })).grows, false);
  assertEquals(costOf(next({ queue: bytes("empty"), limit: 128 })).storageBytes, 0);
  for (let i = 0; i < 5; i++) {
    applyOne(machine, putText(`q/00001/${digits(i, 16)}`, "x".repeat(50_000)));
  }
  publish(machine);
  const command = next({ limit: 20 });
  const { grows, storageBytes } = costOf(command);
  const before = paging.medium.byteLength;
  applyOne(machine, command);
  publish(machine);
  const addedBytes = paging.medium.byteLength - before;
  assert(
    grows && addedBytes > 250_000 && storageBytes >= addedBytes,
    `${storageBytes} ${addedBytes}`,
  );
});

Deno.test("Next takes an item of etcd's queue at level 6, and stops at it from level 7", () => {
  const outcomes = [6, 7].map((level) => {
    const machine = prepared(new Machine());
    applyOne(machine, { kind: CommandKind.Level, body: encodeNumberBody(level), identity: null });
    applyOne(machine, make.txn(putsOf({ "q/1879012345678901248": "" })));
    const { taken, stop } = machine.apply(batch([next({ limit: 1 })])).results[0].response;
    return { takenCount: taken.length, stop };
  });
  assertEquals(outcomes, [
    { takenCount: 1, stop: NextStop.LIMIT },
    { takenCount: 0, stop: NextStop.BLOCKED },
  ]);
});
