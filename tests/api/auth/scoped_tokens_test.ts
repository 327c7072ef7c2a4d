import { assert, assertEquals, assertRejects } from "@std/assert";
import { responsesOf } from "../../../src/api/contract.ts";
import { dataRoutes } from "../../../src/api/http_protocols.ts";
import { ServingStack } from "../../../src/api/serving_stack.ts";
import { channelPair } from "../../../src/net/channel/channel.ts";
import {
  authDisable,
  authEnable,
  connect,
  FetchTransport,
  issueToken,
  type KvorumClient,
  KvorumError,
  Leases,
  lock,
  logIn,
  OutcomeUnknownError,
  type Permission,
  Users,
} from "../../../src/client/mod.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { create } from "../../../src/proto/codec.ts";
import { WatchCreateRequest, WatchRequest } from "../../../src/proto/watch.ts";
import { Login } from "../../../src/proto/login.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { TestCluster } from "../../../src/testing/mod.ts";
import { take } from "../../client/transport_suite.ts";
import { until } from "../../support/until.ts";
import { captureWarnings } from "../../support/warnings.ts";
import { GuardedMember, PASSWORD } from "../users.ts";

const cartOf = (name: string): Permission[] => [
  { access: "read", range: { prefix: "prices/" } },
  { access: "readwrite", range: { prefix: `cart/${name}/` } },
];

const denied = (call: () => Promise<unknown>) =>
  assertRejects(call, KvorumError, "permission denied");

/** A member whose user `app` may read prices and write all carts, and whose calendar can jump. */
async function setUp() {
  const member = await GuardedMember.with({
    app: [["READ", "prices/", "prices0"], ["READWRITE", "cart/", "cart0"]],
  });
  const time = { laterMs: 0 };
  const { clock } = member;
  const wallMs = () => clock.wallMs() + time.laterMs;
  Object.defineProperty(member, "clock", { value: { ...clock, wallMs } });
  const stack = new ServingStack(member.services, [dataRoutes]);
  const dial = () => {
    const [ours, theirs] = channelPair();
    stack.sockets.attach(ours);
    return theirs;
  };
  const clients = new AsyncDisposableStack();
  clients.defer(() => stack.close());
  const app = clients.use(connect(dial, { user: "app", password: PASSWORD }));
  const own = clients.use(connect(() => stack.sockets.connect()));
  const tokenOf = async (subject: string, issuer: KvorumClient = app) =>
    (await issueToken(issuer, { subject, permissions: cartOf(subject) })).token;
  const bearer = (token: string | (() => Promise<string>)) => clients.use(connect(dial, { token }));
  const dispose = () => clients.disposeAsync();
  return { member, time, stack, dial, app, own, tokenOf, bearer, [Symbol.asyncDispose]: dispose };
}

Deno.test("A scoped token permits its prefixes and nothing else, without a write", async () => {
  await using site = await setUp();
  await site.own.put("prices/apple", "3");
  await site.app.put("cart/bob/pear", "1");
  const { proposed } = site.member;
  const token = await site.tokenOf("ann");
  assertEquals(site.member.proposed, proposed);
  const urls = ["http://replica"];
  // Like a real server, cancel the response's body when its request is aborted.
  const fetch = async (request: Request) => {
    const response = await site.stack.fetch(request);
    const body = response.body?.pipeThrough(new TransformStream(), { signal: request.signal });
    return new Response(body, response);
  };
  const transport = new FetchTransport(urls, { fetch, token });
  await using overFetch = connect(urls, { transport });
  for (const ann of [site.bearer(token), overFetch]) {
    await ann.put("cart/ann/apple", "2");
    assertEquals((await ann.get("prices/apple"))?.text(), "3");
    await denied(() => ann.get("cart/bob/pear"));
    await denied(() => ann.range({ prefix: "cart/" }));
    await denied(() => ann.put("cart/bob/pear", "0"));
    await denied(() => ann.put("prices/apple", "0"));
    await denied(() => ann.delete("cart/bob/pear"));
    await using watch = ann.watch({ prefix: "cart/" });
    await denied(() => watch.opened());
  }
  for (
    const op of ['request_range":{"key"', 'request_put":{"key"', 'request_delete_range":{"key"']
  ) {
    const body = `{"failure":[{"request_txn":{"success":[{"${op}:"${btoa("cart/bob/pear")}"}}]}}]}`;
    const init = { method: "POST", headers: { authorization: token }, body };
    const response = await site.stack.fetch(new Request("http://replica/v3/kv/txn", init));
    assertEquals(response.status, 403, await response.text());
  }
  assertEquals((await site.app.get("cart/bob/pear"))?.text(), "1");
  const puts = site.member.audited.filter(({ call }) => call === "KV/Put").slice(2, 4);
  assertEquals(puts.map(({ user, allowed }) => [user, allowed]), [
    ["app/ann", true],
    ["app/ann", false],
  ]);
});

