import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { Inflights } from "../../../src/core/raft/inflights.ts";
import { Progress } from "../../../src/core/raft/progress.ts";

function progress(match: number, next: number): Progress {
  const subject = new Progress(next, 0, new Inflights(3, 1000));
  subject.match = match;
  return subject;
}

Deno.test("Inflights fills by messages or bytes, and frees acknowledged messages", () => {
  const window = new Inflights(3, 100);
  window.add(4, 10);
  window.add(9, 85);
  assertEquals([window.count, window.bytes, window.full], [2, 95, false]);
  // The message that crosses the byte limit is allowed.
  window.add(10, 50);
  assertEquals([window.bytes, window.full], [145, true]);
  window.freeThrough(3);
  assertEquals(window.count, 3);
  window.freeThrough(9);
  assertEquals([window.count, window.bytes, window.full], [1, 50, false]);
  window.freeThrough(20);
  assertEquals([window.count, window.bytes], [0, 0]);
  // After a reset, lost messages no longer count against the window.
  window.add(30, 100);
  window.reset();
  assertEquals([window.count, window.bytes, window.full], [0, 0, false]);
});

Deno.test("Inflights agrees with a plain list of messages", async () => {
  const op = fc.record({ grow: fc.integer({ min: 1, max: 4 }), free: fc.boolean() });
  await fc.assert(fc.property(fc.array(op, { maxLength: 300 }), (ops) => {
    const window = new Inflights(1_000, 1_000_000);
    let model: { index: number; bytes: number }[] = [];
    let [last, freed] = [0, 0];
    for (const { grow, free } of ops) {
      if (free) {
        freed = Math.min(last, freed + grow);
        window.freeThrough(freed);
        model = model.filter(({ index }) => index > freed);
      } else {
        last += grow;
        window.add(last, grow * 7);
        model.push({ index: last, bytes: grow * 7 });
      }
      assertEquals(window.count, model.length);
      assertEquals(window.bytes, model.reduce((sum, { bytes }) => sum + bytes, 0));
    }
  }));
});

Deno.test("Progress.sentAppend() pauses after one probe, or when the window is full", () => {
  const probe = progress(3, 5);
  probe.sentAppend(1, 10, 0);
  assertEquals([probe.paused, probe.next], [true, 5]);
  const replicate = progress(3, 5);
  replicate.becomeReplicate();
  assertEquals(replicate.next, 4);
  for (const next of [6, 8, 10]) {
    assertEquals(replicate.paused, false);
    replicate.sentAppend(2, 10, 0);
    assertEquals(replicate.next, next);
  }
  assertEquals(replicate.paused, true);
});

Deno.test("Progress.maybeUpdate() keeps match increasing and below next", () => {
  const subject = progress(3, 5);
  for (
    const [index, news, match, next] of [[2, 0, 3, 5], [3, 0, 3, 5], [4, 1, 4, 5], [9, 1, 9, 10]]
  ) {
    assertEquals(subject.maybeUpdate(index), news === 1);
    assertEquals([subject.match, subject.next], [match, next]);
  }
});

Deno.test("Progress.maybeDecrease() follows the hint, stays above match, and ignores stale rejections", () => {
  const rows: { match: number; next: number; rejected: number; hint: number; expect: number }[] = [
    { match: 0, next: 10, rejected: 9, hint: 5, expect: 6 },
    { match: 0, next: 10, rejected: 9, hint: 20, expect: 9 },
    { match: 7, next: 10, rejected: 9, hint: 2, expect: 8 },
    { match: 0, next: 10, rejected: 5, hint: 2, expect: 10 },
    { match: 9, next: 10, rejected: 9, hint: 2, expect: 10 },
    { match: 0, next: 2, rejected: 1, hint: 0, expect: 1 },
  ];
  for (const { match, next, rejected, hint, expect } of rows) {
    const subject = progress(match, next);
    assertEquals(subject.maybeDecrease(rejected, hint), expect !== next);
    assertEquals(subject.next, expect);
    assert(subject.match < subject.next);
  }
  const replicating = progress(4, 5);
  replicating.becomeReplicate();
  replicating.sentAppend(3, 10, 0);
  assertEquals(replicating.maybeDecrease(4, 1), false);
  assertEquals(replicating.maybeDecrease(6, 1), true);
  assertEquals([replicating.state, replicating.next], ["probe", 5]);
});

Deno.test("Progress.canRaiseCommit() is true only if the follower's commit index can advance", () => {
  const subject = progress(3, 4);
  subject.becomeReplicate();
  assertEquals(subject.canRaiseCommit(2), true);
  subject.sentAppend(2, 10, 2);
  assertEquals(subject.canRaiseCommit(2), false);
  assertEquals(subject.canRaiseCommit(4), true);
  subject.sentAppend(0, 0, 9);
  assertEquals(subject.canRaiseCommit(12), false);
});

Deno.test("Progress.sentHeartbeat() does not lower the commit index sent in an append", () => {
  const subject = progress(5, 6);
  subject.becomeReplicate();
  subject.sentAppend(4, 40, 8);
  subject.sentHeartbeat(5);
  assertEquals(subject.canRaiseCommit(8), false);
  assertEquals(subject.canRaiseCommit(9), true);
});
