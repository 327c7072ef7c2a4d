import { assertEquals } from "@std/assert";
import { NO_MEMBER } from "../../../src/base/ids.ts";
import type { RaftNode } from "../../../src/core/raft/node.ts";
import { OwnRemoval } from "../../../src/backend/member/membership/own_removal.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const ELECTION_MS = 1_000;

Deno.test("OwnRemoval waits for a peer's rejection if no leader announced the removal", () => {
  const raft = { id: 3n, isLeader: false, leader: NO_MEMBER, term: 5, countedCommit: 0 };
  const depart = () => {
    const clock = new ManualClock();
    const reasons: string[] = [];
    const node = raft as unknown as RaftNode;
    const removal = new OwnRemoval(
      node,
      clock,
      ELECTION_MS,
      ({ message }) => reasons.push(message),
    );
    assertEquals([removal.begin(7), removal.begin(7)], [true, false]);
    // Its vote may elect a leader that fails before it commits the removal.
    raft.term++;
    clock.advance(60_000);
    assertEquals(reasons, []);
    return { clock, reasons, removal };
  };
  const expelled = depart();
  expelled.removal.expelled("you were removed");
  expelled.clock.advance(ELECTION_MS);
  assertEquals(expelled.reasons, []);
  expelled.clock.advance(60_000);
  assertEquals(expelled.reasons, ["you were removed"]);
  const closed = depart();
  closed.removal.expelled("you were removed");
  closed.removal.end();
  assertEquals(closed.clock.timers, 0);
  // It was the leader when its removal committed, and has stepped down since.
  Object.assign(raft, { leader: 1n, countedCommit: 8 });
  const led = depart();
  // A member that follows a leader ignores the claim that it was removed.
  led.removal.expelled("you were removed");
  led.clock.advance(60_000);
  assertEquals(led.reasons, []);
  raft.leader = NO_MEMBER;
  led.removal.expelled("you were removed after all");
  led.clock.advance(60_000);
  assertEquals(led.reasons, ["you were removed after all"]);
});

Deno.test("OwnRemoval stops the member after a second if a leader announced the removal", () => {
  const raft = { id: 3n, isLeader: false, leader: 1n, term: 5, countedCommit: 7 };
  const clock = new ManualClock();
  let isOver = false;
  const node = raft as unknown as RaftNode;
  const removal = new OwnRemoval(node, clock, ELECTION_MS, () => isOver = true);
  removal.expelled("you were removed");
  removal.begin(7);
  clock.advance(999);
  assertEquals(isOver, false);
  clock.advance(1);
  assertEquals([isOver, clock.timers], [true, 0]);
});
