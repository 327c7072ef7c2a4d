/**
 * Calls every RPC over every protocol: anonymously, as a user without roles, and as root. New RPCs
 * are covered automatically.
 */
import { assert, assertEquals } from "@std/assert";
import { createFetchHandler } from "../../support/fetch_handler.ts";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { channelPair } from "../../../src/net/channel/channel.ts";
import { AUTH, AuthenticateRequest, UserAddOptions } from "../../../src/proto/auth.ts";
import { create, decode, encodeToBytes } from "../../../src/proto/codec.ts";
import { toJson } from "../../../src/proto/json.ts";
import { FeedOpenRequest } from "../../../src/proto/feed.ts";
import { PutRequest, RangeRequest } from "../../../src/proto/kv.ts";
import type { Rpc } from "../../../src/proto/rpc.ts";
import { WATCH, WatchCreateRequest, WatchResponse } from "../../../src/proto/watch.ts";
import { TestClient } from "../grpc/grpc_test_client.ts";
import { raiseTo6 } from "../services/job_calls.ts";
import { GuardedMember, PASSWORD } from "../users.ts";
import { RawClient } from "../websocket/raw_client.ts";

const KEY = Uint8Array.of(97);
/** The name of an election that has a leader. */
const ELECTED = Uint8Array.of(98);
const perm = { permType: 0, key: KEY, rangeEnd: new Uint8Array() };
/** Fields that make each request valid, so that only the caller can cause a rejection. */
const FIELDS: Readonly<Record<string, object>> = {
  "KV/Range": { key: KEY },
  "KV/RangeStream": { key: KEY },
  "KV/Put": { key: KEY },
  "KV/DeleteRange": { key: KEY },
  "KV/Txn": { success: [{ requestRange: create(RangeRequest, { key: KEY }) }] },
  "Keys/Txn": { success: [{ requestIncrement: { key: KEY, ttl: 0 } }] },
  "Keys/Increment": { key: KEY },
  "Keys/Touch": { key: KEY, ttl: 10 },
  "Keys/Get": { key: KEY },
  "Keys/RaiseLevel": { level: 5 },
  "Journal/Keep": { key: KEY },
  "Journal/Changes": { key: KEY },
  "Journal/Past": { key: KEY, revision: 1 },
  "Jobs/Next": { queue: KEY },
  "Jobs/NextOwn": { queue: KEY },
  "Jobs/Wait": { queue: ELECTED },
  "Watch/Watch": { createRequest: create(WatchCreateRequest, { key: KEY }) },
  "Feed/Follow": { openRequest: create(FeedOpenRequest) },
  "Auth/Authenticate": { name: "ann", password: PASSWORD },
  "Auth/UserAdd": { name: "new", options: create(UserAddOptions, { noPassword: true }) },
  "Auth/RoleGrantPermission": { name: "r", perm },
  "Cluster/MemberAdd": { peerUrls: ["http://new:2380"] },
  "Cluster/MemberUpdate": { peerUrls: ["http://new:2380"] },
  "Lease/LeaseGrant": { ttl: 10 },
  "Tokens/Issue": { permissions: [perm] },
  "Lock/Lock": { name: KEY },
  "Lock/Unlock": { key: KEY },
  "Election/Observe": { name: ELECTED },
  "Election/Campaign": { name: KEY },
  "Election/Proclaim": { leader: { name: KEY, key: KEY, rev: 1, lease: 1n } },
  "Election/Resign": { leader: { name: KEY, key: KEY, rev: 1, lease: 1n } },
};

const OPEN = [
  "Auth/AuthStatus",
  "Auth/Authenticate",
  "Feed/Rights",
  "Tokens/SignIn",
  "Tokens/SignOut",
];
/** The RPCs that need a login but no roles, given the requests above. */
const FOR_ALL_USERS = [
  ...OPEN,
  "Cluster/MemberList",
  "Maintenance/Status",
  "Maintenance/Alarm",
  "Lease/LeaseGrant",
  "Lease/LeaseRevoke",
  "Lease/LeaseKeepAlive",
  "Lease/LeaseTimeToLive",
  "Lease/LeaseLeases",
  "Databases/Relay",
  "Clock/Now",
];

const ERRORS = /user name is empty|permission denied|invalid auth|revision of auth store/;

/**
 * Makes a call, anonymously if `token` is null.
 * @returns the first response's text, or the error
 */
type Protocol = (rpc: Rpc, request: object, token: string | null) => Promise<string>;

type Open = (member: GuardedMember) => Promise<Protocol>;

