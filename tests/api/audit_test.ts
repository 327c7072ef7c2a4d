import { assert, assertEquals } from "@std/assert";
import { Audit } from "../../src/api/audit.ts";
import { ANONYMOUS_CONTEXT } from "../../src/api/call_context.ts";
import { rpcError } from "../../src/api/errors.ts";
import { AUTH } from "../../src/proto/auth.ts";
import { encodeUtf8 } from "../../src/base/utf8.ts";
import { BodyIntake } from "../../src/api/gateway/body_intake.ts";
import { KvConnect } from "../../src/api/kv_connect/kv_connect.ts";
import type { RequestHead } from "../../src/net/http2/request_head.ts";
import { create, encodeToBytes } from "../../src/proto/codec.ts";
import { DatabaseCreateRequest } from "../../src/proto/database.ts";
import { AtomicWrite, Mutation } from "../../src/proto/kv_connect.ts";
import {
  Compare,
  DeleteRangeRequest,
  KV,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from "../../src/proto/kv.ts";
import type { MessageSchema } from "../../src/proto/schema.ts";
import { LocalMember } from "../support/local_member.ts";
import { GuardedMember } from "./users.ts";

/** A message whose every string and bytes field holds its own field name. */
function labelled(schema: MessageSchema<object>, depth = 0): object {
  const fields = schema.fields.flatMap(({ key, kind, repeated, schema: inner }) => {
    const value = kind === "string"
      ? `<${key}>`
      : kind === "bytes"
      ? encodeUtf8(`<${key}>`)
      : kind === "message" && depth < 3
      ? labelled((inner as () => MessageSchema<object>)(), depth + 1)
      : undefined;
    return value === undefined ? [] : [[key, repeated === true ? [value] : value]];
  });
  return create(schema, Object.fromEntries(fields));
}

Deno.test("Audit logs only the names and keys of a request", async () => {
  const lines: string[] = [];
  const audit = new Audit(new LocalMember(), (line) => lines.push(line));
  for (const { rpc } of (await GuardedMember.with()).services.served) {
    audit.record(rpc.name, "", labelled(rpc.request), ANONYMOUS_CONTEXT);
  }
  const shown = new Set(lines.join("").match(/<\w+>/g));
  assertEquals([...shown].sort(), [
    "<end>",
    "<id>",
    "<key>",
    "<name>",
    "<namespace>",
    "<peerUrls>",
    "<queue>",
    "<rangeEnd>",
    "<role>",
    "<start>",
    "<subject>",
    "<user>",
  ]);
});

Deno.test("Audit logs a transaction's keys, and a permission error raised when it is applied", async () => {
  const member = await GuardedMember.with({ ann: [["READWRITE", "a"]] });
  const put = (key: string) => ({
    requestPut: create(PutRequest, { key: encodeUtf8(key), value: encodeUtf8("secret") }),
  });
  const txn = create(TxnRequest, {
    success: [put("a"), { requestRange: create(RangeRequest, { key: Uint8Array.of(255) }) }],
    failure: [put("b")],
  });
  await member.services.kv.txn(txn, member.as("ann")).catch(() => "refused");
  const { user, request, allowed, error } = member.audited.at(-1)!;
  assertEquals(
    { user, request, allowed, error },
    {
      user: "ann",
      request: {
        success: [{ requestPut: { key: "a" } }, { requestRange: { key: { base64: "/w==" } } }],
        failure: [{ requestPut: { key: "b" } }],
      },
      allowed: false,
      error: "etcdserver: permission denied",
    },
  );
});

Deno.test("Audit tells the winner of a compare-and-swap from its loser", async () => {
  const member = await GuardedMember.with();
  const [{ kv }, root, key] = [member.services, member.as("root"), encodeUtf8("a")];
  const txn = create(TxnRequest, {
    compare: [create(Compare, { key })],
    success: [{ requestPut: create(PutRequest, { key }) }],
  });
  const { header: { revision } } = await kv.txn(txn, root);
  await kv.txn(txn, root);
  await kv.deleteRange(create(DeleteRangeRequest, { key }), root);
  const outcomes = member.audited.slice(-3).map((it) => [it.revision, it.succeeded, it.deleted]);
  assertEquals(outcomes, [
    [revision, true, undefined],
    [revision, false, undefined],
    [revision + 1, undefined, 1],
  ]);
});

Deno.test("Audit logs failed password and token logins, and truncates long lines", async () => {
  const member = await GuardedMember.with();
  const { auth, logins, kv } = member.services;
  const guess = { name: "root", password: "guess", token: "" };
  await auth.authenticate(guess, ANONYMOUS_CONTEXT).catch(() => "refused");
  await Promise.resolve(logins.callerOf({ token: "guess" })).catch(() => "refused");
  const seen = member.audited.slice(-2).map((
    { call, request, allowed },
  ) => [call, request, allowed]);
  assertEquals(seen, [["Auth/Authenticate", { name: "root" }, false], ["token", {}, false]]);
  assert(!JSON.stringify(member.audited).includes("guess"));

  const key = new Uint8Array(1_000_000).fill(97);
  await kv.put(create(PutRequest, { key }), member.as("root"));
  const line = JSON.stringify(member.audited.at(-1));
  assert(line.length < 70_000 && line.includes('"isCut":true'), `${line.length}`);
});

Deno.test("Audit logs Deno KV operations with their token ID, including rejected ones", async () => {
  const member = await GuardedMember.with();
  const lines: string[] = [];
  const auditor = new Audit(member, (line) => lines.push(line));
  const databases = new KvConnect({
    backend: member,
    auditor,
    intake: new BodyIntake(member.clock),
    signal: undefined,
    onInternalError: (error) => {
      throw error;
    },
  });
  const request = create(DatabaseCreateRequest, { name: "shop" });
  const { token, id } = await member.services.databases.create(request, member.as("root"));
  const { databaseId } = await (await databases.route("/kv/shop", kvRequest(token))).json();
  const value = { data: encodeUtf8("secret"), encoding: 3 };
  const mutation = create(Mutation, { key: encodeUtf8("k"), value, mutationType: 1 });
  const write = encodeToBytes(AtomicWrite, create(AtomicWrite, { mutations: [mutation] }));
  const path = "/kv/shop/strong/atomic_write";
  assertEquals((await databases.route(path, kvRequest(token, databaseId, write))).status, 200);
  assertEquals((await databases.route(path, kvRequest("x", databaseId, write))).status, 401);
  const entries = lines.map((line) => JSON.parse(line)).map(({ call, request, allowed }) => [
    call,
    request,
    allowed,
  ]);
  assertEquals(entries, [
    ["Database/open", { name: "shop", id }, true],
    [
      "Database/atomic_write",
      { name: "shop", id, mutations: [{ key: "k", mutationType: 1 }] },
      true,
    ],
    ["Database/atomic_write", { name: "shop" }, false],
  ]);
  const head = { method: "POST", path } as RequestHead;
  assertEquals(databases.handlerOf(head), null);
});

function kvRequest(token: string, id = "", body: Uint8Array = new Uint8Array()): Request {
  const headers = { authorization: `Bearer ${token}`, "x-denokv-database-id": id };
  const init = { method: "POST", headers, body: new Uint8Array(body) };
  return new Request("http://localhost/kv/shop", init);
}

Deno.test("Audit does not log a throttled login as allowed", () => {
  const lines = [];
  const audit = new Audit(new LocalMember(), (line) => lines.push(JSON.parse(line)));
  for (const call of [AUTH.Authenticate.name, KV.Put.name]) {
    audit.record(call, "", {}, ANONYMOUS_CONTEXT, rpcError("too many requests"));
  }
  assertEquals(lines.map(({ allowed }) => allowed), [false, true]);
});
