import { assert, assertEquals } from "@std/assert";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { WATCH_QUEUE_RESPONSES_MAX, WATCHES_PER_STREAM_MAX } from "../../../src/base/limits.ts";
import { MvccStore } from "../../../src/core/mvcc/store.ts";
import { WatchHub } from "../../../src/core/mvcc/watch/watch_hub.ts";
import type { WatchStream } from "../../../src/core/mvcc/watch/watch_stream.ts";
import type { WatchResponse } from "../../../src/core/mvcc/watch/watcher.ts";
import { bytesOf, text } from "../../simulator/model/kv_model.ts";
import { StoreHarness } from "./store_harness.ts";
import { create } from "../../../src/proto/codec.ts";
import { WatchCreateRequest } from "../../../src/proto/watch.ts";
import { fullSizeTest } from "../../support/size.ts";

/** Lower than the default, which takes seconds to reach. */
const GATHERED_EVENTS_MAX = 500_000;
const RESIZED = { targetBytes: 32_768, fragmentBytes: Infinity };

class Fixture extends StoreHarness {
  readonly hub: WatchHub = new WatchHub(this.store, undefined, GATHERED_EVENTS_MAX);
  readonly stream: WatchStream = this.hub.openStream(() => this.notified++);
  notified = 0;

  watch(key: string, rangeEnd = "", options: Partial<WatchCreateRequest> = {}): number {
    return this.stream.create({
      key: bytesOf(key),
      rangeEnd: bytesOf(rangeEnd),
      startRevision: 0,
      progressNotify: false,
      filters: [],
      prevKv: false,
      watchId: 0,
      fragment: false,
      ...options,
    });
  }

  /** Takes all available responses. */
  drain(): WatchResponse[] {
    const all: WatchResponse[] = [];
    while (this.stream.ready) {
      const response = this.stream.take();
      if (response !== null) all.push(response);
      else this.hub.backlog.step({ units: 4_096 });
    }
    return all;
  }

  /** Takes all available responses, formatted as lines. */
  lines(): string[] {
    return this.drain().map(line);
  }
}

/** "id@revision: created canceled [reason] +put=value -deleted". */
function line(response: WatchResponse): string {
  const { watchId, revision, created, canceled, compactRevision, cancelReason, events } = response;
  const words = [`${watchId}@${revision}:`];
  if (created) words.push("created");
  if (canceled) words.push("canceled");
  if (compactRevision !== 0) words.push(`compacted at ${compactRevision}`);
  if (cancelReason !== "") words.push(`[${cancelReason}]`);
  for (const { type, kv, prevKv } of events) {
    const before = prevKv === undefined ? "" : `(${text(prevKv.value)})`;
    words.push(
      type === 1 ? `-${text(kv.key)}${before}` : `${text(kv.key)}=${text(kv.value)}${before}`,
    );
  }
  return words.join(" ");
}

Deno.test("WatchStream sends the created response first, then one response per revision", () => {
  const s = new Fixture();
  s.watch("a", "c");
  s.put("a", "1");
  s.put("c", "not watched");
  s.delete("a", "z");
  s.put("b", "2");
  assertEquals(s.lines(), ["0@1: created", "0@2: a=1", "0@4: -a", "0@5: b=2"]);
});

Deno.test("WatchStream sends all changes of one revision together, in order", () => {
  const s = new Fixture();
  s.watch("\0", "\0");
  const txn = s.store.begin();
  for (const name of ["b", "a", "c"]) txn.put(bytesOf(name), bytesOf("1"), 0n);
  txn.deleteRange(bytesOf("a"), bytesOf(""));
  txn.end();
  assertEquals(s.lines(), ["0@1: created", "0@2: b=1 a=1 c=1 -a"]);
});

Deno.test("WatchStream assigns watch IDs and rejects what etcd rejects", () => {
  const s = new Fixture();
  assertEquals(s.watch("a", "", { watchId: 1 }), 1);
  assertEquals([s.watch("a"), s.watch("a"), s.watch("a")], [0, 2, 3]);
  assertEquals(s.watch("a", "", { watchId: 2 }), -1);
  assertEquals(s.watch("b", "a"), -1);
  assertEquals(s.watch("b", "b"), -1);
  assertEquals(s.watch("a", "", { startRevision: -1 }), -1);
  assertEquals(s.stream.refuse("permission denied"), -1);
  assertEquals(s.lines().slice(4), [
    "-1@1: created canceled [duplicate watch id]",
    "-1@1: created canceled [empty range]",
    "-1@1: created canceled [empty range]",
    "-1@1: created canceled [compacted]",
    "-1@1: created canceled [permission denied]",
  ]);
  assertEquals(s.stream.watcherCount, 4);
});