Deno.test("A scoped token of root makes no call but those for keys, journals, jobs, leases and locks", async () => {
  await using site = await setUp();
  const permissions: Permission[] = [{ access: "readwrite", range: { all: true } }];
  const { token } = await issueToken(site.own, { permissions });
  const caller = await site.member.services.logins.callerOf({ token });
  const context = { caller, requireLeader: false };
  const allowed: string[] = [];
  for (const one of site.member.services.served) {
    const name = one.rpc.name.replace(/^.*\./, "");
    if (one.shape === "bidiStream" || /^(Lock\/|Election\/|Jobs\/Wait)/.test(name)) continue;
    const request = create(one.rpc.request, { key: encodeUtf8("k") });
    const call = one.shape === "serverStream"
      ? Array.fromAsync(one.serve(request, context))
      : one.serve(request, context);
    if (await call.then(() => true, (error) => !/permission denied/.test(error))) {
      allowed.push(name);
    }
  }
  assertEquals(allowed.sort(), [
    "Auth/AuthStatus",
    "Auth/Authenticate",
    "Clock/Now",
    "Feed/Rights",
    "Jobs/Next",
    "Jobs/NextOwn",
    "Journal/Changes",
    "Journal/Past",
    "KV/DeleteRange",
    "KV/Put",
    "KV/Range",
    "KV/RangeStream",
    "KV/Txn",
    "Keys/Get",
    "Keys/Increment",
    "Keys/Touch",
    "Keys/Txn",
    "Lease/LeaseGrant",
    "Lease/LeaseKeepAlive",
    "Lease/LeaseRevoke",
    "Lease/LeaseTimeToLive",
    "Maintenance/Status",
  ]);
});

Deno.test("issueToken() stays within the issuer's rights, then and later", async () => {
  await using site = await setUp();
  const { app, member } = site;
  await denied(() =>
    issueToken(app, { permissions: [{ access: "write", range: { prefix: "prices/" } }] })
  );
  await denied(() =>
    issueToken(app, { permissions: [{ access: "read", range: { prefix: "cart" } }] })
  );
  const token = await site.tokenOf("ann");
  const ann = site.bearer(token);
  await denied(() => issueToken(ann, { permissions: cartOf("ann") }));
  assertEquals(await logIn(site.dial, { token }), token);

  await using watch = ann.watch({ prefix: "cart/ann/" });
  await watch.opened();
  const cart = { key: encodeUtf8("cart/"), rangeEnd: encodeUtf8("cart0") };
  await member.change({ roleRevokePermission: { role: "app", ...cart } });
  await denied(() => take(watch, 1));
  await denied(() => ann.put("cart/ann/apple", "1"));
  assertEquals(await ann.get("prices/apple"), null);
  await member.setPassword("app", "another");
  await assertRejects(() => ann.get("prices/apple"), KvorumError, "invalid auth token");
});

