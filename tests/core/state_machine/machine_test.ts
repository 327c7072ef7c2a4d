import { assert, assertEquals, assertThrows } from "@std/assert";
import { ByteReader, MalformedBytesError } from "../../../src/base/byte_reader.ts";
import { DATABASES_LEVEL } from "../../../src/base/level.ts";
import { TXN_READ_KEYS_MAX } from "../../../src/base/limits.ts";
import { IDENTITY_RESPONSE_BYTES_MAX } from "../../../src/core/state_machine/identity_table.ts";
import { IDENTITY_WINDOW } from "../../../src/core/state_machine/client_results.ts";
import { Machine } from "../../../src/core/state_machine/machine.ts";
import { encodeMemberAttributes } from "../../../src/core/state_machine/member.ts";
import { NO_STORAGE_ID } from "../../../src/core/state_machine/membership_change.ts";
import { create } from "../../../src/proto/codec.ts";
import {
  type Command,
  CommandKind,
  decodeBatchHead,
  decodeStamp,
  encodeNumberBody,
} from "../../../src/proto/command.ts";
import * as kv from "../../../src/proto/kv.ts";
import { AlarmAction, AlarmType } from "../../../src/proto/maintenance.ts";
import * as make from "./batches.ts";

const { applyAll, applyOne, batch, bytes, contents, putText } = make;
const header = (revision: number) => ({
  clusterId: 0n,
  memberId: 0n,
  revision,
  raftTerm: 0,
  leaderId: 0n,
});

function kvOf(key: string, value: string, revisions: [number, number, number], lease = 0n) {
  const [createRevision, modRevision, version] = revisions;
  return { key: bytes(key), createRevision, modRevision, version, value: bytes(value), lease };
}

Deno.test("Machine.apply() gives each command of a batch a revision of its own", () => {
  const machine = new Machine();
  const { results } = applyAll(
    machine,
    putText("a", "1"),
    putText("a", "2", { prevKv: true }),
    make.deleteRange({ key: bytes("a"), rangeEnd: bytes("z"), prevKv: true }),
    make.deleteRange({ key: bytes("a") }),
  );
  assertEquals(results, [
    { reason: null, response: {}, revision: 2 },
    { reason: null, response: { prevKv: kvOf("a", "1", [2, 2, 1]) }, revision: 3 },
    {
      reason: null,
      response: { deleted: 1, prevKvs: [kvOf("a", "2", [2, 3, 2])] },
      revision: 4,
    },
    { reason: null, response: { deleted: 0, prevKvs: [] }, revision: 4 },
  ]);
});

Deno.test("Machine.apply() responds to a transaction as etcd does, including headers", () => {
  const machine = new Machine();
  const range = create(kv.RangeRequest, { key: bytes("k") });
  const nested = create(kv.TxnRequest, { success: [{ requestRange: range }] });
  const result = applyOne(
    machine,
    make.txn({
      compare: [create(kv.Compare, { key: bytes("k"), target: kv.CompareTarget.CREATE })],
      success: [
        { requestPut: create(kv.PutRequest, { key: bytes("k"), value: bytes("v") }) },
        { requestTxn: nested },
        { requestDeleteRange: create(kv.DeleteRangeRequest, { key: bytes("x") }) },
      ],
    }),
  );
  const kvs = [kvOf("k", "v", [2, 2, 1])];
  assertEquals(result.response, {
    succeeded: true,
    responses: [
      { responsePut: { header: header(2) } },
      {
        responseTxn: {
          header: header(0),
          succeeded: true,
          responses: [{ responseRange: { header: header(2), kvs, more: false, count: 1 } }],
        },
      },
      { responseDeleteRange: { header: header(2), deleted: 0, prevKvs: [] } },
    ],
  });
  assertEquals([result.reason, result.revision], [null, 2]);
});

Deno.test("Machine.apply() grants the longest lease that etcd grants", () => {
  const machine = new Machine();
  const granted = applyOne(machine, make.leaseGrant({ id: 1n, ttl: 9_000_000_000 }));
  assertEquals([granted.reason, machine.leases.has(1n)], [null, true]);
});

