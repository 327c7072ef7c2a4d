/** Access control edge cases, including vulnerabilities that etcd once had. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { GrpcCode, RpcError } from "../../../src/base/rpc_error.ts";
import type { WatchCall } from "../../../src/api/services/watch_service.ts";
import { AuthService } from "../../../src/api/services/auth_service.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { Logins } from "../../../src/api/auth/logins.ts";
import { SignedTokens } from "../../../src/api/auth/signed_tokens.ts";
import { AuthenticateRequest, AuthUserAddRequest } from "../../../src/proto/auth.ts";
import { create } from "../../../src/proto/codec.ts";
import { PutRequest, RangeRequest, TxnRequest } from "../../../src/proto/kv.ts";
import { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../../../src/proto/lease.ts";
import { Login } from "../../../src/proto/login.ts";
import { WatchCreateRequest, WatchRequest, WatchResponse } from "../../../src/proto/watch.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { TestClient } from "../grpc/grpc_test_client.ts";
import { type Grant, GuardedMember, PASSWORD } from "../users.ts";
import { cheapHashes } from "../../support/cheap_hashes.ts";

const DENIED = "etcdserver: permission denied";
const FROM_KEY = "\0";
const bytes = encodeUtf8;
const range = (key: string, rangeEnd = "") =>
  create(RangeRequest, { key: bytes(key), rangeEnd: bytes(rangeEnd) });
const put = (key: string, fields: Partial<PutRequest> = {}) =>
  create(PutRequest, { key: bytes(key), ...fields });

const A_TO_C: Grant = ["READWRITE", "a", "c"];

function watching(call: WatchCall, key: string, rangeEnd = "", fields = {}) {
  const createRequest = create(WatchCreateRequest, {
    key: bytes(key),
    rangeEnd: bytes(rangeEnd),
    ...fields,
  });
  call.send(create(WatchRequest, { createRequest }));
  const { created, canceled, cancelReason } = call.take() ?? {};
  return { created, canceled, cancelReason };
}

const BEGUN = { created: true, canceled: false, cancelReason: "" };
const REFUSED = {
  created: true,
  canceled: true,
  cancelReason: `rpc error: code = PermissionDenied desc = ${DENIED}`,
};

Deno.test("WatchService denies a watch on unreadable keys, including open-ended ranges", async () => {
  const member = await GuardedMember.with({ ann: [A_TO_C] });
  const call = member.services.watch.watch(member.as("ann"));
  assertEquals(watching(call, "a"), BEGUN);
  assertEquals(watching(call, "a", "c"), BEGUN);
  for (const [key, rangeEnd] of [["c"], ["a", "d"], ["a", FROM_KEY], ["", FROM_KEY], [""]]) {
    assertEquals(watching(call, key, rangeEnd), REFUSED, `${key} ${rangeEnd}`);
  }
  call.end();
  const anonymous = member.services.watch.watch({ caller: Login.Anonymous, requireLeader: false });
  const { cancelReason } = watching(anonymous, "a");
  const why = "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";
  assertEquals(cancelReason, why);
  anonymous.end();
});

Deno.test("WatchService cancels a watch whose permission is revoked, and drops its queued events", async () => {
  const member = await GuardedMember.with({ ann: [["READ", "a"], ["READ", "b"]] });
  const { kv, watch } = member.services;
  const call = watch.watch(member.as("ann"));
  watching(call, "a");
  watching(call, "b");
  const woken = call.readable();
  // The first event is queued before the revocation; the second comes after it.
  await kv.put(put("b", { value: bytes("secret") }), member.as("root"));
  await member.change({
    roleRevokePermission: { role: "ann", key: bytes("b"), rangeEnd: bytes("") },
  });
  for (const key of ["b", "a"]) await kv.put(put(key), member.as("root"));
  await woken;
  const results = [call.take(), call.take(), call.take()].map((response) => [
    response?.watchId,
    response?.canceled,
    response?.cancelReason,
    response?.events.map(({ kv }) => String.fromCharCode(...kv?.key ?? [])).join(),
  ]);
  assertEquals(results, [
    [0, false, "", "a"],
    [1, true, REFUSED.cancelReason, ""],
    [undefined, undefined, undefined, undefined],
  ]);
  call.end();
});

Deno.test("WatchService ends a stream when its login is invalidated or authentication is enabled", async () => {
  const member = await GuardedMember.with({ ann: [A_TO_C] });
  const open = () => {
    const call = member.services.watch.watch(member.as("ann"));
    watching(call, "a");
    return call;
  };
  const before = open();
  const woken = before.readable();
  const name = "ann";
  await member.change({ userChangePassword: { name, password: "", hashedPassword: btoa("x") } });
  await woken;
  assertEquals(
    [before.take(), before.failure?.message],
    [null, "etcdserver: revision of auth store is old"],
  );
  const after = open();
  await member.change({ userDelete: { name } });
  assertEquals([after.take(), after.ended], [null, true]);
  const { services } = member;
  await services.auth.authDisable({}, member.as("root"));
  const anonymous = { caller: Login.Anonymous, requireLeader: false };
  const early = services.watch.watch(anonymous);
  assertEquals(watching(early, "a"), BEGUN);
  await services.auth.authEnable({}, anonymous);
  assertEquals([early.take(), early.failure?.message], [null, "etcdserver: user name is empty"]);
});

Deno.test("LeaseService reveals no key that the caller may not read", async () => {
  const member = await GuardedMember.with({ ann: [A_TO_C], eve: [["READWRITE", "b"]] });
  const { kv, lease } = member.services;
  const [ann, eve] = [member.as("ann"), member.as("eve")];
  await lease.leaseGrant({ id: 1n, ttl: 60 }, ann);
  for (const key of ["a", "b"]) await kv.put(put(key, { lease: 1n }), ann);
  assertEquals((await lease.leaseTimeToLive({ id: 1n, keys: true }, ann)).keys.length, 2);
  assertEquals((await lease.leaseTimeToLive({ id: 1n, keys: false }, eve)).keys, []);
  assertEquals((await lease.leaseLeases({}, ann)).leases, [{ id: 1n }]);
  const refused = [
    () => lease.leaseTimeToLive({ id: 1n, keys: true }, eve),
    () => lease.leaseLeases({}, eve),
    () => lease.leaseRevoke({ id: 1n }, eve),
    () => lease.leaseKeepAlive({ id: 1n }, eve),
    () => kv.put(put("b", { lease: 1n }), eve),
  ];
  for (const refusal of refused) await assertRejects(refusal, RpcError, DENIED);
});

Deno.test("Guard checks permissions after the read barrier, not when the request arrives", async () => {
  const member = await GuardedMember.with({ ann: [A_TO_C] });
  const { kv } = member.services;
  const ann = member.as("ann");
  await kv.put(put("a", { value: bytes("secret") }), ann);
  const linearize = member.linearize.bind(member);
  const requests = [
    () => kv.range(range("a"), ann),
    () => kv.txn(create(TxnRequest, { success: [{ requestRange: range("a") }] }), ann),
  ];
  for (const send of requests) {
    await member.grant("ann", ["READ", "a", "c"]);
    await send();
    // Simulate a lagging member that only now learns of the revocation.
    member.linearize = async () => {
      member.linearize = linearize;
      await member.grant("ann", ["WRITE", "a", "c"]);
    };
    await assertRejects(send, RpcError, DENIED);
  }
  // Likewise for a permission that was just granted on another member.
  member.linearize = async () => {
    member.linearize = linearize;
    await member.grant("ann", ["READ", "a", "c"]);
  };
  assertEquals((await kv.range(range("a"), ann)).count, 1);
});

Deno.test("Guard rejects requests that are in flight while authentication is being enabled", async () => {
  const member = await GuardedMember.with();
  const { auth, kv, cluster } = member.services;
  await kv.put(put("a", { value: bytes("secret") }), member.as("root"));
  const anonymous = { caller: Login.Anonymous, requireLeader: false };
  const linearize = member.linearize.bind(member);
  const peerUrls = ["http://evil:2380"];
  const requests = [
    () => kv.range(range("a"), anonymous),
    () => cluster.memberList({ linearizable: true }, anonymous),
    () => cluster.memberAdd({ peerUrls, isLearner: true }, anonymous),
    // These return without proposing when there is nothing to do.
    () => auth.authEnable({}, anonymous),
    () => auth.userAdd(create(AuthUserAddRequest, { name: "root" }), anonymous),
    () => auth.userChangePassword({ name: "ann", password: "a", hashedPassword: "" }, anonymous),
  ];
  for (const send of requests) {
    await auth.authDisable({}, member.as("root"));
    member.linearize = async () => {
      member.linearize = linearize;
      await auth.authEnable({}, anonymous);
    };
    await assertRejects(send, RpcError, "user name is empty");
  }
  assertEquals(member.machine.members.list().length, 1);
});

Deno.test("LockService and ElectionService act with the caller's permissions", async () => {
  const member = await GuardedMember.with({ ann: [A_TO_C] });
  const { election, kv, lock } = member.services;
  const ann = member.as("ann");
  const { key } = await lock.lock({ name: bytes("a"), lease: 0n }, ann);
  await lock.unlock({ key }, ann);
  const { leader } = await election.campaign(
    { name: bytes("b"), lease: 0n, value: bytes("") },
    ann,
  );
  assert(leader !== undefined);
  const name = bytes("x");
  const refused = [
    () => lock.lock({ name, lease: 0n }, ann),
    () => lock.unlock({ key: name }, ann),
    () => election.campaign({ name, lease: 0n, value: name }, ann),
    () => election.leader({ name }, ann),
    () => election.proclaim({ leader: { ...leader, key: name }, value: name }, ann),
  ];
  for (const refusal of refused) await assertRejects(refusal, RpcError, DENIED);
  assertEquals((await kv.range(range("x", "y"), member.as("root"))).count, 0);
});

Deno.test("AuthService.authenticate() exchanges a valid token for a newer one", async () => {
  const member = await GuardedMember.with({ ann: [] });
  const wallMs = member.clock.wallMs();
  let nowMs = 0;
  const clock = { ...member.clock, nowMs: () => nowMs, wallMs: () => wallMs + nowMs };
  Object.defineProperty(member, "clock", { value: clock });
  const old = await member.tokenOf("ann");
  const { auth } = member.services;
  const context = { caller: Login.Anonymous, requireLeader: false };
  nowMs = 200_000;
  // Renewal works without a quorum.
  member.state.refusal = new MemberError("no leader", "no leader");
  const { token } = await auth.authenticate({ name: "", password: "", token: old }, context);
  nowMs = 400_000;
  member.state.refusal = null;
  // Another member, which has seen neither token.
  const other = new Logins(member);
  assertEquals(other.callerOf({ token }), member.as("ann").caller);
  await assertRejects(async () => await other.callerOf({ token: old }), RpcError, "auth token");
});

Deno.test("Logins accepts other members' tokens, and rejects forged or altered ones", async () => {
  const member = await GuardedMember.with({ ann: [], eve: [] });
  const token = await member.tokenOf("ann");
  assert(/^[a-zA-Z]{16}\.\d+$/.test(token), token);
  const other = new Logins(member);
  const ann = member.as("ann").caller;
  assertEquals(other.callerOf({ token }), ann);
  assertEquals(other.callerOf({ token: `Bearer ${token}` }), ann);
  const [letters, digits] = token.split(".");
  const forged = [
    `${letters[0] === "A" ? "a" : "A"}${token.slice(1)}`,
    `${letters}.${member.as("eve").caller}${digits.slice(-10)}`,
    `${letters}.${digits.slice(0, -1)}${(Number(digits.at(-1)) + 1) % 10}`,
    ...["", "x", "a".repeat(16), `${"a".repeat(16)}.1`].map((text) => `${text} `),
  ];
  for (const token of forged) {
    await assertRejects(
      async () => await other.callerOf({ token }),
      RpcError,
      "invalid auth token",
    );
  }
  const name = "ann";
  await member.change({ userChangePassword: { name, password: "", hashedPassword: btoa("x") } });
  const late = async () => await other.callerOf({ token });
  await assertRejects(late, RpcError, "invalid auth token");
});

Deno.test("Logins expires an idle token and keeps one that is in use", async () => {
  let nowMs = 0;
  const startMs = 1_766_000_000_000;
  const clock = { ...PLATFORM_CLOCK, nowMs: () => nowMs, wallMs: () => startMs + nowMs };
  const member = Object.defineProperty(await GuardedMember.with({ ann: [] }), "clock", {
    value: clock,
  });
  const logins = new Logins(member, new SignedTokens(member, 10));
  const token = await member.tokenOf("ann");
  const ann = member.as("ann").caller;
  for (const at of [0, 9_000, 18_000, 27_000]) {
    nowMs = at;
    assertEquals(logins.callerOf({ token }), ann);
  }
  const late = async (logins: Logins) => await logins.callerOf({ token });
  // A member that has not seen the token in use knows only its issue time.
  await assertRejects(
    () => late(new Logins(member, new SignedTokens(member, 10))),
    RpcError,
    "invalid auth token",
  );
  nowMs = 38_000;
  await assertRejects(() => late(logins), RpcError, "invalid auth token");
});

Deno.test("gRPC accepts an expired token for lease renewal only, because jetcd never replaces it", async () => {
  let nowMs = 0;
  const clock = { ...PLATFORM_CLOCK, nowMs: () => nowMs, wallMs: () => nowMs };
  const member = Object.defineProperty(
    await GuardedMember.with({ ann: [A_TO_C], eve: [] }),
    "clock",
    {
      value: clock,
    },
  );
  const { kv, lease } = member.services;
  await lease.leaseGrant({ ttl: 30, id: 5n }, member.as("ann"));
  await kv.put(put("a", { lease: 5n }), member.as("ann"));
  const tokens = [await member.tokenOf("ann"), await member.tokenOf("eve")];
  nowMs = 1e9;
  await using client = await TestClient.open(member, member.services);
  const renew = async (token: string) => {
    const call = client.open("/etcdserverpb.Lease/LeaseKeepAlive", ["token", token]);
    call.send(LeaseKeepAliveRequest, { id: 5n }, true);
    const reply = await call.next(LeaseKeepAliveResponse);
    return reply?.ttl ?? (await call.status()).message;
  };
  const over = "etcdserver: invalid auth token";
  const [token, other] = tokens;
  assertEquals([await renew(token), await renew(other), await renew("x")], [30, DENIED, over]);
  const read = [RangeRequest, range("a")] as const;
  const { message } = await client.statusOf("/etcdserverpb.KV/Range", read, ["token", token]);
  assertEquals(message, over);
});

Deno.test("gRPC uses the certificate's name unless there is a token or a proxy header", async () => {
  const member = await GuardedMember.with({ ann: [A_TO_C], eve: [] });
  const remote = { address: "10.0.0.1", certificateName: "ann" };
  await using client = await TestClient.open(member, member.services, remote);
  const send = async (...metadata: (readonly [string, string])[]) =>
    (await client.statusOf("/etcdserverpb.KV/Range", [RangeRequest, range("a")], ...metadata))
      .message;
  assertEquals(await send(), "");
  assertEquals(await send(["token", await member.tokenOf("eve")]), DENIED);
  assertEquals(await send(["token", "x"]), "etcdserver: invalid auth token");
  // etcd clients send their expired token even when they log in again.
  const again = create(AuthenticateRequest, { name: "ann", password: PASSWORD });
  const logIn = [AuthenticateRequest, again] as const;
  const refusal = await client.statusOf("/etcdserverpb.Auth/Authenticate", logIn, ["token", "x"]);
  assertEquals(refusal.message, "");
  for (const name of ["grpcgateway-accept", "x-forwarded-for", "via", "origin"]) {
    assertEquals(await send([name, "x"]), "etcdserver: user name is empty", name);
  }
});

Deno.test("AuthService resets the login throttle when the password changes", async () => {
  const member = await GuardedMember.with({ ann: [] });
  const logIn = (password: string) =>
    member.services.auth.authenticate({ name: "ann", password, token: "" }, ANONYMOUS_CONTEXT);
  for (let i = 0; i < 5; i++) await assertRejects(() => logIn(`x${i}`), RpcError, "failed");
  await assertRejects(() => logIn(PASSWORD), RpcError, "too many requests");
  await member.setPassword("ann", "another");
  assert((await logIn("another")).token !== "");
});

Deno.test("gRPC reports an invalid token in the watch response, so that jetcd logs in again", async () => {
  const member = await GuardedMember.with({ ann: [A_TO_C] });
  await using client = await TestClient.open(member, member.services);
  const watch = client.open("/etcdserverpb.Watch/Watch", ["token", "x"]);
  const createRequest = create(WatchCreateRequest, { key: bytes("a") });
  watch.send(WatchRequest, create(WatchRequest, { createRequest }));
  const { created, canceled, watchId, cancelReason } = (await watch.next(WatchResponse))!;
  assertEquals(
    [created, canceled, watchId, cancelReason],
    [true, true, -1, "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"],
  );
});

Deno.test("gRPC ends a watch with UNAVAILABLE when its login is invalidated, so that clients resume", async () => {
  const member = await GuardedMember.with({ ann: [A_TO_C] });
  await using client = await TestClient.open(member, member.services);
  const watch = client.open("/etcdserverpb.Watch/Watch", ["token", await member.tokenOf("ann")]);
  const createRequest = create(WatchCreateRequest, { key: bytes("a") });
  watch.send(WatchRequest, create(WatchRequest, { createRequest }));
  assertEquals((await watch.next(WatchResponse))?.canceled, false);
  await member.setPassword("ann", "another one");
  const { code, message } = await watch.status();
  assertEquals(
    [code, message],
    [GrpcCode.UNAVAILABLE, "etcdserver: revision of auth store is old"],
  );
});

Deno.test("AuthService throttles password guessing without affecting other clients", async () => {
  using _hashes = cheapHashes();
  let nowMs = 0;
  const clock = { ...PLATFORM_CLOCK, nowMs: () => nowMs };
  const member = await GuardedMember.with({ ann: [], bob: [] }, clock);
  const guess = async (name: string, password: string, address: string) => {
    const remote = { address, certificateName: "" };
    const context = { caller: Login.Anonymous, requireLeader: false, remote };
    try {
      await member.services.auth.authenticate({ name, password, token: "" }, context);
      return "in";
    } catch (error) {
      return (error as Error).message.replace(/^etcdserver: ([^,]*).*$/, "$1");
    }
  };
  const wrong = "authentication failed";
  const slowed = "too many requests";
  for (let i = 0; i < 5; i++) assertEquals(await guess("ann", `x${i}`, "10.0.0.1"), wrong);
  assertEquals(await guess("ann", PASSWORD, "10.0.0.1"), slowed);
  assertEquals(await guess("ann", PASSWORD, "10.0.0.2"), "in");
  assertEquals(await guess("bob", PASSWORD, "10.0.0.1"), "in");
  nowMs = 501;
  assertEquals(await guess("ann", "x", "10.0.0.1"), wrong);
  nowMs = 1_200;
  assertEquals(await guess("ann", PASSWORD, "10.0.0.1"), slowed);
  nowMs = 1_600;
  assertEquals(await guess("ann", PASSWORD, "10.0.0.1"), "in");
  for (let i = 0; i < 50; i++) await guess("ann", `${i}`, "10.0.0.3");
  for (let i = 0; i < 50; i++) {
    nowMs += 60_000;
    await guess("bob", `${i}`, "10.0.0.3");
  }
  assertEquals(await guess("root", PASSWORD, "10.0.0.3"), slowed);
  // Other users behind the same address are blocked only briefly.
  nowMs += 1_001;
  assertEquals(await guess("root", PASSWORD, "10.0.0.3"), "in");
  // Long unknown names are not stored, so they share one counter.
  for (let i = 0; i < 5; i++) {
    assertEquals(await guess(`${i}`.repeat(1_000), "x", "10.0.0.4"), wrong);
    assertEquals(await guess(`${i}`, "x", "10.0.0.4"), wrong);
  }
  assertEquals(await guess("5".repeat(1_000), "x", "10.0.0.4"), slowed);
  assertEquals(await guess("5", "x", "10.0.0.4"), wrong);
});

Deno.test("KvService charges no time slices and raises no alarm for denied writes", async () => {
  const member = await GuardedMember.with({ eve: [] });
  const { kv } = member.services;
  for (let i = 0; i < 200; i++) await kv.put(put(`k${i}`), member.as("root"));
  const eve = member.as("eve");
  const requestDeleteRange = { key: bytes(FROM_KEY), rangeEnd: bytes(FROM_KEY), prevKv: false };
  const success = Array.from({ length: 128 }, () => ({ requestDeleteRange }));
  const refused = () => kv.txn(create(TxnRequest, { success }), eve);
  await assertRejects(refused, RpcError, DENIED);
  assert(member.slices.spare.units >= 0);
  member.state.quotaBytes = 1;
  await assertRejects(() => kv.put(put("a"), eve), RpcError, DENIED);
  await assertRejects(refused, RpcError, DENIED);
  assertEquals(member.machine.alarms.get(0), []);
  await assertRejects(() => kv.put(put("a"), member.as("root")), RpcError, "space exceeded");
  assertEquals(member.machine.alarms.get(0).length, 1);
});

Deno.test("AuthService issues a token only for the right password, with one error for all failures", async () => {
  using _hashes = cheapHashes();
  const member = await GuardedMember.with({ ann: [] });
  const { auth } = member.services;
  const anonymous = { caller: Login.Anonymous, requireLeader: false };
  const failed = "etcdserver: authentication failed, invalid user ID or password";
  for (const name of ["ann", "unknown", ""]) {
    const error = await assertRejects(() =>
      auth.authenticate({ name, password: "x", token: "" }, anonymous)
    );
    assertEquals((error as Error).message, failed);
  }
  const options = { noPassword: true };
  const hashedPassword = "";
  await member.change({ userAdd: { name: "bob", password: "", hashedPassword, options } });
  const text = "password was given for no password user";
  const send = (password) => auth.authenticate({ name: "bob", password, token: "" }, anonymous);
  for (let i = 0; i < 5; i++) await assertRejects(() => send("x".repeat(i)), RpcError, text);
  await assertRejects(() => send(""), RpcError, "too many requests");
  const byCertificate = member.services.logins.callerOf({ certificateName: "bob" });
  assertEquals(await member.nameOf(await member.tokenOf("ann")), "ann");
  assertEquals(member.machine.auth.loginOf("bob", false), byCertificate);
  assertEquals(member.services.logins.callerOf({ certificateName: "unknown" }), Login.Anonymous);
});

Deno.test("AuthService rejects passwords below the minimum length", async () => {
  const member = await GuardedMember.with({ ann: [] });
  const auth = new AuthService(member, member.services.logins, { passwordLengthMin: 8 });
  const root = member.as("root");
  const text = "a password needs at least 8 characters";
  for (const password of ["", "1234567", "\u{1f511}".repeat(7)]) {
    const user = { name: "ann", password, hashedPassword: "" };
    await assertRejects(() => auth.userChangePassword(user, root), RpcError, text);
    await assertRejects(() => auth.userAdd({ ...user, name: "bob" }, root), RpcError, text);
  }
  assertEquals(member.machine.auth.user("bob"), null);
  await auth.userAdd({ name: "bob", password: "12345678", hashedPassword: "" }, root);
  const options = { noPassword: true };
  await auth.userAdd({ name: "cid", password: "", hashedPassword: "", options }, root);
});

Deno.test("Guard checks a stream's permissions when its first response is read", async () => {
  const member = await GuardedMember.with({ ann: [A_TO_C], bob: [] });
  const { kv, maintenance } = member.services;
  const ann = member.as("ann");
  await kv.put(put("a", { value: bytes("secret") }), ann);
  await member.change({ userGrantRole: { user: "bob", role: "root" } });
  // A client that grants no credit can delay the first read.
  const streams = [kv.rangeStream(range("a"), ann), maintenance.snapshot({}, member.as("bob"))];
  await member.grant("ann", ["WRITE", "a", "c"]);
  await member.change({ userRevokeRole: { name: "bob", role: "root" } });
  for (const stream of streams) {
    await assertRejects(() => Array.fromAsync<unknown>(stream), RpcError, DENIED);
  }
});

Deno.test("Only root sees databases created after a request for all keys has started", async () => {
  const member = await GuardedMember.with({ ann: [["READWRITE", FROM_KEY, FROM_KEY]] });
  const { databases, kv, watch } = member.services;
  const [ann, root] = [member.as("ann"), member.as("root")];
  const call = watch.watch(ann);
  assertEquals(watching(call, "", FROM_KEY), BEGUN);
  const own = watch.watch(root);
  assertEquals(watching(own, "", FROM_KEY), BEGUN);
  const late = kv.rangeStream(range(FROM_KEY, FROM_KEY), ann);
  await databases.create({ name: "shop", quotaBytes: 0 }, root);
  const end = call.take();
  assertEquals([end?.canceled, end?.cancelReason, end?.events], [true, REFUSED.cancelReason, []]);
  assertEquals(call.take(), null);
  assertEquals(own.take()?.events.length, 1);
  await assertRejects(() => Array.fromAsync(late), RpcError, DENIED);
  for (const one of [call, own]) one.end();
});
