import { assertEquals } from "@std/assert";
import { LeaderSearch } from "../../src/client/transport/leader_search.ts";
import type { ClientTransport } from "../../src/client/transport/transport.ts";
import type { ServerHello } from "../../src/proto/multiplex/hello.ts";
import { ManualClock } from "../support/manual_clock.ts";

Deno.test("LeaderSearch searches once for each change of leader, also for one that returns", async () => {
  const clock = new ManualClock();
  let leader = 3n;
  const call = (_: unknown, _request: unknown, toResult: (response: object) => unknown) =>
    Promise.resolve(toResult({ leader }));
  const search = new LeaderSearch({ count: 3 }, clock, { call } as unknown as ClientTransport);
  /** Whether a client connected to this member starts a search. */
  const searches = async (memberId: bigint): Promise<boolean> => {
    let isMoved = false;
    clock.advance(1_000);
    search.check({ memberId } as ServerHello, () => isMoved = true);
    await Promise.resolve().then(() => {}).then(() => {});
    return isMoved;
  };
  assertEquals([await searches(1n), await searches(2n)], [true, false]);
  // The leader has crashed, and the client has failed over to its successor.
  leader = 2n;
  assertEquals(await searches(2n), false);
  leader = 3n;
  assertEquals([await searches(2n), await searches(2n)], [true, false]);
});

Deno.test("LeaderSearch checks the leader periodically, and never with a single endpoint", async () => {
  const clock = new ManualClock();
  let [checks, moved, leader] = [0, 0, 0n];
  const call = (_: unknown, _request: unknown, toResult: (response: object) => unknown) => {
    checks++;
    return Promise.resolve(toResult({ leader }));
  };
  const transport = { call } as unknown as ClientTransport;
  const follower = { memberId: 1n, isLeader: false } as ServerHello;
  const alone = new LeaderSearch({ count: 1 }, clock, transport);
  const search = new LeaderSearch({ count: 3 }, clock, transport);
  const pass = async (seconds: number) => {
    for (const endMs = clock.nowMs() + seconds * 1_000; clock.nowMs() < endMs;) {
      clock.advance(50);
      for (const each of [alone, search]) each.check(follower, () => moved++);
      await Promise.resolve().then(() => {}).then(() => {});
    }
  };
  await pass(70);
  assertEquals([checks, moved], [70, 0], "there is no leader");
  leader = 9n;
  await pass(59);
  assertEquals(moved, 1, "it is not among the servers");
  await pass(2);
  assertEquals(moved, 2);
  // Followers are skipped until a round is complete; then any server is accepted.
  const passed = Array.from({ length: 5 }, () => search.shouldSkip(follower));
  assertEquals(passed, [true, false, true, true, false]);
  assertEquals(search.shouldSkip({ ...follower, isLeader: true }), false);
});
