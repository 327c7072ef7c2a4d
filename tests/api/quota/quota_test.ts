import { assert, assertEquals, assertRejects } from "@std/assert";
import { waitForCompaction } from "../../../src/api/quota/quota.ts";
import { compactCommand } from "../../../src/core/state_machine/own_commands.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { putBody } from "../../backend/member/hostile_fixture.ts";
import { VirtualCluster } from "../../backend/member/virtual_cluster.ts";

Deno.test("waitForCompaction() rejects when the member closes", async () => {
  const machine = { segmentBytes: 2_048, compactionStepBytes: 2_048 };
  const cluster = await VirtualCluster.start(1, { machine });
  const [node] = cluster.nodes;
  const { member } = node;
  for (let i = 0; i < 200; i++) await cluster.propose(node, CommandKind.Put, putBody("a"));
  const { kind, body } = compactCommand(member.machine.store.revision);
  await cluster.propose(node, kind, body);
  assert(member.machine.store.compacting);
  const refused = assertRejects(() => waitForCompaction(member), MemberError, "closing");
  await cluster.wait(member.close());
  await refused;
  assertEquals(cluster.clock.timers, 0);
});