Deno.test("Machine.apply() rejects invalid requests that bypassed the API, and changes nothing", () => {
  const machine = new Machine();
  const badSort = create(kv.RangeRequest, { key: bytes("k"), sortTarget: 9 });
  const requestPut = create(kv.PutRequest, { key: bytes("k") });
  const before = machine.hash();
  const refused = applyAll(
    machine,
    make.put({ value: bytes("v") }),
    make.put({ key: bytes("k"), lease: 7n }),
    make.put({ key: bytes("k"), ignoreValue: true }),
    make.deleteRange({}),
    make.txn({ success: [{ requestRange: badSort }] }),
    make.txn({ success: [{ requestPut }, { requestPut }] }),
    make.txn({ success: [{ requestPut: { ...requestPut, lease: 7n } }] }),
    make.compaction({ revision: 5 }),
    make.leaseGrant({ id: 1n, ttl: 9_000_000_001 }),
    make.leaseGrant({ id: 1n, ttl: 0 }),
    make.leaseGrant({ id: 0n, ttl: 5 }),
    make.leaseRevoke({ id: 1n }),
    make.alarm({ action: 9 }),
    make.alarm({ alarm: 9 }),
    { kind: CommandKind.Put, body: Uint8Array.of(0xff), identity: null },
  ).results;
  assertEquals(refused.map(({ reason }) => reason), [
    "key not provided",
    "lease not found",
    "key not found",
    "key not provided",
    "invalid sort option",
    "duplicate key",
    "lease not found",
    "future revision",
    "lease ttl too large",
    "malformed command",
    "malformed command",
    "lease not found",
    "malformed command",
    "malformed command",
    "malformed command",
  ]);
  assertEquals(machine.hash(), before);
});

Deno.test("Machine.apply() throws on an undecodable batch, so that the member stops", () => {
  const whole = batch([putText("a", "1")]);
  const kindAt = (() => {
    const reader = new ByteReader(whole);
    decodeStamp(reader);
    decodeBatchHead(reader);
    return reader.offset;
  })();
  const olderVersion = whole.slice();
  olderVersion[0] = 1;
  const newerBatch = whole.slice();
  newerBatch[2] = 2;
  const unknownKind = whole.slice();
  unknownKind[kindAt] = 100;
  for (
    const bad of [
      olderVersion,
      newerBatch,
      unknownKind,
      whole.subarray(0, -1),
      Uint8Array.of(...whole, 0),
    ]
  ) {
    assertThrows(() => new Machine().apply(bad), MalformedBytesError);
  }
});

Deno.test("Machine.apply() rejects a command above the cluster's feature level and stores no result", () => {
  const machine = new Machine();
  const before = machine.hash();
  const identity = { client: 7n, sequence: 1 };
  const write = { kind: CommandKind.DatabaseWrite, body: new Uint8Array(), identity };
  assertEquals(applyOne(machine, write).reason, "malformed command");
  assertEquals(machine.hash(), before, "older members can still read the state");
  const raise = (level: number): Command => {
    return { kind: CommandKind.Level, body: encodeNumberBody(level), identity: null };
  };
  // The lower level comes from a proposer that had not seen the higher one yet.
  applyAll(machine, raise(DATABASES_LEVEL), raise(DATABASES_LEVEL - 1));
  assertEquals(applyOne(machine, write).reason, null);
});

Deno.test("Machine.bytesTotal and bytesInUse include leases, so that the quota bounds them", () => {
  const machine = new Machine();
  const sizes = () => [machine.bytesTotal, machine.bytesInUse];
  const before = sizes();
  const ids = Array.from({ length: 100 }, (_, i) => BigInt(i + 1));
  applyAll(machine, ...ids.map((id) => make.leaseGrant({ id, ttl: 60 })));
  sizes().forEach((bytes, i) => assert(bytes > before[i] + 100 * 16));
  applyAll(machine, ...ids.map((id) => make.leaseRevoke({ id })));
  assertEquals(sizes(), before);
});

Deno.test("Machine.apply() attaches, moves and detaches leased keys", () => {
  const machine = new Machine();
  applyAll(machine, make.leaseGrant({ id: 1n, ttl: 60 }), make.leaseGrant({ id: 2n, ttl: 60 }));
  applyAll(
    machine,
    putText("a", "", { lease: 1n }),
    putText("b", "", { lease: 1n }),
    putText("c", "", { lease: 1n }),
    putText("d", "", { lease: 1n }),
    putText("b", "", { lease: 2n }),
    putText("c", ""),
    putText("d", "2", { ignoreLease: true }),
    make.deleteRange({ key: bytes("a") }),
  );
  assertEquals(machine.leases.keysOf(1n), [bytes("d")]);
  assertEquals(machine.leases.keysOf(2n), [bytes("b")]);
});

