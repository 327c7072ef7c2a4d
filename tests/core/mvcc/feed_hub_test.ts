import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import type { FeedCursor } from "../../../src/core/mvcc/feed/feed_cursor.ts";
import { FeedHub } from "../../../src/core/mvcc/feed/feed_hub.ts";
import { FeedPosition, StepCache } from "../../../src/core/mvcc/feed/feed_steps.ts";
import { EVERY_KEY, KeySet } from "../../../src/core/mvcc/key_set.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import type { FeedResponse } from "../../../src/proto/feed.ts";
import { bytesOf } from "../../simulator/model/kv_model.ts";
import { StoreHarness } from "./store_harness.ts";

/** A store with a feed hub. Feed contents are tested in `feed_against_model_test.ts`. */
class Fixture extends StoreHarness {
  readonly hub: FeedHub = new FeedHub(this.store, () => this.isDue = true, { messageBytes: 1_000 });
  isDue = false;
  /** The number of `onReady` calls. */
  notified = 0;

  follow(keys = EVERY_KEY, afterRevision = 0): FeedCursor {
    return this.hub.open(keys, afterRevision, () => this.notified++);
  }

  deliver(): void {
    while (this.isDue) this.isDue = !this.hub.deliver({ units: 100 });
  }
}

/** A key that is never written. */
const QUIET = new KeySet([{ key: bytesOf("quiet"), rangeEnd: new Uint8Array(0) }]);

/** Takes all available responses. */
function drain(cursor: FeedCursor): FeedResponse[] {
  const all: FeedResponse[] = [];
  for (;;) {
    const taken = cursor.take({ units: Infinity });
    assert(taken !== "compacted");
    if (taken === null) return all;
    all.push(taken);
  }
}

Deno.test("FeedHub notifies a cursor once until it has been drained", () => {
  const s = new Fixture();
  const cursor = s.follow();
  drain(cursor);
  for (const expected of [1, 2]) {
    for (let i = 0; i < 3; i++) {
      s.put("a");
      s.deliver();
    }
    assertEquals(s.notified, expected);
    assertEquals(drain(cursor).length, 3);
  }
  cursor.close();
});

Deno.test("FeedHub wakes cursors and scans history in bounded slices", () => {
  const s = new Fixture();
  const cursors = Array.from({ length: 50 }, () => s.follow());
  cursors.forEach(drain);
  s.put("a");
  assertEquals(s.hub.deliver({ units: 100 }), false);
  assert(s.notified > 0 && s.notified <= 10);
  s.deliver();
  assertEquals(s.notified, cursors.length);
  for (let i = 0; i < 2_000; i++) s.put("a");
  const late = s.follow(QUIET, 1);
  let slices = 1;
  for (; late.take({ units: 100 }) === null && late.isBehind; slices++);
  assert(slices > 2 && slices < 20, `${slices} slices`);
});

Deno.test("FeedHub limits message sizes and encodes each message once for all cursors", () => {
  const s = new Fixture();
  const cursors = [s.follow(), s.follow()];
  for (let i = 0; i < 21; i++) s.put("a", "x".repeat(300));
  const txn = s.store.begin();
  for (let i = 0; i < 20; i++) txn.put(bytesOf(`k${i}`), new Uint8Array(500), 0n);
  txn.end();
  const [messages, others] = cursors.map(drain);
  // Whole revisions up to 1,000 bytes; the large one in fragments of 4,000.
  assertEquals(messages.map(({ events }) => events.length), [3, 3, 3, 3, 3, 3, 3, 8, 8, 4]);
  assertEquals(others.length, messages.length);
  for (const [i, message] of messages.entries()) assertStrictEquals(message, others[i]);
});

Deno.test("FeedHub keeps up-to-date and unaffected cursors across a compaction", () => {
  const s = new Fixture();
  const cursors = [s.follow(), s.follow(QUIET)];
  cursors.forEach(drain);
  const { revision } = s.store;
  for (let i = 0; i < 9; i++) s.put("a", `${i}`);
  // Unread changes are cached before the compaction removes them.
  s.compact(s.store.revision);
  assertEquals(drain(cursors[0]).flatMap(({ events }) => events).length, 9);
  assertEquals(s.follow(EVERY_KEY, revision).revision, revision);
  assertEquals(s.follow(QUIET, revision).revision, revision);
});