Deno.test("issueToken() names what is wrong with its options", async () => {
  await using site = await setUp();
  const permissions = cartOf("ann");
  for (
    const [options, text] of [
      [{ permissions: [] }, "at least one permission"],
      [{ permissions, ttlSeconds: 86_401 }, "1 to 86400 seconds, got 86401"],
      [{ permissions, ttlSeconds: 0 }, "ttlSeconds"],
      [{ permissions, ttl: 5 }, "Unknown option ttl"],
      [{ permissions: "cart/" }, "permissions"],
      [{ permissions: [{ access: "all", range: { prefix: "a" } }] }, "access"],
      [{ permissions, subject: "x".repeat(3_500) }, "exceed 4096 characters"],
    ] as const
  ) await assertRejects(() => issueToken(site.app, options as never), Error, text);
  await authDisable(site.own);
  await assertRejects(() => issueToken(site.own, { permissions }), KvorumError, "not enabled");
});

Deno.test("A scoped token is refused when changed, expired, or older than the secret", async () => {
  await using site = await setUp();
  const { logins } = site.member.services;
  const refused = (token: string) =>
    assertRejects(async () => await logins.callerOf({ token }), Error, "invalid auth token");
  const [ann, bob] = [await site.tokenOf("ann"), await site.tokenOf("bob")];
  const parts = ann.split(".");
  await refused(parts.with(1, bob.split(".")[1]).join("."));
  await refused(parts.with(2, "1").join("."));
  await refused(parts.with(3, `9${parts[3]}`).join("."));
  for (const token of [ann.slice(0, -1), `${ann}.`, "kvs1.", parts.slice(0, 4).join(".")]) {
    await refused(token);
  }
  assert(await logins.callerOf({ token: ann }) < 0);
  site.time.laterMs = 300_000;
  await refused(ann);
  site.time.laterMs = 0;
  await authDisable(site.own);
  await authEnable(site.own);
  await site.tokenOf("bob", site.own);
  await refused(ann);
});

Deno.test("Bearers share no lease, and a subject keeps its own across tokens", async () => {
  await using site = await setUp();
  const [ann, bob] = [
    site.bearer(await site.tokenOf("ann")),
    site.bearer(await site.tokenOf("bob")),
  ];
  const { id } = await new Leases(ann).grant(60);
  await denied(() => bob.put("cart/bob/a", "1", { lease: id }));
  await denied(() => new Leases(bob).revoke(id));
  await ann.put("cart/ann/a", "1", { lease: id });
  const { token } = await issueToken(site.app, {
    subject: "ann",
    permissions: cartOf("ann").slice(1),
  });
  await new Leases(site.bearer(token)).revoke(id);
  assertEquals(await ann.get("cart/ann/a"), null);
  assertEquals(await lock(bob, "cart/bob/lock", () => "held"), "held");
  await denied(() => lock(ann, "cart/bob/lock", () => "held"));
  const reader = await issueToken(site.app, { permissions: cartOf("ann").slice(0, 1) });
  await denied(() => new Leases(site.bearer(reader.token)).grant(60));
});

Deno.test("A bearer's first lock outlasts a connection that loses its requests", async () => {
  await using site = await setUp();
  let channel;
  await using ann = connect(() => channel = site.dial(), { token: await site.tokenOf("ann") });
  await ann.get("cart/ann/a");
  let isSent = false;
  channel.send = () => isSent = true;
  const locking = lock(ann, "cart/ann/lock", () => ann.range({ prefix: "cart/ann/lock/" }));
  await until(() => isSent);
  channel.close(4503, "lost");
  assertEquals((await locking).count, 1);
});