Deno.test("Machine.apply() of a revocation deletes the lease's keys in order at one revision", () => {
  const machine = new Machine();
  applyAll(
    machine,
    make.leaseGrant({ id: -5n, ttl: 60 }),
    putText("b", "", { lease: -5n }),
    putText("a", "", { lease: -5n }),
    putText("c", "stays"),
  );
  assertEquals(applyOne(machine, make.leaseGrant({ id: -5n, ttl: 9 })).reason, "lease exists");
  const revoked = applyOne(machine, make.leaseRevoke({ id: -5n }));
  assertEquals(revoked, { reason: null, response: { entry: { existed: false } }, revision: 5 });
  assertEquals(contents(machine), { c: "stays" });
  assertEquals(applyOne(machine, make.leaseRevoke({ id: -5n })).reason, "lease not found");
  const empty = applyAll(
    machine,
    make.leaseGrant({ id: 7n, ttl: 3 }),
    make.leaseRevoke({ id: 7n }),
  );
  assertEquals(empty.results.map(({ revision }) => revision), [5, 5]);
});

Deno.test("Machine.apply() renews a lease from the entry's timestamp", () => {
  const machine = new Machine();
  const at = (clockMs: number, command: Command) =>
    machine.apply(batch([command], { clockMs })).results[0].response;
  at(1_000, make.leaseGrant({ id: 1n, ttl: 10 }));
  assertEquals(machine.leases.get(1n)?.endsMs, 11_000);
  assertEquals(at(20_000, make.leaseRenew({ id: 1n })), { id: 1n, ttl: 10 });
  assertEquals(machine.leases.get(1n)?.endsMs, 30_000);
  assertEquals(at(20_000, make.leaseRenew({ id: 2n })), { id: 2n, ttl: 0 });
});

Deno.test("Machine.apply() expires no lease before its deadline on the log's clock", () => {
  const machine = new Machine();
  const at = (clockMs: number, ...commands: Command[]) =>
    machine.apply(batch(commands, { clockMs })).results.map(({ reason, response }) =>
      reason ?? response
    );
  at(1_000, make.leaseGrant({ id: 1n, ttl: 10 }), putText("a", "", { lease: 1n }));
  const expire = make.leaseExpire({ id: 1n });
  assertEquals(at(10_999, expire), [{}]);
  at(10_999, make.leaseRenew({ id: 1n }));
  // A deposed leader proposed these expiries without knowing of the renewal before them.
  assertEquals(at(11_000, expire, expire), [{}, {}]);
  assertEquals(contents(machine), { a: "" });
  assertEquals(at(20_999, expire, expire, make.leaseRevoke({ id: 1n })), [
    { entry: { existed: false } },
    {},
    "lease not found",
  ]);
  assertEquals(contents(machine), {});
});

Deno.test("Machine.apply() advances the lease clock for a duplicate batch, and never rewinds it", () => {
  const machine = new Machine();
  const grant = make.leaseGrant({ id: 1n, ttl: 10 });
  machine.apply(batch([grant], { origin: 1n, clockMs: 1_000 }));
  assertEquals(machine.apply(batch([grant], { origin: 1n, clockMs: 5_000 })).duplicate, true);
  assertEquals(machine.leases.clockMs, 5_000);
  machine.apply(batch([make.leaseRenew({ id: 1n })], { clockMs: 2_000 }));
  assertEquals(machine.leases.get(1n)?.endsMs, 15_000);
});

