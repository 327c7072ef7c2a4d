import { assertEquals } from "@std/assert";
import { type MemberId, NO_MEMBER } from "../../../src/base/ids.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { resign, transferLeadership } from "../../../src/backend/member/leadership.ts";
import type { OpenedParts } from "../../../src/backend/member/open.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { settle } from "../../support/virtual_time.ts";

/** Member 1, the leader of voters 2, 3 and 4 and learner 5. */
class Fixture {
  readonly clock = new ManualClock();
  readonly raft = {
    isLeader: true,
    leader: 1n as MemberId,
    target: NO_MEMBER,
    active: [3n, 4n, 5n],
    transferLeadership: (to: MemberId) => {
      this.raft.target = to;
      return to === 5n ? "notVoter" : to === 1n ? "alreadyLeader" : "started";
    },
    status: () => ({
      configuration: { voters: [1n, 2n, 3n, 4n] },
      progress: [[2n, 9], [3n, 6], [4n, 7], [5n, 8]].map(([id, match]) => (
        { id, match, active: this.raft.active.includes(id as MemberId) }
      )),
    }),
  };
  readonly parts = {
    raft: this.raft,
    timing: { electionTimeoutMs: 1_000 },
    options: { clock: this.clock },
  } as unknown as OpenedParts;

  turns = 0;
  /** The error with which waits reject once the member has stopped. */
  stopped: MemberError | null = null;
  readonly loop = {
    schedule: () => void this.turns++,
    wait: (ms: number) =>
      new Promise<void>((resolve, reject) => {
        this.clock.after(ms, () => this.stopped === null ? resolve() : reject(this.stopped));
      }),
  };

  /** The state of an operation after `afterMs`. The successor, if any, is elected at 400 ms. */
  async outcome(doing: Promise<void>, afterMs: number, successor = NO_MEMBER): Promise<string> {
    let outcome = "waits";
    doing.then(() => outcome = "done", (error: MemberError) => outcome = error.reason);
    for (let ms = 0; ms < afterMs; ms += 20) {
      if (ms === 200) Object.assign(this.raft, { isLeader: false, leader: NO_MEMBER });
      if (ms === 400) Object.assign(this.raft, { leader: successor });
      this.clock.advance(20);
      await settle();
    }
    return outcome;
  }
}

Deno.test("transferLeadership() waits until the target leads, or rejects with the reason", async () => {
  const transfer = (fixture: Fixture, to: MemberId) =>
    transferLeadership(fixture.parts, fixture.loop, to, 2_000);
  for (const [afterMs, expected] of [[400, "waits"], [440, "done"]] as const) {
    const fixture = new Fixture();
    assertEquals(await fixture.outcome(transfer(fixture, 3n), afterMs, 3n), expected);
  }
  for (const [afterMs, expected] of [[1_980, "waits"], [2_000, "transfer timed out"]] as const) {
    const fixture = new Fixture();
    assertEquals(await fixture.outcome(transfer(fixture, 3n), afterMs), expected);
  }
  const fixture = new Fixture();
  assertEquals(await fixture.outcome(transfer(fixture, 3n), 2_000, 4n), "transfer timed out");
  const closed = new Fixture();
  closed.stopped = new MemberError("stopped", "The member has stopped");
  assertEquals(await closed.outcome(transfer(closed, 3n), 20), "stopped");
  Object.assign(fixture.raft, { isLeader: true, leader: 1n });
  assertEquals(await fixture.outcome(transfer(fixture, 5n), 20), "bad transferee");
  assertEquals(await fixture.outcome(transfer(fixture, 1n), 20), "done");
});

Deno.test("resign() transfers to the active voter with the longest log, and waits only briefly", async () => {
  const fixture = new Fixture();
  assertEquals(await fixture.outcome(resign(fixture.parts, fixture.loop), 480), "waits");
  assertEquals([fixture.raft.target, fixture.turns], [4n, 1]);
  const lonely = new Fixture();
  lonely.raft.active = [5n];
  assertEquals(await lonely.outcome(resign(lonely.parts, lonely.loop), 20), "done");
  const unlucky = new Fixture();
  assertEquals(await unlucky.outcome(resign(unlucky.parts, unlucky.loop), 500), "done");
});
