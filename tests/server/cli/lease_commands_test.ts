import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { MemberError } from "../../../src/backend/errors.ts";
import { connect } from "../../../src/client/mod.ts";
import { formatTable } from "../../../src/server/cli/io/output.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { LEASE } from "../../../src/proto/lease.ts";
import { LocalMember } from "../../support/local_member.ts";
import { ServedMember } from "../../support/served_member.ts";
import { turn, until } from "../../support/until.ts";
import { CliRunner } from "./fake_terminal.ts";

Deno.test("kvorum accepts the negative lease IDs that it lists", async () => {
  await using served = new ServedMember(new LocalMember());
  await using client = connect(served.url);
  await client.call(LEASE.LeaseGrant, () => ({ id: -26n, ttl: 100 }), () => {});
  const cli = new CliRunner(served.url);
  assertEquals(await cli.succeeds("lease list --json"), `{"leases":["-1a"]}\n`);
  await cli.succeeds("put k 1 --lease -1a");
  assertStringIncludes(await cli.succeeds("lease timetolive --keys -- -1a"), "keys([k])");
  await cli.succeeds("lease revoke -- -1a");
  assertEquals(await client.get("k"), null);
});

Deno.test("a table can have a row for each of 200,000 leases", () => {
  const rows = Array.from({ length: 200_000 }, (_, i) => [String(i), "x"]);
  assertEquals(formatTable(["A", "B"], rows, false).split("\n", 2), ["A       B", "0       x"]);
});

Deno.test("kvorum lease list reads many leases in batches, each with its own timeout", async () => {
  const member = new LocalMember();
  await using served = new ServedMember(member);
  await using client = connect(served.url);
  await Promise.all(Array.from({ length: 600 }, () => client.leases.grant(100)));
  const leaseTime = member.leaseTime.bind(member);
  let [pending, pendingMax] = [0, 0];
  member.leaseTime = async (id) => {
    pendingMax = Math.max(pendingMax, ++pending);
    for (let i = 0; i < 10; i++) await turn();
    pending--;
    return await leaseTime(id);
  };
  const text = await new CliRunner(served.url).succeeds("lease list --command-timeout 60s");
  assertEquals(new Set(text.match(/^[0-9a-f]+(?= +100s)/gm)).size, 600);
  assert(pendingMax <= 256, `${pendingMax} requests at once`);
});

Deno.test("kvorum lease keep-alive outlasts an outage longer than --command-timeout", async () => {
  const member = new LocalMember();
  await using served = new ServedMember(member);
  const cli = new CliRunner(served.url);
  const id = (await cli.succeeds("lease grant 600")).split(" ")[1];

  // The outage begins with the command's pause of 200 s, which is skipped.
  const { after, nowMs } = PLATFORM_CLOCK;
  using restore = new DisposableStack();
  restore.defer(() => void Object.assign(PLATFORM_CLOCK, { after, nowMs }));
  let skippedMs = 0;
  PLATFORM_CLOCK.nowMs = () => nowMs() + skippedMs;
  PLATFORM_CLOCK.after = (delayMs, fn) => {
    if (delayMs !== 200_000 || member.refused > 0) return after(delayMs, fn);
    member.state.refusal = new MemberError("no leader", "no leader");
    return after(0, fn);
  };
  const { terminal, code } = cli.begin(`lease keep-alive ${id} --command-timeout 30s`);
  await until(() => member.refused > 0);
  skippedMs = 60_000;
  const { refused } = member;
  await until(() => member.refused > refused + 1 || terminal.stderr !== "");
  member.state.refusal = null;
  await until(() => terminal.text.split("\n").length > 2 || terminal.stderr !== "");
  terminal.interrupt();
  assertEquals([await code, terminal.stderr], [0, ""]);
});