Deno.test("Machine.apply() rejects growth under NOSPACE and every write under CORRUPT", () => {
  const requestPut = create(kv.PutRequest, { key: bytes("k") });
  const requestDeleteRange = create(kv.DeleteRangeRequest, { key: bytes("k") });
  const requestTxn = create(kv.TxnRequest, { failure: [{ requestPut }] });
  const commands = [
    putText("k", "v"),
    make.leaseGrant({ id: 2n, ttl: 60 }),
    make.txn({ failure: [{ requestPut }] }),
    make.txn({ success: [{ requestTxn }] }),
    make.txn({ success: [{ requestDeleteRange }] }),
    make.deleteRange({ key: bytes("k") }),
    make.compaction({ revision: 2 }),
    make.leaseRevoke({ id: 1n }),
  ];
  const reasons = (alarm: number) => {
    const machine = new Machine();
    applyAll(machine, putText("k", "v"), make.leaseGrant({ id: 1n, ttl: 60 }));
    applyOne(machine, make.alarm({ action: AlarmAction.ACTIVATE, memberId: 3n, alarm }));
    const results = applyAll(machine, ...commands).results.map(({ reason }) => reason);
    applyOne(machine, make.alarm({ action: AlarmAction.DEACTIVATE, memberId: 3n, alarm }));
    assertEquals(applyOne(machine, putText("k", "v")).reason, null);
    return results;
  };
  const [full, none] = ["no space", null];
  assertEquals(reasons(AlarmType.NOSPACE), [full, full, full, full, none, none, none, none]);
  assertEquals(reasons(AlarmType.CORRUPT), commands.map(() => "corrupt"));
});

Deno.test("Machine.apply() responds to alarm requests with the affected alarms", () => {
  const machine = new Machine();
  const request = (action: number, memberId: bigint, alarm: number) =>
    applyOne(machine, make.alarm({ action, memberId, alarm })).response;
  const { GET, ACTIVATE, DEACTIVATE } = AlarmAction;
  const space = { memberId: 1n, alarm: AlarmType.NOSPACE };
  const corrupt = { memberId: 2n, alarm: AlarmType.CORRUPT };
  assertEquals(request(ACTIVATE, 1n, AlarmType.NONE), { alarms: [] });
  assertEquals(request(ACTIVATE, 1n, AlarmType.NOSPACE), { alarms: [space] });
  assertEquals(request(ACTIVATE, 2n, AlarmType.CORRUPT), { alarms: [corrupt] });
  assertEquals(request(GET, 9n, AlarmType.NONE), { alarms: [space, corrupt] });
  assertEquals(request(GET, 9n, AlarmType.CORRUPT), { alarms: [corrupt] });
  assertEquals(request(DEACTIVATE, 2n, AlarmType.NOSPACE), { alarms: [] });
  assertEquals(request(DEACTIVATE, 1n, AlarmType.NOSPACE), { alarms: [space] });
});

Deno.test("Machine.apply() records a member's attributes", () => {
  const machine = new Machine();
  const member = { id: 4n, name: "", peerUrls: ["http://p"], clientUrls: [], isLearner: false };
  machine.members.bootstrap([{ ...member, instanceId: NO_STORAGE_ID }]);
  const attributes = { name: "four", clientUrls: ["http://c"], instanceId: new Uint8Array(16) };
  const publish = (id: bigint) =>
    applyOne(machine, {
      kind: CommandKind.MemberAttributes,
      body: encodeMemberAttributes({ id, ...attributes }),
      identity: null,
    }).reason;
  assertEquals([publish(4n), publish(5n)], [null, "member not found"]);
  assertEquals(machine.members.get(4n), { ...member, ...attributes });
});

Deno.test("Machine.apply() applies a batch once, even if it is resent", () => {
  const machine = new Machine();
  const first = batch([putText("a", "1")], { origin: 1n, number: 1 });
  const second = batch([putText("a", "2")], { origin: 1n, number: 2 });
  assertEquals(machine.apply(second).duplicate, false);
  assertEquals(machine.apply(first).duplicate, false);
  const again = machine.apply(second);
  assertEquals([again.duplicate, again.results, again.number], [true, [], 2]);
  assertEquals([contents(machine), machine.store.revision], [{ a: "1" }, 3]);
});

Deno.test("Machine.applyMembershipChange() makes later batches of a removed member duplicates", () => {
  const machine = new Machine();
  const member = { id: 1n, name: "", peerUrls: [], clientUrls: [], isLearner: false };
  machine.members.bootstrap([{ ...member, instanceId: NO_STORAGE_ID }]);
  const data = batch([putText("a", "1")], { origin: 1n, number: 1 });
  machine.apply(data);
  assertEquals(machine.applyMembershipChange({ kind: "remove", id: 1n }), null);
  assertEquals(machine.applyMembershipChange({ kind: "remove", id: 1n }), "member not found");
  assertEquals(machine.apply(data).duplicate, true);
  assertEquals(machine.store.revision, 2);
});