Deno.test("A bearer whose lock fails in an outage gets no warning afterwards", async () => {
  using warnings = captureWarnings();
  await using site = await setUp();
  let isDown = true;
  const dial = () => {
    const channel = site.dial();
    if (isDown) channel.close(4503, "down");
    return channel;
  };
  await using ann = connect(dial, { token: await site.tokenOf("ann"), deadlineMs: 100 });
  await assertRejects(() => lock(ann, "cart/ann/lock", () => {}), KvorumError);
  // The first attempt to revoke the lease fails meanwhile.
  await assertRejects(() => ann.get("cart/ann/a"), KvorumError);
  isDown = false;
  await until(() => ann.shutdown.releases.size === 0);
  assertEquals(warnings.lines.filter((line) => line.includes("cannot release")), []);
});

Deno.test("Bearers that send the same request identity get their own writes and responses", async () => {
  await using site = await setUp();
  const put = async (subject: string) => {
    const token = await site.tokenOf(subject);
    const headers = { authorization: token, "kvorum-request-identity": "1-1" };
    const key = btoa(`cart/${subject}/pear`);
    const body = JSON.stringify({ key, value: btoa("new"), prev_kv: true });
    const request = new Request("http://replica/v3/kv/put", { method: "POST", headers, body });
    return atob((await (await site.stack.fetch(request)).json()).prev_kv.value);
  };
  for (const subject of ["ann", "bob"]) await site.app.put(`cart/${subject}/pear`, subject);
  assertEquals(await put("ann"), "ann");
  assertEquals(await put("bob"), "bob");
  assertEquals((await site.app.get("cart/bob/pear"))?.text(), "new");
  // A retry with a renewed token is still applied once.
  site.time.laterMs = 1_000;
  assertEquals(await put("ann"), "ann");
});

Deno.test("A watch sends nothing after its token has expired, also before its timer fires", async () => {
  await using site = await setUp();
  const { logins, watchCalls } = site.member.services;
  const caller = await logins.callerOf({ token: await site.tokenOf("ann") });
  const call = watchCalls.watch({ caller, requireLeader: false });
  const createRequest = create(WatchCreateRequest, { key: encodeUtf8("cart/ann/a") });
  call.send(create(WatchRequest, { createRequest }));
  assert(call.take()?.created);
  site.time.laterMs = 300_000;
  await site.app.put("cart/ann/a", "too late");
  await assertRejects(() => Array.fromAsync(responsesOf(call)), Error, "invalid auth token");
});

for (const through of ["another member", "a read replica"]) {
  Deno.test(`Streams through ${through} end at expiry unless the token is renewed`, async () => {
    await using cluster = await TestCluster.start({ members: 3 });
    const users = new Users(cluster.client);
    await users.add("root", null);
    await users.grant("root", "root");
    await authEnable(cluster.client);
    await using app = cluster.member(0)!.connect();
    const dialMember = () => cluster.member(1)!.dial();
    await using readReplica = await ReadReplica.open({
      endpoints: () => cluster.member(1)!.dialAs(Login.Internal),
    });
    const dial = through === "another member" ? dialMember : () => readReplica.dial();
    let issued = 0;
    const issue = async (ttlSeconds: number) =>
      (await issueToken(app, { subject: "ann", ttlSeconds, permissions: cartOf("ann") })).token;
    // The first token of each bearer is short.
    const renewing = () => {
      let count = 0;
      return () => (issued++, issue(count++ === 0 ? 3 : 300));
    };
    await using fixed = connect(dial, { token: await issue(3) });
    await using renewed = connect(dial, { token: renewing() });
    await using page = await ReadReplica.open({ endpoints: dial, token: renewing() });
    await using ending = fixed.watch({ prefix: "cart/ann/" });
    await using lasting = renewed.watch({ prefix: "cart/ann/" });
    await Promise.all([ending.opened(), lasting.opened()]);
    await app.put("cart/bob/1", "other");
    await renewed.put("cart/ann/1", "before");
    await denied(() => renewed.get("cart/bob/1", { serializable: true }));
    await denied(() => page.client.get("cart/bob/1", { serializable: true }));

    await assertRejects(() => take(ending, 2), KvorumError, "invalid auth token");
    await until(() => issued >= 4);
    await app.put("cart/ann/2", "after");
    assertEquals((await take(lasting, 2)).map(({ events }) => events[0].kv.text()), [
      "before",
      "after",
    ]);
    await until(async () => await page.client.get("cart/ann/2", { serializable: true }) !== null);
  });
}