Deno.test("WatchStream treats an empty key as the smallest key", () => {
  const s = new Fixture();
  s.watch("", "\0");
  s.watch("");
  s.put("\0", "zero");
  assertEquals(s.lines().slice(2), ["1@2: \0=zero", "0@2: \0=zero"]);
});

Deno.test("WatchStream supports past and future start revisions, filters and prevKv", () => {
  const s = new Fixture();
  s.put("a", "1");
  s.put("a", "2");
  s.delete("a");
  s.put("a", "3");
  s.watch("a", "", { startRevision: 2, prevKv: true });
  s.watch("a", "b", { startRevision: 3, filters: [1] });
  s.watch("a", "", { startRevision: 4, filters: [0] });
  s.watch("a", "", { startRevision: 7 });
  assertEquals(s.lines().slice(4), ["0@5: a=1 a=2(1) -a(2) a=3", "1@5: a=2 a=3", "2@5: -a"]);
  s.put("a", "4");
  assertEquals(s.lines(), ["0@6: a=4(3)", "1@6: a=4"]);
  s.put("a", "5");
  assertEquals(s.lines().sort(), ["0@7: a=5(4)", "1@7: a=5", "3@7: a=5"]);
});

Deno.test("WatchStream cancels a watch behind compaction, not one that starts at it", () => {
  const s = new Fixture();
  s.put("a", "1");
  s.put("a", "2");
  s.delete("a");
  s.put("b", "1");
  s.compact(4);
  s.watch("a", "", { startRevision: 3 });
  s.watch("a", "", { startRevision: 4, prevKv: true });
  assertEquals(s.lines(), [
    "0@5: created",
    "1@5: created",
    "0@0: canceled compacted at 4",
    "1@5: -a",
  ]);
  assertEquals(s.stream.watcherCount, 1);
});

Deno.test("WatchStream bounds the set of IDs canceled by compaction", () => {
  const s = new Fixture();
  s.put("a", "1");
  s.put("a", "2");
  s.compact(3);
  assertEquals(s.watch("a", "", { startRevision: 2, watchId: -7 }), -7);
  for (let i = 0; i < WATCHES_PER_STREAM_MAX; i++) {
    s.watch("a", "", { startRevision: 2 });
    s.drain();
  }
  assertEquals(s.watch("a", "", { startRevision: 2, watchId: -7 }), -7);
});

Deno.test("WatchStream reserves the ID of a compacted watch until the client cancels it", () => {
  const s = new Fixture();
  s.put("a", "1");
  s.put("a", "2");
  s.compact(3);
  const options = { startRevision: 2, watchId: 1 };
  assertEquals(s.watch("a", "", options), 1);
  assertEquals(s.lines(), ["1@3: created", "1@0: canceled compacted at 3"]);
  assertEquals(s.watch("a", "", options), -1);
  assertEquals([s.watch("a"), s.watch("a")], [0, 2]);
  s.stream.cancel(1);
  s.stream.cancel(1);
  assertEquals(s.lines().filter((line) => line.includes("canceled")), [
    "-1@3: created canceled [duplicate watch id]",
    "1@3: canceled",
  ]);
  assertEquals(s.watch("a", "", options), 1);
});

Deno.test("WatchStream.cancel() drops queued events and sends no more", () => {
  const s = new Fixture();
  const id = s.watch("a");
  s.put("a", "1");
  s.stream.cancel(id);
  s.stream.cancel(id);
  s.stream.cancel(77);
  s.put("a", "2");
  assertEquals(s.lines(), ["0@1: created", "0@2: canceled"]);
});

Deno.test("WatchStream catches up without loss after its queue was full", () => {
  const s = new Fixture();
  s.watch("a");
  const other = s.hub.openStream(() => {});
  other.create({ ...REQUEST, key: bytesOf("a") });
  const puts = 3 * WATCH_QUEUE_RESPONSES_MAX;
  for (let i = 0; i < puts; i++) {
    s.put("a", `${i}`);
    if (other.ready) { while (other.take() !== null); }
  }
  assert(s.stream.full);
  assertEquals([s.stream.unsyncedCount, other.unsyncedCount], [1, 0]);
  const responses = s.drain();
  const seen = responses.flatMap(({ events }) => events.map(({ kv }) => text(kv.value)));
  assertEquals(seen, Array.from({ length: puts }, (_, i) => `${i}`));
  assert(responses.length <= WATCH_QUEUE_RESPONSES_MAX + 1, "the rest comes in one response");
  assertEquals(s.stream.unsyncedCount, 0);
  s.put("a", "live again");
  assertEquals(s.lines(), [`0@${puts + 2}: a=live again`]);
});

