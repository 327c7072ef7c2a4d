import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ANONYMOUS_CONTEXT, type CallContext } from "../../../src/api/call_context.ts";
import { toRpcError } from "../../../src/api/errors.ts";
import { KvService } from "../../../src/api/services/kv_service.ts";
import { createServices } from "../../../src/api/services/services.ts";
import { REQUEST_BYTES_MAX } from "../../../src/base/limits.ts";
import { RpcError } from "../../../src/base/rpc_error.ts";
import { create, decode, encodeToBytes } from "../../../src/proto/codec.ts";
import {
  PutRequest,
  RangeRequest,
  type RequestOp,
  TxnRequest,
  TxnResponse,
} from "../../../src/proto/kv.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { LocalMember } from "../../support/local_member.ts";

const key = new TextEncoder().encode("key");
const range = (fields: Partial<RangeRequest> = {}) => create(RangeRequest, { key, ...fields });

function setUp(): { member: LocalMember; kv: KvService } {
  const member = new LocalMember();
  return { member, kv: new KvService(member) };
}

async function refusal(promise: Promise<unknown>): Promise<string> {
  try {
    await promise;
  } catch (thrown) {
    return toRpcError(thrown).message;
  }
  return "";
}

Deno.test("KvService.range() linearizes unless the read is serializable", async () => {
  const { member, kv } = setUp();
  await kv.range(range(), ANONYMOUS_CONTEXT);
  assertEquals(member.linearized, 1);
  await kv.range(range({ serializable: true }), ANONYMOUS_CONTEXT);
  assertEquals(member.linearized, 1);

  member.state.refusal = new MemberError("timed out", "");
  assertEquals(
    await refusal(kv.range(range(), ANONYMOUS_CONTEXT)),
    "etcdserver: request timed out",
  );
  assertEquals((await kv.range(range({ serializable: true }), ANONYMOUS_CONTEXT)).count, 0);
});

Deno.test("KvService.put() fills in the header and proposes the client's encoded bytes", async () => {
  const { member, kv } = setUp();
  const request = create(PutRequest, { key, prevKv: true });
  const first = await kv.put(request, ANONYMOUS_CONTEXT);
  assertEquals(first, {
    header: { clusterId: 0x123n, memberId: 0xabcn, revision: 2, raftTerm: 2, leaderId: 0xabcn },
  });
  const encoded = encodeToBytes(PutRequest, { ...request, value: key });
  await kv.put(request, ANONYMOUS_CONTEXT, encoded);
  assertEquals(member.machine.store.get(key)?.value, key);
});

Deno.test("KvService.put() does not propose an invalid request", async () => {
  const { member, kv } = setUp();
  const put = (fields: Partial<PutRequest>) =>
    kv.put(create(PutRequest, fields), ANONYMOUS_CONTEXT);
  assertEquals(await refusal(put({})), "etcdserver: key is not provided");
  assertEquals(
    await refusal(put({ key, value: key, ignoreValue: true })),
    "etcdserver: value is provided",
  );
  const overhead =
    encodeToBytes(PutRequest, create(PutRequest, { key, value: new Uint8Array(REQUEST_BYTES_MAX) }))
      .length - REQUEST_BYTES_MAX;
  const value = new Uint8Array(REQUEST_BYTES_MAX - overhead + 1);
  assertEquals(await refusal(put({ key, value })), "etcdserver: request is too large");
  assertEquals(member.proposed, 0);
  await put({ key, value: value.subarray(1) });
  assertEquals(member.proposed, 1);
});

Deno.test("KvService.put() applies requests with the same identity once", async () => {
  const { member, kv } = setUp();
  const context: CallContext = {
    ...ANONYMOUS_CONTEXT,
    requestIdentity: { client: 7n, sequence: 1 },
  };
  const request = create(PutRequest, { key });
  const [first, second] = [await kv.put(request, context), await kv.put(request, context)];
  assertEquals(first, second);
  assertEquals(member.machine.store.revision, 2);
});

Deno.test("KvService.txn() serves a read-only transaction without proposing", async () => {
  const { member, kv } = setUp();
  await kv.put(create(PutRequest, { key }), ANONYMOUS_CONTEXT);
  const proposed = member.proposed;
  const txn = (ranges: Partial<RangeRequest>[]) =>
    create(TxnRequest, { success: ranges.map((fields) => ({ requestRange: range(fields) })) });

  const response = await kv.txn(txn([{}]), ANONYMOUS_CONTEXT);
  assertEquals(response.responses[0].responseRange?.count, 1);
  assertEquals([member.linearized, member.proposed], [1, proposed]);
  await kv.txn(txn([{ serializable: true }]), ANONYMOUS_CONTEXT);
  assertEquals(member.linearized, 1);
  await kv.txn(txn([{ serializable: true }, {}]), ANONYMOUS_CONTEXT);
  assertEquals(member.linearized, 2);
  // A transaction with only comparisons is a linearizable read too.
  await kv.txn(txn([]), ANONYMOUS_CONTEXT);
  assertEquals([member.linearized, member.proposed], [3, proposed]);
  assertEquals(
    await refusal(kv.txn(txn([{ revision: 99 }]), ANONYMOUS_CONTEXT)),
    "etcdserver: mvcc: required revision is a future revision",
  );
});

