import { assert, assertEquals, assertLess } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { toRpcError } from "../../../src/api/errors.ts";
import { createServices } from "../../../src/api/services/services.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { compactCommand } from "../../../src/core/state_machine/own_commands.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { AlarmType } from "../../../src/proto/maintenance.ts";
import { VirtualCluster } from "../../backend/member/virtual_cluster.ts";

const SEGMENT_BYTES = 2_048;
/** A store of this many segments takes 3 s to compact at one step per tick. */
const SEGMENT_COUNT = 120;

function putOf(key, byteLength) {
  return create(PutRequest, { key: encodeUtf8(key), value: new Uint8Array(byteLength) });
}

/** A member whose history has outrun the background compaction, and fills its quota. */
async function startFull(keyOf) {
  const machine = { segmentBytes: SEGMENT_BYTES, compactionStepBytes: 1 + SEGMENT_BYTES / 2 };
  const maintenance = { compactsNearQuota: true, quotaBytes: SEGMENT_COUNT * SEGMENT_BYTES };
  const cluster = await VirtualCluster.start(1, { machine, maintenance });
  const [{ member }] = cluster.nodes;
  await cluster.wait(member.ready);
  // Proposals bypass the quota, and these are applied together.
  await cluster.wait(Promise.all(Array.from(
    { length: SEGMENT_COUNT + 1 },
    (_, i) => member.propose(CommandKind.Put, encodeToBytes(PutRequest, putOf(keyOf(i), 1_980))),
  )));
  assert(!member.hasSpaceFor(1), "the store is not full");
  const { kv } = createServices(member);
  const put = async (key, byteLength) => {
    const startMs = cluster.clock.nowMs();
    const error = await kv.put(putOf(key, byteLength), ANONYMOUS_CONTEXT)
      .then(() => null, (error) => toRpcError(error).message);
    const { isCompacting } = member.machine;
    return { error, isCompacting, waitedMs: cluster.clock.nowMs() - startMs };
  };
  const alarmCount = () => member.machine.alarms.get(AlarmType.NOSPACE).length;
  return {
    cluster,
    member,
    put,
    alarmCount,
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

Deno.test("a write at the quota continues as soon as it fits, while the compaction still runs", async () => {
  await using full = await startFull(() => "hot");
  const { error, isCompacting, waitedMs } = await full.cluster.wait(full.put("small", 1));
  assertEquals({ error, isCompacting }, { error: null, isCompacting: true });
  assertLess(waitedMs, 150);
});

Deno.test("a write at the quota does not wait for a compaction to pass live keys", async () => {
  await using full = await startFull((i) => i < 100 ? `live/${i}` : "hot");
  const { error, waitedMs } = await full.cluster.wait(full.put("small", 1));
  assertEquals({ error, alarmCount: full.alarmCount() }, { error: null, alarmCount: 0 });
  assertLess(waitedMs, 150);
});

Deno.test("a store that live keys fill refuses a write without a long wait", async () => {
  await using full = await startFull((i) => `live/${i}`);
  const { error, waitedMs } = await full.cluster.wait(full.put("small", 1));
  assertEquals(error, "etcdserver: mvcc: database space exceeded");
  assertEquals(full.alarmCount(), 1);
  assertLess(waitedMs, 150);
});

Deno.test("a write raises no alarm if a little history at the end of the log makes room", async () => {
  await using full = await startFull((i) => i < SEGMENT_COUNT - 3 ? `live/${i}` : "hot");
  const { error } = await full.cluster.wait(full.put("small", 1));
  assertEquals({ error, alarmCount: full.alarmCount() }, { error: null, alarmCount: 0 });
});

Deno.test("a large write raises no alarm when smaller ones take the freed space first", async () => {
  await using full = await startFull(() => "hot");
  const large = full.put("large", 100_000);
  const writers = Array.from({ length: 4 }, async () => {
    for (let i = 0; i < 25; i++) assertEquals((await full.put("hot", 1_980)).error, null);
  });
  const [{ error }] = await full.cluster.wait(Promise.all([large, ...writers]));
  assertEquals({ error, alarmCount: full.alarmCount() }, { error: null, alarmCount: 0 });
});

Deno.test("a write raises no alarm while a client's compaction of all history makes room", async () => {
  await using full = await startFull((i) => i < 100 ? `live/${i}` : "hot");
  const { kind, body } = compactCommand(full.member.machine.store.revision);
  await full.cluster.wait(full.member.propose(kind, body));
  assert(!full.member.hasSpaceFor(1), "the store is not full");
  const { error } = await full.cluster.wait(full.put("small", 1));
  assertEquals({ error, alarmCount: full.alarmCount() }, { error: null, alarmCount: 0 });
});