const REQUEST: WatchCreateRequest = {
  key: bytesOf("a"),
  rangeEnd: new Uint8Array(0),
  startRevision: 0,
  progressNotify: false,
  filters: [],
  prevKv: false,
  watchId: 0,
  fragment: false,
};

Deno.test("WatchStream replays at most 1000 revisions in one response", () => {
  for (const [key, rangeEnd] of [["a", ""], ["a", "b"]]) {
    const s = new Fixture(100_000);
    for (let i = 0; i < 2500; i++) s.put(i % 2 === 0 ? "a" : "c", `${i}`);
    for (let i = 0; i < 6000; i++) s.put("hot");
    s.watch(key, rangeEnd, { startRevision: 1 });
    const [created, ...rest] = s.drain();
    assert(created.created);
    assertEquals(rest.map(({ events }) => events.length), [1000, 250]);
    const values = rest.flatMap(({ events }) => events.map(({ kv }) => Number(text(kv.value))));
    assertEquals(values, Array.from({ length: 1250 }, (_, i) => 2 * i));
  }
});

Deno.test("WatchStream ends a history response after 1 MiB of values", () => {
  const s = new Fixture(10_000_000);
  for (let i = 0; i < 5; i++) s.put("a", "x".repeat(400_000));
  s.watch("a", "", { startRevision: 1 });
  assertEquals(s.drain().slice(1).map(({ events }) => events.length), [3, 2]);
});

Deno.test("WatchStream replays a key with a long history in bounded steps", () => {
  const s = new Fixture(100_000);
  for (let i = 0; i < 9000; i++) s.put("hot", `${i}`);
  s.watch("hot", "", { startRevision: 1 });
  const events = s.drain().flatMap(({ events }) => events);
  assertEquals(
    events.map(({ kv }) => Number(text(kv.value))),
    Array.from({ length: 9000 }, (_, i) => i),
  );
});

Deno.test("WatchStream reads history only as responses are taken", () => {
  const s = new Fixture();
  s.put("a", "1");
  for (let i = 0; i < 5; i++) s.watch("a", "", { startRevision: 1 });
  assert(s.stream.take()?.created);
  assertEquals(s.stream.pendingEventCount, 1);
  assertEquals(s.drain().length, 9);
});

Deno.test("WatchStream never splits a revision, however large", () => {
  const s = new Fixture(1_000_000);
  s.put("before");
  const txn = s.store.begin();
  for (let i = 0; i < 60_000; i++) txn.put(bytesOf(`k${i}`), new Uint8Array(0), 0n);
  txn.end();
  s.put("k", "after");
  s.watch("k", "l", { startRevision: 1 });
  const [, ...rest] = s.drain();
  assertEquals(rest.map(({ events }) => events.length), [60_000, 1]);
});

Deno.test("WatchStream.requestProgress() responds only when every watcher is up to date", () => {
  const s = new Fixture();
  s.stream.requestProgress();
  assertEquals(s.lines(), [], "no watchers");
  s.put("a");
  s.watch("a");
  s.watch("a", "", { startRevision: 1, watchId: 7 });
  s.stream.requestProgress();
  assertEquals(s.lines(), ["0@2: created", "7@2: created", "7@2: a=", "-1@2:"]);
  s.stream.cancel(7);
  s.drain();
  const id = s.watch("c", "", { startRevision: 9, watchId: 2 });
  s.stream.requestProgress();
  assertEquals(s.lines(), ["2@2: created"], "one waits for the future");
  s.stream.cancel(id);
  s.put("a", "x");
  s.stream.requestProgress();
  assertEquals(s.lines(), ["2@2: canceled", "0@3: a=x", "-1@3:"]);
});

Deno.test("WatchStream.progressTick() notifies only idle watchers with progressNotify", () => {
  const s = new Fixture();
  s.watch("a", "", { progressNotify: true });
  s.watch("b", "", { progressNotify: true });
  s.watch("c");
  s.drain();
  s.put("a", "1");
  s.stream.progressTick();
  assertEquals(s.lines(), ["0@2: a=1", "1@2:"]);
  s.stream.progressTick();
  assertEquals(s.lines(), ["0@2:", "1@2:"]);
});