Deno.test("Machine.applyMembershipChange() keeps the deduplication window of a promoted member", () => {
  const machine = new Machine();
  const member = { id: 1n, name: "", peerUrls: [], clientUrls: [], isLearner: true };
  machine.members.bootstrap([{ ...member, instanceId: NO_STORAGE_ID }]);
  const data = batch([putText("a", "1")], { origin: 1n, number: 1 });
  machine.apply(data);
  assertEquals(machine.applyMembershipChange({ kind: "promote", id: 1n }), null);
  assertEquals(machine.apply(data).duplicate, true);
});

Deno.test("Machine.apply() returns the original result for a retried request", () => {
  let machine = new Machine();
  const identity = { client: 77n, sequence: 5 };
  const request = { key: bytes("a"), value: bytes("1"), prevKv: true };
  applyOne(machine, putText("a", "0".repeat(100_000)));
  const first = applyOne(machine, make.put(request, identity));
  applyOne(machine, putText("a", "2"));
  machine = make.restarted(machine);
  assertEquals(applyOne(machine, make.put(request, identity)), first);
  assertEquals(contents(machine), { a: "2" });
});

Deno.test("Machine.apply() stores rejections, so a rejected request is never applied on retry", () => {
  const machine = new Machine();
  const request = make.put({ key: bytes("a"), lease: 1n }, { client: 7n, sequence: 1 });
  assertEquals(applyOne(machine, request).reason, "lease not found");
  applyOne(machine, make.leaseGrant({ id: 1n, ttl: 60 }));
  assertEquals(applyOne(machine, request).reason, "lease not found");
  assertEquals(contents(machine), {});
});

Deno.test("Machine.apply() reports a retry whose result is too old or too large as expired", () => {
  const machine = new Machine();
  const key = bytes("a");
  const identity = { client: 7n, sequence: 1 };
  applyOne(machine, make.put({ key, value: new Uint8Array(IDENTITY_RESPONSE_BYTES_MAX) }));
  applyOne(machine, make.deleteRange({ key, prevKv: true }, identity));
  const retry = applyOne(machine, make.deleteRange({ key, prevKv: true }, identity));
  assertEquals(retry, { reason: "identity expired", response: null, revision: 3 });
  assertEquals(applyOne(machine, make.put({ key }, identity)).reason, "malformed command");
  applyOne(machine, make.put({ key }, { client: 7n, sequence: 1 + IDENTITY_WINDOW }));
  const old = applyOne(machine, make.put({ key }, { client: 7n, sequence: 1 }));
  assertEquals(old.reason, "identity expired");
  assertEquals(machine.store.revision, 4);
});

Deno.test("Machine.apply() never returns a partial transaction response to a retry", () => {
  const machine = new Machine();
  applyAll(
    machine,
    ...Array.from({ length: TXN_READ_KEYS_MAX + 1 }, (_, i) => putText(`${i}`, "")),
  );
  const requestRange = create(kv.RangeRequest, { key: bytes("0"), rangeEnd: bytes("a") });
  const request = make.txn({ success: [{ requestRange }] }, { client: 7n, sequence: 1 });
  const [{ pending }] = machine.apply(batch([request])).results;
  assertEquals(pending?.length, 1);
  assertEquals(applyOne(machine, request).reason, "identity expired");
});

Deno.test("Machine.apply() reclaims space in steps, including on empty batches", () => {
  const machine = make.smallMachine();
  for (let i = 0; i < 40; i++) applyOne(machine, putText("a", `${i}`.padEnd(100, ".")));
  const before = machine.store.bytesInUse;
  assertEquals(applyOne(machine, make.compaction({ revision: 41 })).reason, null);
  assertEquals(applyOne(machine, make.compaction({ revision: 41 })).reason, "compacted");
  let steps = 0;
  for (; machine.isCompacting; steps++) applyAll(machine);
  assert(steps > 3 && machine.store.bytesInUse < before / 4, `${steps} steps`);
});

Deno.test("Machine.apply() keeps no reference to a batch's bytes", () => {
  const machine = new Machine();
  const data = batch([
    make.leaseGrant({ id: 1n, ttl: 9 }),
    putText("key", "value", { lease: 1n }),
    make.put({ key: bytes("other") }, { client: 3n, sequence: 1 }),
  ]);
  machine.apply(data);
  const hash = machine.hash();
  data.fill(0xee);
  assertEquals(machine.hash(), hash);
  assertEquals(contents(machine), { key: "value", other: "" });
  assertEquals(machine.leases.keysOf(1n), [bytes("key")]);
});
