import { assert, assertEquals } from "@std/assert";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { type Command, CommandKind } from "../../../src/proto/command.ts";
import type { Message } from "../../../src/core/raft/message.ts";
import type { RaftNode } from "../../../src/core/raft/node.ts";
import { LeaseClock } from "../../../src/backend/member/leases/lease_clock.ts";
import { LeaseKeeper } from "../../../src/backend/member/leases/lease_keeper.ts";
import { VirtualCluster } from "./virtual_cluster.ts";
import { fullSizeTest } from "../../support/size.ts";

/** Member 1 as leader of term 1, with a lease clock that starts at 0. It records its proposals. */
class Fixture {
  nowMs = 0;
  isLeader = true;
  proposed: (readonly Command[])[] = [];
  readonly machine = new Machine();
  readonly raft = {
    isLeader: true,
    leader: 1n,
    term: 1,
    lastIndex: 4,
    commit: 4,
    lastTerm: 1,
    lastCommand: () => undefined,
  };
  readonly keeper = new LeaseKeeper({
    machine: this.machine,
    raft: this.raft as unknown as RaftNode,
    nowMs: () => this.nowMs,
    leads: () => this.isLeader,
    proposeAsLeader: (commands) => void this.proposed.push(commands),
  }, new LeaseClock({ term: 1, readingMs: 0 }, 0, 1_000));

  /** Ticks at `nowMs`. Returns the number of expiries proposed, or null if nothing was proposed. */
  tick(nowMs: number): number | null {
    // A leader reads its clock at each heartbeat.
    for (; this.nowMs < nowMs; this.nowMs = Math.min(nowMs, this.nowMs + 100)) {
      this.keeper.clockMs();
    }
    this.proposed = [];
    this.keeper.follow();
    this.keeper.tick();
    assertEquals(this.proposed.flat().every(({ kind }) => kind === CommandKind.LeaseExpire), true);
    return this.proposed.length === 0 ? null : this.proposed.flat().length;
  }
}

Deno.test("LeaseKeeper expires due leases in limited batches per tick, only while it leads", () => {
  const fixture = new Fixture();
  for (let id = 1n; id <= 2_500n; id++) fixture.machine.leases.grant(id, 10);
  assertEquals([9_999, 10_000].map((ms) => fixture.tick(ms)), [null, null]);
  assertEquals([10_001, 10_026, 10_051].map((ms) => fixture.tick(ms)), [2_000, 500, null]);
  // Expiries that were not applied are proposed again.
  fixture.isLeader = false;
  assertEquals(fixture.tick(20_000), null);
  fixture.isLeader = true;
  assertEquals(fixture.tick(20_025), 2_000);
});

Deno.test("LeaseKeeper expires fewer leases while a batch is uncommitted, or if they have many keys", () => {
  const fixture = new Fixture();
  const { leases } = fixture.machine;
  for (let id = 1n; id <= 300n; id++) {
    leases.grant(id, 10);
    for (let i = 0; i < 50; i++) leases.attach(id, new TextEncoder().encode(`${id}/${i}`));
  }
  fixture.raft.lastIndex = 5;
  assertEquals([10_001, 10_026].map((ms) => fixture.tick(ms)), [40, 2]);
  fixture.raft.commit = 5;
  assertEquals(fixture.tick(10_051), 40);
});

Deno.test("LeaseKeeper appends a stamp every idle minute while leases exist", () => {
  const fixture = new Fixture();
  assertEquals(fixture.tick(70_000), null);
  fixture.machine.leases.grant(1n, 9_000);
  assertEquals([70_025, 70_050, 130_024, 130_025].map((ms) => fixture.tick(ms)), [
    0,
    null,
    null,
    0,
  ]);
  fixture.machine.leases.advance(150_000);
  assertEquals([209_999, 210_000].map((ms) => fixture.tick(ms)), [null, 0]);
});

Deno.test("LeaseKeeper on a follower accepts readings only from the current leader, once their logs match", () => {
  const { keeper, raft } = new Fixture();
  Object.assign(raft, { isLeader: false, leader: 2n });
  const append = (prevIndex: number, prevTerm: number): Message => (
    { type: "append", from: 2n, to: 1n, term: 1, prevIndex, prevTerm, entries: [], commit: 0 }
  );
  const recorded = (from: bigint, term: number, readingMs: number) => {
    keeper.onReading(from, { type: "leaseClock", term, readingMs });
    return keeper.clockMs();
  };
  keeper.onMessage(append(3, 1));
  keeper.onMessage(append(4, 0));
  assertEquals(recorded(2n, 1, 5_000), 0);
  keeper.onMessage(append(4, 1));
  assertEquals(keeper.clockMs(), 5_000);
  assertEquals(
    [recorded(3n, 1, 8_000), recorded(2n, 0, 8_000), recorded(2n, 1, 9_000)],
    [5_000, 5_000, 9_000],
  );
  // A late message from an earlier leader changes nothing.
  keeper.onMessage({ ...append(4, 1), term: 0 });
  assertEquals(recorded(2n, 1, 9_500), 9_500);
});

Deno.test("LeaseKeeper.timeOf() returns the remaining time in whole seconds", () => {
  const fixture = new Fixture();
  fixture.machine.leases.grant(1n, 10);
  const left = [0, 1, 9_000, 9_001, 90_000].map((nowMs) => {
    fixture.tick(nowMs);
    return fixture.keeper.timeOf(1n).remainingSeconds;
  });
  assertEquals(left, [10, 9, 1, 0, 0]);
  assertEquals(fixture.keeper.timeOf(1n).grantedSeconds, 10);
  assertEquals(fixture.keeper.timeOf(2n), { remainingSeconds: -1, grantedSeconds: 0 });
});

fullSizeTest("a cluster expires 50,000 leases within a second of their deadline", async () => {
  await using cluster = await VirtualCluster.start(3);
  await cluster.run(500);
  const tables = cluster.nodes.map(({ member }) => member.machine.leases);
  const endsMs = cluster.leader!.member.leaseClockMs + 1_000;
  for (const table of tables) {
    for (let id = 1n; id <= 50_000n; id++) table.grant(id, 1, endsMs);
  }
  await cluster.until(() => tables.every(({ size }) => size === 0));
  const lateMs = cluster.leader!.member.leaseClockMs - endsMs;
  assert(lateMs > 0 && lateMs < 1_000, `${lateMs} ms`);
});
