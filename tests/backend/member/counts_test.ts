import { assert, assertEquals, assertRejects } from "@std/assert";
import { REQUEST_BYTES_LIMIT, UNCOMMITTED_BYTES_MAX } from "../../../src/base/limits.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { VirtualCluster, type VirtualNode } from "./virtual_cluster.ts";

const PUT = encodeToBytes(PutRequest, create(PutRequest, { key: Uint8Array.of(1) }));

Deno.test("Member.counts() reports pending and failed requests", async () => {
  await using cluster = await VirtualCluster.start(3);
  const leader = cluster.leader as VirtualNode;
  await cluster.wait(leader.member.propose(CommandKind.Put, PUT));
  const none = {
    proposalsPending: 0,
    proposalsFailed: 0,
    readIndexesSlow: 0,
    readIndexesFailed: 0,
    heartbeatsLate: 0,
    appliesSlow: 0,
    forwardsResent: 0,
    requestsHeld: 0,
    bytesHeld: 0,
  };
  assertEquals(leader.member.counts(), none);
  const others = cluster.nodes.filter((node) => node !== leader);
  for (const { member } of others) await cluster.wait(member.close());
  const write = leader.member.propose(CommandKind.Put, PUT);
  const read = leader.member.linearize();
  const waiting = leader.member.counts();
  assertEquals([waiting.proposalsPending, waiting.requestsHeld], [1, 2]);
  assert(waiting.bytesHeld > PUT.length);
  const refusals = [write, read].map((each) => assertRejects(() => each, MemberError));
  await cluster.wait(Promise.all(refusals));
  const { readIndexesSlow, ...rest } = leader.member.counts();
  assert(readIndexesSlow > 0);
  assertEquals(rest, {
    proposalsPending: 0,
    proposalsFailed: 1,
    readIndexesFailed: 1,
    heartbeatsLate: 0,
    appliesSlow: 0,
    forwardsResent: 0,
    requestsHeld: 0,
    bytesHeld: 0,
  });
});

Deno.test("Member does not queue a request whose signal is already aborted", async () => {
  await using cluster = await VirtualCluster.start(1);
  const [{ member }] = cluster.nodes;
  const { revision } = member.machine.store;
  const signal = AbortSignal.abort(new Error("given up"));
  await assertRejects(() => member.propose(CommandKind.Put, PUT, { signal }), Error, "given up");
  await assertRejects(() => member.linearize({ signal }), Error, "given up");
  assertEquals(member.counts().requestsHeld, 0);
  await cluster.run(1_000);
  assertEquals(member.machine.store.revision, revision);
});

Deno.test("Member.counts() includes proposals rejected because the queue is full", async () => {
  await using cluster = await VirtualCluster.start(1);
  const [{ member }] = cluster.nodes;
  const large = new Uint8Array(REQUEST_BYTES_LIMIT);
  const count = Math.ceil(UNCOMMITTED_BYTES_MAX / REQUEST_BYTES_LIMIT);
  // All in one turn, so that none commits in between.
  const waiting = Array.from({ length: count }, () => member.propose(CommandKind.Put, large));
  const refused = member.propose(CommandKind.Put, PUT);
  const given = Promise.allSettled(waiting);
  await assertRejects(() => refused, MemberError, "pending writes");
  assertEquals(member.counts().proposalsFailed, 1);
  await member.close();
  await given;
});
