/** Watches of a paged store whose events do not fit in memory. */
import { assert, assertEquals } from "@std/assert";
import { unlimited } from "../../../../src/base/step_budget.ts";
import { PAGED_BOUNDS } from "../../../../src/core/mvcc/paged/paged_containers.ts";
import { Machine } from "../../../../src/core/state_machine/machine.ts";
import { PagedMachine } from "../../../../src/core/state_machine/paged/paged_machine.ts";
import { create } from "../../../../src/proto/codec.ts";
import { WatchCreateRequest } from "../../../../src/proto/watch.ts";
import { MemoryPages } from "../../mvcc/paged/memory_pages.ts";
import { bytes } from "../batches.ts";
import { fullSizeTest } from "../../../support/size.ts";

const ALL = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
const MIB = 1_048_576;

function putAll({ store }: Machine, count: number, value: Uint8Array): void {
  const txn = store.begin();
  for (let i = 0; i < count; i++) txn.put(bytes(`${i}`.padStart(2, "0")), value, 0n);
  txn.end();
}

/**
 * Returns a function that gives the number of events in each response so far, or how the watch
 * ended.
 */
function watch({ watches }: Machine, request: Partial<WatchCreateRequest>) {
  const stream = watches.openStream(() => {});
  stream.create(create(WatchCreateRequest, { ...ALL, ...request }));
  return () => {
    while (!watches.deliver(unlimited()));
    const seen = [];
    while (stream.ready) {
      const response = stream.take();
      if (response === null || response.created) continue;
      seen.push(
        response.canceled ? `compacted ${response.compactRevision}` : response.events.length,
      );
    }
    return seen;
  };
}

fullSizeTest("a watch of a paged store ends as compacted at a revision of over 40 MiB", () => {
  const machine = PagedMachine.create({ medium: new MemoryPages() });
  const memory = new Machine();
  const [live, liveInMemory] = [machine, memory].map((it) => {
    putAll(it, 20, new Uint8Array(MIB));
    putAll(it, 1, new Uint8Array(MIB));
    putAll(it, 41, new Uint8Array(MIB - 2));
    it.store.compactStep(Infinity);
    const txn = it.store.begin();
    txn.put(bytes("before"), bytes(""), 0n);
    txn.end();
    const live = watch(it, { prevKv: true });
    putAll(it, 41, bytes(""));
    putAll(it, 2, bytes(""));
    return live;
  });
  assertEquals([live(), liveInMemory()], [["compacted 7"], [41, 2]]);
  assertEquals(watch(machine, { startRevision: 2 })(), [20, 1, "compacted 5"]);
  // The events before it are delivered whole, and none of its own.
  assertEquals(watch(machine, { startRevision: 5, prevKv: true })(), [1, "compacted 7"]);
  assertEquals(watch(machine, { startRevision: 7, prevKv: true })(), [2]);
  // Only the data that the watcher receives counts: here exactly 40 MiB.
  assertEquals(watch(machine, { startRevision: 5 })(), [44]);
  assertEquals(watch(machine, { startRevision: 6, prevKv: true, rangeEnd: bytes("40") })(), [
    40,
    2,
  ]);
});

fullSizeTest("a watch of a paged store ends as compacted at a revision of too many events", () => {
  const machine = PagedMachine.create({ medium: new MemoryPages() });
  const { log } = machine.store;
  putAll(machine, 1, bytes(""));
  // Writing that many records takes seconds, so the log repeats one.
  const reader = log.readFrom(2);
  reader.next();
  for (
    const [count, expected] of [[0, PAGED_BOUNDS.revisionEventsMax], [1, "compacted 3"]] as const
  ) {
    let left = PAGED_BOUNDS.revisionEventsMax + count;
    const { segment, offset } = reader;
    log.readFrom = () => ({ segment, offset, next: () => left-- > 0 });
    assertEquals(watch(machine, { startRevision: 2 })(), [expected]);
  }
});

Deno.test("the stalled watches of a paged store share one budget, and stop no other watch", () => {
  const machine = PagedMachine.create({ medium: new MemoryPages() });
  for (let i = 0; i < 2_000; i++) putAll(machine, 1, new Uint8Array(1_000));
  const readAll = () => watch(machine, { startRevision: 2 })();
  const stalled = Array.from({ length: 100 }, () => {
    const stream = machine.watches.openStream(() => {});
    stream.create(create(WatchCreateRequest, { ...ALL, startRevision: 2 }));
    stream.take();
    return stream;
  });
  const { pendingEventCount } = machine.watches;
  assert(pendingEventCount < 20_000, `${pendingEventCount} events of 1 kB`);
  assertEquals(readAll().reduce((sum, count) => sum + count), 2_000);
  for (const stream of stalled) stream.close();
  assertEquals([readAll(), machine.watches.heldBytes], [[1_000, 1_000], 0]);
});
