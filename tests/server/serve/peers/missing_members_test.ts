import { assertEquals } from "@std/assert";
import type { MemberRecord } from "../../../../src/core/state_machine/member.ts";
import { createLogger } from "../../../../src/server/serve/monitoring/log.ts";
import { MissingMembers, watchLeader } from "../../../../src/server/serve/peers/missing_members.ts";
import { CloseCode } from "../../../../src/net/peer/close_code.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const MEMBERS: MemberRecord[] = [2n, 3n].map((id) => ({
  id,
  name: `n${id}`,
  peerUrls: [`http://h${id}:1`],
  clientUrls: [],
  isLearner: false,
  instanceId: new Uint8Array(16),
}));

Deno.test("MissingMembers reports which members are disconnected, since when and why", () => {
  const clock = new ManualClock();
  const missing = new MissingMembers(clock);
  const start = new Date(clock.wallMs()).toISOString();
  const other = { id: "3", name: "n3", "peer-urls": ["http://h3:1"], since: start };
  clock.advance(1_000);
  missing.note({ type: "dialFailed", peer: 3n, url: "http://h3:1", reason: "refused" });
  missing.note({ type: "connected", peer: 2n, dialled: true });
  missing.note({ type: "connected", peer: 2n, dialled: false });
  missing.note({ type: "disconnected", peer: 2n, dialled: true, code: 1006, reason: "" });
  assertEquals(missing.among(MEMBERS), [{ ...other, error: "refused" }]);

  clock.advance(1_000);
  const since = new Date(clock.wallMs()).toISOString();
  missing.note({ type: "disconnected", peer: 2n, dialled: false, code: 1006, reason: "silent" });
  clock.advance(1_000);
  assertEquals(missing.among(MEMBERS.slice(0, 1)), [
    { id: "2", name: "n2", "peer-urls": ["http://h2:1"], since, error: "silent" },
  ]);
});

Deno.test("MissingMembers counts one silence per outage, for a minute", () => {
  const clock = new ManualClock();
  const missing = new MissingMembers(clock);
  const counts = [CloseCode.Silent, CloseCode.Closing, CloseCode.Silent, CloseCode.Silent]
    .map((code) => {
      for (const type of ["connected", "disconnected"]) {
        for (const dialled of [true, false]) missing.note({ type, peer: 2n, dialled, code });
      }
      clock.advance(5_000);
      return missing.silenceCountOf(2n);
    });
  clock.advance(52_000);
  assertEquals([...counts, missing.silenceCountOf(2n)], [1, 1, 2, 3, 1]);
});

Deno.test("watchLeader() logs the missing members while there is no leader, but not for brief elections", () => {
  const clock = new ManualClock();
  const lines: string[] = [];
  const status = { leader: 0n, role: "follower" as const, term: 1 };
  const missing = new MissingMembers(clock).among(MEMBERS);
  const logger = createLogger("info", (line) => lines.push(line));
  const watch = watchLeader(clock, { status: () => status }, { missing: () => missing }, logger);
  clock.advance(7_000);
  assertEquals(lines.map((line) => JSON.parse(line)["missing-members"]), [missing]);
  for (const leader of [1n, 0n, 1n]) {
    status.leader = leader;
    clock.advance(7_000);
  }
  assertEquals(lines.length, 1);
  status.leader = 0n;
  clock.advance(14_000);
  assertEquals(lines.length, 2);
  watch.stop();
});
