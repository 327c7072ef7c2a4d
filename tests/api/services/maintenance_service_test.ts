import { assert, assertEquals, assertRejects } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { createFetchHandler } from "../../support/fetch_handler.ts";
import { createServices } from "../../../src/api/services/services.ts";
import { concatBytes } from "../../../src/base/bytes.ts";
import { LEVEL_BEFORE } from "../../../src/base/level.ts";
import { RpcError } from "../../../src/base/rpc_error.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { decodeSnapshotFile } from "../../../src/core/state_machine/snapshot_file.ts";
import { create } from "../../../src/proto/codec.ts";
import { CommandKind, encodeNumberBody } from "../../../src/proto/command.ts";
import { DeleteRangeRequest, PutRequest, TxnRequest } from "../../../src/proto/kv.ts";
import { AlarmAction, AlarmType, DowngradeAction } from "../../../src/proto/maintenance.ts";
import { LocalMember } from "../../support/local_member.ts";

const NO_SPACE = "etcdserver: mvcc: database space exceeded";
const GET_ALARMS = { action: AlarmAction.GET, memberId: 0n, alarm: AlarmType.NONE };

function setUp(quotaBytes = Infinity) {
  const member = new LocalMember();
  member.state.quotaBytes = quotaBytes;
  return { member, ...createServices(member) };
}

const key = (text: string) => new TextEncoder().encode(text);
const put = (name: string, byteLength: number) =>
  create(PutRequest, { key: key(name), value: new Uint8Array(byteLength) });

async function call(member: LocalMember, path: string, body: unknown = {}): Promise<string> {
  const handler = createFetchHandler({ backend: member });
  const request = new Request(`http://x${path}`, { method: "POST", body: JSON.stringify(body) });
  return await (await handler(request)).text();
}

Deno.test("Writes over the quota fail until the alarm is disarmed, while deletes succeed", async () => {
  const { member, kv, lease, maintenance } = setUp(20_000);
  for (let i = 0; i < 2; i++) await kv.put(put("k", 8_000), ANONYMOUS_CONTEXT);
  const refused = () =>
    assertRejects(() => kv.put(put("k", 8_000), ANONYMOUS_CONTEXT), RpcError, NO_SPACE);
  await refused();
  const alarm = { memberId: member.status().memberId, alarm: AlarmType.NOSPACE };
  assertEquals((await maintenance.alarm(GET_ALARMS, ANONYMOUS_CONTEXT)).alarms, [alarm]);
  const status = await maintenance.status({}, ANONYMOUS_CONTEXT);
  assertEquals(status.errors, [`memberID:${alarm.memberId} alarm:NOSPACE`]);
  assertEquals(status.dbSizeQuota, 20_000);
  // The alarm also blocks writes that would fit.
  const small = create(TxnRequest, { success: [{ requestPut: put("s", 1) }] });
  await assertRejects(() => kv.txn(small, ANONYMOUS_CONTEXT), RpcError, NO_SPACE);
  await assertRejects(
    () => lease.leaseGrant({ id: 1n, ttl: 60 }, ANONYMOUS_CONTEXT),
    RpcError,
    NO_SPACE,
  );
  await kv.deleteRange(create(DeleteRangeRequest, { key: key("k") }), ANONYMOUS_CONTEXT);
  const { revision } = member.machine.store;
  await kv.compact({ revision, physical: true }, ANONYMOUS_CONTEXT);
  assert(member.machine.store.bytesInUse < 200);
  await assertRejects(() => kv.put(put("k", 1), ANONYMOUS_CONTEXT), RpcError, NO_SPACE);
  const disarm = { action: AlarmAction.DEACTIVATE, ...alarm };
  assertEquals((await maintenance.alarm(disarm, ANONYMOUS_CONTEXT)).alarms, [alarm]);
  assertEquals((await maintenance.alarm(disarm, ANONYMOUS_CONTEXT)).alarms, []);
  await kv.put(put("k", 8_000), ANONYMOUS_CONTEXT);
});

Deno.test("Writes over the quota raise the alarm once, except one that alone exceeds half the quota", async () => {
  const { member, kv } = setUp(1_000);
  const success = [{ requestPut: put("a", 100) }];
  const failure = [{
    requestTxn: create(TxnRequest, { success: [{ requestPut: put("b", 700) }] }),
  }];
  await kv.txn(create(TxnRequest, { success, failure: [] }), ANONYMOUS_CONTEXT);
  // A transaction costs its larger branch.
  const tooLarge = create(TxnRequest, { success, failure });
  const before = member.proposed;
  const refused = () =>
    assertRejects(() => kv.txn(tooLarge, ANONYMOUS_CONTEXT), RpcError, NO_SPACE);
  await refused();
  assertEquals(member.proposed, before);
  await kv.put(put("c", 200), ANONYMOUS_CONTEXT);
  await kv.put(put("d", 200), ANONYMOUS_CONTEXT);
  for (let i = 0; i < 3; i++) {
    await assertRejects(() => kv.put(put("e", 200), ANONYMOUS_CONTEXT), RpcError, NO_SPACE);
  }
  assertEquals(member.proposed, before + 3);
});