Deno.test("A read replica refuses an expired scoped token while the cluster is unreachable", async () => {
  await using site = await setUp();
  let isUp = true;
  const endpoints = () => {
    if (!isUp) throw new Error("unreachable");
    return site.stack.sockets.connect();
  };
  await site.app.put("cart/ann/a", "1");
  await using readReplica = await ReadReplica.open({ endpoints, clock: site.member.clock });
  const headers = { authorization: await site.tokenOf("ann"), "grpc-timeout": "200m" };
  const read = async () => {
    const body = JSON.stringify({ key: btoa("cart/ann/a"), serializable: true });
    const request = new Request("http://localhost/v3/kv/range", { method: "POST", headers, body });
    return (await (await readReplica.fetch(request)).json()).kvs?.length;
  };
  assertEquals(await read(), 1);
  isUp = false;
  site.stack.close();
  await until(() => readReplica.status.state !== "live");
  headers["grpc-timeout"] = "1S";
  assertEquals(await read(), 1);
  site.time.laterMs = 300_000;
  assertEquals(await read(), undefined);
});

Deno.test("A scoped token from one serverless instance works on another", async () => {
  using kv = await Deno.openKv(":memory:");
  await using first = await openStore({ kv, rootPassword: PASSWORD });
  await using second = await openStore({ kv });
  const { token } = await issueToken(first.client, { subject: "ann", permissions: cartOf("ann") });
  const urls = ["http://localhost"];
  await using ann = connect(urls, {
    transport: new FetchTransport(urls, { fetch: second.fetch, token }),
  });
  await ann.put("cart/ann/apple", "2");
  await denied(() => ann.put("cart/bob/apple", "2"));
  const { kvs } = await first.client.range({ prefix: "cart/" });
  assertEquals(kvs.map((kv) => kv.text()), ["2"]);
});

/** Each connects with a token function, and calls `isLost` to decide whether a response arrives. */
const LOSSY_CLIENTS = {
  WebSocket: (site, token, isLost) =>
    connect(() => {
      const channel = site.dial();
      const start = channel.start.bind(channel);
      channel.start = (handler) =>
        start({
          onOpen: () => handler.onOpen(),
          onMessage: (bytes) => isLost() ? channel.close(1006, "lost") : handler.onMessage(bytes),
          onClose: (...args) => handler.onClose(...args),
        });
      return channel;
    }, { token }),
  fetch(site, token, isLost) {
    const fetch = async (request: Request) => {
      const response = await site.stack.fetch(request);
      if (!isLost()) return response;
      await response.body?.cancel();
      throw new TypeError("fetch failed");
    };
    return connect([], { transport: new FetchTransport(["http://a"], { fetch, token }) });
  },
};

for (const [name, open] of Object.entries(LOSSY_CLIENTS)) {
  for (const next of ["ann", "bob"]) {
    Deno.test(`ann's write is applied once if ${next}'s token would retry it over ${name}`, async () => {
      await using site = await setUp();
      const permissions = [...cartOf("shared"), ...cartOf("other")];
      let subject = "ann";
      let losesNext = false;
      const token = async () => (await issueToken(site.own, { subject, permissions })).token;
      await using client = open(site, token, () => {
        if (!losesNext) return false;
        [losesNext, subject] = [false, next];
        permissions.reverse();
        // The first token has expired.
        site.time.laterMs += 86_400_000;
        return true;
      });
      await client.get("cart/shared/a");
      losesNext = true;
      const writing = client.put("cart/shared/a", "");
      if (next === "ann") await writing;
      else await assertRejects(() => writing, OutcomeUnknownError, "the user has changed");
      assertEquals((await client.get("cart/shared/a"))?.version, 1);
    });
  }
}