Deno.test("FeedHub.confirm() sends one progress mark to each open cursor", () => {
  const s = new Fixture();
  const [one, other, gone] = [s.follow(), s.follow(), s.follow()];
  for (const cursor of [one, other, gone]) drain(cursor);
  s.put("a");
  for (const cursor of [one, other, gone]) drain(cursor);
  s.notified = 0;
  s.hub.confirm();
  gone.close();
  s.deliver();
  assertEquals(s.notified, 2);
  const [[mark], [same]] = [drain(one), drain(other)];
  assertEquals([mark.revision, mark.events.length], [2, 0]);
  assertStrictEquals(mark, same);
  assertEquals([drain(one), drain(s.follow())], [[], []]);
});

Deno.test("StepCache evicts the oldest steps and clears their links", () => {
  const kept = new StepCache(1_000);
  const known = new Map<number, FeedPosition>();
  const positions = [1, 2, 2, 3].map((main) => new FeedPosition(known, main));
  for (const position of positions) kept.keep(position, { message: null, end: position });
  assertEquals([...known.values()], positions.slice(2));
  for (const { step, newer } of positions.slice(0, 2)) {
    assertEquals([step, newer], [null, null]);
  }
  kept.clear();
  assertEquals([known.size, kept.byteCount], [0, 0]);
  kept.keep(positions[0], { message: null, end: positions[0] });
  assertEquals([...known.values()], [positions[0]]);
  assert(kept.byteCount > 0);
});

Deno.test("FeedHub caches nothing after its last cursor closes", () => {
  const s = new Fixture();
  const cursor = s.follow();
  drain(cursor);
  s.put("a");
  cursor.close();
  s.deliver();
  assertEquals([s.hub.keptBytes, s.notified, s.store.listeners.length], [0, 0, 0]);
});

Deno.test("FeedHub keeps a machine observed until its last feed closes", () => {
  const machine = new Machine();
  const hub = new FeedHub(machine.store, () => {});
  const cursors = [EVERY_KEY, QUIET].map((keys) => hub.open(keys, 0, () => {}));
  for (const cursor of cursors) {
    assertEquals(machine.isObserved, true);
    cursor.close();
  }
  assertEquals(machine.isObserved, false);
});

Deno.test("FeedHub reports changes that arrive in a snapshot", () => {
  const [s, ahead] = [new Fixture(), new StoreHarness()];
  const cursor = s.follow();
  drain(cursor);
  ahead.put("a");
  const { header, segments } = ahead.store.snapshot();
  s.store.restore(header, segments.map(({ bytes }) => bytes.slice()));
  s.deliver();
  assertEquals(drain(cursor).flatMap(({ events }) => events).length, 1);
});

Deno.test("FeedHub does not resume from before a compaction", () => {
  const s = new Fixture();
  for (let i = 0; i < 5; i++) s.put("a");
  s.compact(4);
  assertEquals([2, 3].map((after) => s.follow(EVERY_KEY, after).revision), [6, 3]);
});

Deno.test("FeedHub does not resume from before the history that its store knows in full", () => {
  const s = new StoreHarness();
  for (let i = 0; i < 5; i++) s.put("a");
  const hub = new FeedHub(s.store, () => {}, { knownAfter: 4 });
  assertEquals([3, 4].map((after) => hub.open(EVERY_KEY, after, () => {}).revision), [6, 4]);
});

Deno.test("FeedHub notifies exactly the cursors whose keys a commit changed, in any order", async () => {
  const key = fc.constantFrom(..."abcdefgh");
  const span = fc.record({ key, rangeEnd: fc.oneof(key, fc.constantFrom("", "\0")) });
  await fc.assert(fc.property(fc.array(span), fc.uniqueArray(key), (spans, changed) => {
    const s = new Fixture();
    const sets = spans.map(({ key, rangeEnd }) =>
      new KeySet([{ key: bytesOf(key), rangeEnd: bytesOf(rangeEnd) }])
    );
    const notified = sets.map(() => false);
    sets.forEach((keys, i) => drain(s.hub.open(keys, 0, () => notified[i] = true)));
    const txn = s.store.begin();
    for (const key of changed) txn.put(bytesOf(key), bytesOf("value"), 0n);
    txn.end();
    s.deliver();
    assertEquals(notified, sets.map((keys) => changed.some((key) => keys.has(bytesOf(key)))));
  }));
});

Deno.test("FeedCursor confirms requests although it always lags behind the newest", () => {
  const s = new Fixture();
  const cursor = s.follow();
  const revisions = [0];
  const confirmed = [];
  for (let id = 1; id <= 12; id++) {
    s.put("a", "x".repeat(1_000));
    revisions.push(s.put("a", "x".repeat(1_000)));
    cursor.confirm(id);
    s.deliver();
    const { confirmedId, revision } = cursor.take({ units: Infinity });
    assert(revision >= revisions[confirmedId]);
    if (confirmedId > 0) confirmed.push(confirmedId);
  }
  assertEquals(confirmed, [1, 3]);
});
