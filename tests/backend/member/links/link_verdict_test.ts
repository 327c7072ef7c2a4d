import { assertEquals } from "@std/assert";
import { judgeLinks, type Witness } from "../../../../src/backend/member/links/link_verdict.ts";
import type { Configuration } from "../../../../src/core/raft/configuration.ts";

const late = (leaderBytesPerMs: number, peerBytesPerMs: number): Witness => (
  { state: "late", leaderBytesPerMs, peerBytesPerMs }
);
const FAST = late(100, 9_000);

/** The verdict of member 2 on leader 1. The witnesses are members 3 and up. */
function judge(leaderBytesPerMs: number, others: Witness[], changes = {}) {
  const witnesses = new Map(others.map((witness, i) => [BigInt(i + 3), witness]));
  const voters = [1n, 2n, ...witnesses.keys()];
  const configuration = { voters, outgoing: [], ...changes } as unknown as Configuration;
  return judgeLinks({ configuration, self: 2n, leaderBytesPerMs, witnesses });
}

Deno.test("judgeLinks() needs over four times the speed of both links to the leader", () => {
  assertEquals(judge(100, [late(100, 401)]), "slow leader");
  assertEquals(judge(100, [late(100, 400)]), "all slow");
  assertEquals(judge(100, [late(200, 401)]), "all slow");
  assertEquals(judge(200, [late(100, 401)]), "all slow");
});

Deno.test("judgeLinks() keeps a leader that moves 20 Mbit/s", () => {
  assertEquals(judge(2_500, [late(2_500, Infinity)]), "all slow");
});

Deno.test("judgeLinks() lets no single follower depose a leader", () => {
  assertEquals(judge(1, []), "unconfirmed");
  assertEquals(judge(1, [{ state: "prompt" }]), "unconfirmed");
  assertEquals(judge(1, [{ state: "no evidence" }]), "unconfirmed");
  assertEquals(judge(1, [FAST, { state: "prompt" }, { state: "no evidence" }]), "unconfirmed");
});

Deno.test("judgeLinks() waits for a witness only while that can change the outcome", () => {
  assertEquals(judge(1, [FAST, { state: "pending" }, { state: "prompt" }]), "pending");
  assertEquals(judge(1, [FAST, { state: "pending" }, FAST]), "slow leader");
});

Deno.test("judgeLinks() needs both majorities of a joint configuration", () => {
  const joint = { voters: [1n, 2n, 3n], outgoing: [1n, 2n, 4n] };
  assertEquals(judge(1, [FAST, { state: "prompt" }], joint), "unconfirmed");
  assertEquals(judge(1, [FAST, FAST], joint), "slow leader");
});