Deno.test("KvService serves only serializable reads on a learner", async () => {
  const { member, kv } = setUp();
  member.state.isLearner = true;
  const message = "etcdserver: rpc not supported for learner";
  assertEquals(await refusal(kv.range(range(), ANONYMOUS_CONTEXT)), message);
  assertEquals(await refusal(kv.put(create(PutRequest, { key }), ANONYMOUS_CONTEXT)), message);
  assertEquals((await kv.range(range({ serializable: true }), ANONYMOUS_CONTEXT)).count, 0);
});

Deno.test("KvService fails immediately without a leader if requireLeader is set", async () => {
  const { member, kv } = setUp();
  member.state.leader = 0n;
  const context: CallContext = { ...ANONYMOUS_CONTEXT, requireLeader: true };
  const local = range({ serializable: true });
  assertEquals(await refusal(kv.range(local, context)), "etcdserver: no leader");
  assertEquals((await kv.range(local, ANONYMOUS_CONTEXT)).count, 0);
});

Deno.test("KvService.txn() allows nesting up to the operation limit, and returns nested responses", async () => {
  const { kv } = setUp();
  const requestPut = create(PutRequest, { key, value: key, prevKv: true });
  const nested = (levels: number): TxnRequest => {
    let txn = create(TxnRequest, { success: [{ requestPut }] });
    for (let i = 1; i < levels; i++) txn = create(TxnRequest, { success: [{ requestTxn: txn }] });
    return decode(TxnRequest, encodeToBytes(TxnRequest, txn));
  };
  await kv.put(create(PutRequest, { key, value: key }), ANONYMOUS_CONTEXT);
  const response = await kv.txn(nested(128), ANONYMOUS_CONTEXT);
  let innermost = decode(TxnResponse, encodeToBytes(TxnResponse, response));
  for (let i = 1; i < 128; i++) innermost = innermost.responses[0].responseTxn as TxnResponse;
  assertEquals(innermost.responses[0].responsePut?.prevKv?.version, 1);
  assertEquals(
    await refusal(kv.txn(nested(129), ANONYMOUS_CONTEXT)),
    "etcdserver: too many operations in txn request",
  );
});

Deno.test("KvService.txn() rejects a transaction that reads too much before it writes anything", async () => {
  const { member, kv } = setUp();
  const { store } = member.machine;
  const writes = store.begin();
  for (let i = 0; i < 40_000; i++) writes.put(new TextEncoder().encode(`${i}`), key, 0n);
  writes.end();
  const { revision } = store;
  const all = range({ key: new Uint8Array(1), rangeEnd: new Uint8Array(1), limit: 1 });
  const requestPut = create(PutRequest, { key });
  const sorted = { requestRange: { ...all, sortTarget: 4 } };
  const txn = (count: number) =>
    create(TxnRequest, { success: [{ requestPut }, ...Array(count).fill(sorted)] });
  assertStringIncludes(await refusal(kv.txn(txn(127), ANONYMOUS_CONTEXT)), "reads too much data");
  assertEquals([store.revision, member.proposed], [revision, 0]);
  const { responses } = await kv.txn(txn(1), ANONYMOUS_CONTEXT);
  assertEquals(responses[1].responseRange?.count, 40_001);
  assertEquals(store.revision, revision + 1);
});

Deno.test("KvService names the nesting limit, and keeps etcd's text for etcd's own limit", async () => {
  const { kv } = createServices(new LocalMember());
  const txnOf = (count: number, op: RequestOp) =>
    create(TxnRequest, { success: Array.from({ length: count }, () => op) });
  const read = { requestRange: create(RangeRequest, { key: Uint8Array.of(1) }) };
  const errorOf = async (request: TxnRequest) =>
    (await assertRejects(() => kv.txn(request, ANONYMOUS_CONTEXT), RpcError)).message;
  const text = "etcdserver: too many operations in txn request";
  assertEquals(await errorOf(txnOf(129, read)), text);
  assertEquals(
    await errorOf(txnOf(40, { requestTxn: txnOf(40, { requestTxn: txnOf(40, read) }) })),
    `${text}: nested transactions may have 10000 operations, each counted once per enclosing transaction`,
  );
});