const overJson: Open = (member) => {
  const handle = createFetchHandler({ backend: member, services: member.services });
  return Promise.resolve(async (rpc, request, token) => {
    const headers: HeadersInit = token === null ? {} : { authorization: token };
    const body = toJson(rpc.request, request);
    const address = new URL(rpc.path, "http://localhost");
    const response = await handle(new Request(address, { method: "POST", headers, body }));
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    const { value = "" } = await reader?.read() ?? {};
    await reader?.cancel();
    return value;
  });
};

const overGrpc: Open = (member) => {
  return Promise.resolve(async (rpc, request, token) => {
    await using client = await TestClient.open(member, member.services);
    const call = client.open(rpc.name, ...(token === null ? [] : [["token", token] as const]));
    call.send(rpc.request, request, rpc !== WATCH.Watch);
    const reply = await call.next(rpc.response);
    if (reply !== null) return "cancelReason" in reply ? String(reply.cancelReason) : "";
    return (await call.status()).message;
  });
};

const overWebSocket: Open = (member) => {
  const server = new MultiplexServer({ backend: member, services: member.services });
  return Promise.resolve(async (rpc, request, token) => {
    const [ours, theirs] = channelPair();
    server.attach(ours);
    const client = new RawClient(theirs);
    await client.sendHello();
    const call = (rpc: Rpc, id: number, request: object) => {
      const body = encodeToBytes(rpc.request, request);
      const item = { id, method: rpc.number, requireLeader: false, body };
      const isCall = rpc.shape === "unary" || rpc.shape === "unaryStream";
      client.frame([
        isCall
          ? { type: "call", ...item, sequence: 0, deadlineMs: 0 }
          : { type: "open", ...item, creditBytes: 1_000 },
      ]);
    };
    if (token !== null) {
      // WebSockets authenticate the connection instead of sending a token.
      const name = await member.nameOf(token);
      call(AUTH.Authenticate, 1, create(AuthenticateRequest, { name, password: PASSWORD }));
      await client.waitForItems(1);
    }
    const before = client.items.length;
    call(rpc, 2, request);
    const item = (await client.waitForItems(before + 1))[before];
    client.close();
    if (item.type === "error") return item.message;
    if (rpc !== WATCH.Watch || !("body" in item)) return "";
    return decode(WatchResponse, item.body).cancelReason;
  });
};

const PROTOCOLS: Readonly<Record<string, Open>> = { overJson, overGrpc, overWebSocket };

/** The outcome of each RPC for one caller, using a new cluster each time. */
async function walk(open: Open, user: string | null): Promise<Map<string, string>> {
  const results = new Map<string, string>();
  const services = (await GuardedMember.with()).services;
  for (const { rpc } of services.served) {
    const name = rpc.name.replace(/^.*\.(\w+\/\w+)$/, "$1");
    const member = await GuardedMember.with({ ann: [] });
    const put = create(PutRequest, { key: Uint8Array.of(...ELECTED, 47, 49) });
    await member.services.kv.put(put, member.as("root"));
    if (name.startsWith("Jobs/")) {
      await raiseTo6(member);
      await member.reachLevel(7);
      const item = create(PutRequest, { key: encodeUtf8(`b/${"1".repeat(19)}`) });
      await member.services.kv.put(item, member.as("root"));
    }
    const token = user === null ? null : await member.tokenOf(user);
    const request = create(rpc.request, FIELDS[name] ?? {});
    const reply = await (await open(member))(rpc, request, token);
    results.set(name, reply);
    const line = member.audited.findLast(({ call }) => call === name);
    // A caller is anonymous until the login succeeds.
    const caller = rpc === AUTH.Authenticate ? "" : user ?? "";
    const expected = [name, caller, !ERRORS.test(reply)];
    assertEquals([name, line?.user, line?.allowed], expected);
  }
  return results;
}

for (const [name, open] of Object.entries(PROTOCOLS)) {
  Deno.test(`Every RPC ${name} rejects exactly the callers who lack permission`, async () => {
    const [byAnonymous, byAnn, byRoot] = [null, "ann", "root"].map((user) => walk(open, user));
    const rejectedWith = (results: Map<string, string>, text: string) =>
      [...results].filter(([, reply]) => reply.includes(text)).map(([call]) => call);
    const calls = [...(await byAnonymous).keys()];
    const withoutName = calls.filter((call) => !OPEN.includes(call));
    assertEquals(rejectedWith(await byAnonymous, "user name is empty"), withoutName);
    const withoutRoles = calls.filter((call) => !FOR_ALL_USERS.includes(call));
    assertEquals(rejectedWith(await byAnn, "permission denied"), withoutRoles);
    assertEquals([...(await byRoot)].filter(([, reply]) => ERRORS.test(reply)), []);
    assert(calls.length >= 54, `${calls.length}`);
  });
}