Deno.test("Maintenance responds over JSON in etcd's format", async () => {
  const { member, kv } = setUp();
  await kv.put(put("k", 10), ANONYMOUS_CONTEXT);
  const { header } = JSON.parse(await call(member, "/v3/maintenance/defragment"));
  assertEquals([header.leader_id, header.revision], [`${member.leader}`, undefined]);
  const hashKv = JSON.parse(await call(member, "/v3/maintenance/hashkv"));
  assertEquals([hashKv.compact_revision, hashKv.hash_revision], ["-1", "2"]);
  assertEquals(typeof hashKv.hash, "number");
  const hash = JSON.parse(await call(member, "/v3/maintenance/hash"));
  assertEquals(hash.hash, member.machine.hash());
  const future = JSON.parse(await call(member, "/v3/maintenance/hashkv", { revision: "9" }));
  assertEquals(future.message, "etcdserver: mvcc: required revision is a future revision");
  const self = `${member.status().memberId}`;
  const transfer = "/v3/maintenance/transfer-leadership";
  assertEquals(JSON.parse(await call(member, transfer, { targetID: self })), { header });
  const bad = JSON.parse(await call(member, transfer, { targetID: "7" }));
  assertEquals(bad.message, "etcdserver: bad leader transferee");
  const raised = await call(member, "/v3/maintenance/alarm", {
    action: "ACTIVATE",
    memberID: "5",
    alarm: "CORRUPT",
  });
  assertEquals(JSON.parse(raised).alarms, [{ memberID: "5", alarm: "CORRUPT" }]);
  await assertRejects(
    () => kv.put(put("k", 10), ANONYMOUS_CONTEXT),
    RpcError,
    "etcdserver: corrupt cluster",
  );
});

Deno.test("MaintenanceService.downgrade() reports whether a rollback is possible", async () => {
  const { member, maintenance } = setUp();
  const send = (action: number, version: string) =>
    maintenance.downgrade({ action, version }, ANONYMOUS_CONTEXT);
  assertEquals((await send(DowngradeAction.VALIDATE, "3.5")).version, "3.6");
  assertEquals((await send(DowngradeAction.VALIDATE, "3.5.0")).version, "3.6");
  assertEquals((await send(DowngradeAction.CANCEL, "")).version, "3.6");
  const cases: [number, string, string][] = [
    [DowngradeAction.VALIDATE, "3.4", "etcdserver: invalid downgrade target version"],
    [DowngradeAction.VALIDATE, "next", "etcdserver: wrong downgrade target version format"],
    [DowngradeAction.ENABLE, "3.4", "etcdserver: invalid downgrade target version"],
  ];
  for (const [action, version, message] of cases) {
    await assertRejects(() => send(action, version), RpcError, message);
  }
  assertEquals((await send(DowngradeAction.ENABLE, "3.5")).version, "3.6");
  // A level that the previous release supports still allows a downgrade.
  await member.propose(CommandKind.Level, encodeNumberBody(3));
  assertEquals((await send(DowngradeAction.VALIDATE, "3.5")).version, "3.6");
  Object.defineProperty(member.machine, "level", { value: LEVEL_BEFORE + 1 });
  for (const action of [DowngradeAction.VALIDATE, DowngradeAction.ENABLE]) {
    await assertRejects(() => send(action, "3.5"), RpcError, "kvorum: cannot downgrade");
  }
  assertEquals((await send(DowngradeAction.CANCEL, "")).version, "3.6");
});

Deno.test("MaintenanceService.snapshot() streams the state at its first message, then a digest", async () => {
  const { member, kv, maintenance } = setUp();
  for (let i = 0; i < 50; i++) await kv.put(put(`k${i}`, 20_000), ANONYMOUS_CONTEXT);
  const expected = member.machine.hash();
  const messages = maintenance.snapshot({}, ANONYMOUS_CONTEXT);
  const blobs: Uint8Array[] = [];
  const remaining: number[] = [];
  for await (const { header, blob, remainingBytes } of messages) {
    assertEquals(header.leaderId, member.leader);
    blobs.push(blob);
    remaining.push(remainingBytes);
    await kv.put(put("later", 10), ANONYMOUS_CONTEXT);
  }
  const digest = blobs.pop() as Uint8Array;
  const content = concatBytes(blobs);
  assert(remaining.length > 4);
  assertEquals(remaining[0], content.length - blobs[0].length);
  assertEquals(remaining.slice(-2), [0, 0]);
  const sum = await crypto.subtle.digest("SHA-256", new Uint8Array(content));
  assertEquals(digest, new Uint8Array(sum));
  const file = decodeSnapshotFile(concatBytes([content, digest]));
  const copy = new Machine();
  copy.restore(file.header, file.segments);
  assertEquals(copy.hash(), expected);
  const lines = (await call(member, "/v3/maintenance/snapshot")).trim().split("\n");
  assert(lines.every((line) => line.includes('"blob":')));
});

Deno.test("MaintenanceService.snapshot() lets other events run, however fast it is read", async () => {
  const { member, kv, maintenance } = setUp();
  for (let i = 0; i < 50; i++) await kv.put(put(`k${i}`, 20_000), ANONYMOUS_CONTEXT);
  let hasRun = false;
  member.clock.after(0, () => hasRun = true);
  await Array.fromAsync(maintenance.snapshot({}, ANONYMOUS_CONTEXT));
  assert(hasRun);
});