Deno.test("WatchStream bounds queued progress responses for a client that never reads", () => {
  const s = new Fixture();
  s.watch("a", "", { progressNotify: true });
  for (let i = 0; i < 2 * WATCH_QUEUE_RESPONSES_MAX; i++) {
    s.stream.requestProgress();
    s.stream.progressTick();
  }
  assertEquals(s.drain().length, WATCH_QUEUE_RESPONSES_MAX);
});

Deno.test("WatchStream notifies its consumer once until it has been drained", () => {
  const s = new Fixture();
  s.watch("a");
  s.put("a");
  s.put("a");
  assertEquals(s.notified, 1);
  s.drain();
  assertEquals(s.stream.take(), null);
  s.put("a");
  assertEquals(s.notified, 2);
});

Deno.test("WatchHub delivers the changes that a snapshot brings", () => {
  const ahead = new Fixture();
  const s = new Fixture();
  for (const stage of [ahead, s]) stage.put("a", "1");
  s.watch("a");
  s.watch("a", "", { startRevision: 5 });
  s.drain();
  for (const value of ["2", "3", "4", "5"]) ahead.put("a", value);
  const { header, segments } = ahead.store.snapshot();
  s.store.restore(header, segments.map(({ bytes }) => bytes));
  assertEquals(s.lines().sort(), ["0@6: a=2 a=3 a=4 a=5", "1@6: a=4 a=5"]);
  s.put("a", "6");
  assertEquals(s.lines().sort(), ["0@7: a=6", "1@7: a=6"]);
});

Deno.test("WatchHub keeps an idle watcher across a compacted snapshot", () => {
  const ahead = new Fixture();
  const s = new Fixture();
  s.watch("a");
  for (const stage of [ahead, s]) for (let i = 0; i < 9; i++) stage.put("b");
  s.drain();
  ahead.compact(8);
  ahead.put("a", "1");
  const { header, segments } = ahead.store.snapshot();
  s.store.restore(header, segments.map(({ bytes }) => bytes));
  assertEquals(s.lines(), ["0@11: a=1"]);
});

Deno.test("WatchHub counts queued and taken events across streams", () => {
  const s = new Fixture();
  const other = s.hub.openStream(() => {});
  s.watch("a", "c");
  other.create(create(WatchCreateRequest, { key: bytesOf("a") }));
  for (const key of ["a", "b"]) s.put(key);
  assertEquals([s.hub.pendingEventCount, s.hub.takenEventCount], [3, 0]);
  s.drain();
  assertEquals([s.hub.pendingEventCount, s.hub.takenEventCount], [1, 2]);
});

Deno.test("WatchStream.close() releases all watchers", () => {
  const s = new Fixture();
  s.watch("a");
  s.watch("a", "b", { startRevision: 1 });
  s.stream.close();
  s.put("a");
  assertEquals([s.stream.ready, s.stream.take()], [false, null]);
  assertEquals([s.hub.watcherCount, s.hub.keyBytes], [0, 0]);
});

fullSizeTest("WatchHub falls back to history for a commit with too many events", () => {
  const s = new Fixture();
  const txn = s.store.begin();
  for (let i = 0; i < 2_000; i++) txn.put(bytesOf(`k${i}`), EMPTY_BYTES, 0n);
  txn.end();
  for (let i = 0; i < 300; i++) s.watch("k", "l");
  s.drain();
  assertEquals(s.delete("k", "l"), 2_000);
  assertEquals([s.hub.isLate, s.hub.deliver({ units: 4_096 })], [true, false]);
  assertEquals(s.hub.deliver({ units: Infinity }), true);
  assertEquals([s.hub.pendingEventCount, s.hub.unsyncedCount], [0, 300]);
  s.put("k");
  const received = Map.groupBy(s.drain(), ({ watchId }) => watchId);
  assertEquals(received.size, 300);
  for (const responses of received.values()) {
    const revisions = responses.flatMap(({ events }) => events.map(({ kv }) => kv.modRevision));
    assertEquals([revisions.length, revisions.indexOf(4)], [2_001, 2_000]);
  }
  assertEquals(s.hub.unsyncedCount, 0);
});

Deno.test("WatchStream.endWhere() cancels 20,000 watches in one call", () => {
  const s = new Fixture();
  for (let i = 0; i < 20_000; i++) s.watch(`k${i}`);
  s.drain();
  s.stream.endWhere((key) => text(key) !== "k7", "permission denied");
  const ended = s.drain().filter(({ canceled }) => canceled);
  assertEquals([ended.length, s.stream.watcherCount], [19_999, 1]);
});

Deno.test("WatchHub resumes or cancels late watchers at a compaction, without gaps", () => {
  const store = new MvccStore();
  const hub = new WatchHub(store, 1);
  const streams = Array.from({ length: 200 }, () => hub.openStream(() => {}));
  const request = { startRevision: 0, progressNotify: false, filters: [], prevKv: false };
  for (const stream of streams) {
    const key = bytesOf("k");
    stream.create({ ...request, key, rangeEnd: EMPTY_BYTES, watchId: 0, fragment: false });
    stream.take();
  }
  for (let i = 0; i < 300; i++) {
    const txn = store.begin();
    txn.put(bytesOf("k"), bytesOf(`${i}`), 0n);
    txn.end();
  }
  assert(hub.isLate);
  // The backlog exceeds the compaction's delivery budget. No watcher may skip an event.
  assertEquals(store.compact(250), null);
  assertEquals(hub.isLate, false);
  for (const stream of streams) {
    let last = 1;
    while (stream.ready) {
      const response = stream.take();
      if (response?.canceled === true) last = -1;
      for (const { kv } of response?.events ?? []) assertEquals(kv.modRevision, ++last);
    }
    assert(last === store.revision || last === -1);
  }
});

Deno.test("WatchHub loses none of several late commits to a full queue", () => {
  const store = new MvccStore();
  const hub = new WatchHub(store, 0);
  const stream = hub.openStream(() => {});
  const received = Array.from({ length: 200 }, () => {
    stream.create(create(WatchCreateRequest, { key: bytesOf("k") }));
    stream.take();
    return [];
  });
  for (let i = 0; i < 3; i++) {
    const txn = store.begin();
    txn.put(bytesOf("k"), bytesOf(`${i}`), 0n);
    txn.end();
  }
  hub.deliver({ units: Infinity });
  assert(stream.full);
  const oneByOne = [stream.take(), stream.take(), stream.take()];
  assertEquals(oneByOne.map(({ revision, events }) => [revision, events.length]), [
    [2, 1],
    [3, 1],
    [4, 1],
  ]);
  for (let response; (response = stream.take(RESIZED)) !== null;) {
    received[response.watchId].push(response.events.map(({ kv }) => kv.modRevision));
  }
  for (const responses of received.slice(1)) assertEquals(responses, [[2, 3, 4]]);
});

Deno.test("WatchHub reports no revision whose events late watchers have yet to receive", () => {
  const store = new MvccStore();
  const hub = new WatchHub(store, 1);
  const request = create(WatchCreateRequest, { key: bytesOf("k"), progressNotify: true });
  const [, late] = [0, 1].map(() => {
    const stream = hub.openStream(() => {});
    stream.create(request);
    stream.take();
    return stream;
  });
  const txn = store.begin();
  txn.put(bytesOf("k"), bytesOf("1"), 0n);
  txn.end();
  late.requestProgress();
  late.progressTick();
  assertEquals([hub.isLate, line(late.take()), late.take()], [true, "0@1:", null]);
  hub.deliver({ units: Infinity });
  const received = [late.take(), late.take(), late.take()];
  assertEquals(received.map((response) => response && line(response)), [
    "0@2: k=1",
    "-1@2:",
    null,
  ]);
});

Deno.test("WatchStream omits a compacted prevKv even if the record is still stored", () => {
  const s = new Fixture();
  for (const value of ["1", "2", "3"]) s.put("a", value);
  assertEquals(s.store.compact(3), null);
  s.watch("a", "", { startRevision: 3, prevKv: true });
  assertEquals(s.lines(), ["0@4: created", "0@4: a=2 a=3(2)"]);
});

Deno.test("WatchStream.cancel() keeps the canceled response of an earlier watch with the same ID", () => {
  const s = new Fixture();
  for (let i = 0; i < 2; i++) {
    s.watch("a", "", { watchId: 5 });
    s.stream.cancel(5);
  }
  assertEquals(s.lines(), ["5@1: created", "5@1: canceled", "5@1: created", "5@1: canceled"]);
});

Deno.test("WatchHub does not add a commit to events that it has partly delivered", () => {
  const store = new MvccStore();
  const hub = new WatchHub(store, 1);
  const streams = Array.from({ length: 2 }, () => {
    const stream = hub.openStream(() => {});
    stream.create(create(WatchCreateRequest, { key: bytesOf("k") }));
    stream.take();
    return stream;
  });
  for (let i = 0; i < 2; i++) {
    const txn = store.begin();
    txn.put(bytesOf("k"), bytesOf(`${i}`), 0n);
    txn.end();
  }
  hub.deliver({ units: Infinity });
  for (const stream of streams) {
    assertEquals([stream.take()?.revision, stream.take()?.revision], [2, 3]);
  }
});
