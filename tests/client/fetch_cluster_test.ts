/** A `FetchTransport` keeps to its cluster, and follows it through a restore. */
import { assertEquals, assertLessOrEqual, assertRejects, assertStringIncludes } from "@std/assert";
import {
  authEnable,
  connect,
  FetchTransport,
  KvorumError,
  OutcomeUnknownError,
  snapshot,
  Users,
} from "../../src/client/mod.ts";
import { createFetchHandler } from "../support/fetch_handler.ts";
import { LocalMember } from "../support/local_member.ts";
import { TurningClock } from "../support/manual_clock.ts";
import { until } from "../support/until.ts";
import { track } from "../support/virtual_time.ts";
import { turn } from "./recipes/fixture.ts";
import { abortable } from "../../src/platform/abortable.ts";
import { cheapHashes } from "../support/cheap_hashes.ts";

const ROOT = { user: "root", password: "secret" };

/** A cluster of one member, and the paths that it has served. */
function clusterOf(clusterId: bigint) {
  const member = new LocalMember();
  Object.defineProperty(member, "clusterId", { value: clusterId });
  const handle = createFetchHandler({ backend: member });
  const paths: string[] = [];
  const serve = (request: Request) => (paths.push(new URL(request.url).pathname), handle(request));
  return { serve, paths, writeCount: () => member.machine.store.revision - 1 };
}

const down = () => Promise.reject(new KvorumError("UNAVAILABLE", "down", LOST));
const LOST = { retryable: true, cause: "no connection" };

/** A client with an endpoint for each entry of `hosts`, which the test may change. */
function clientOf(hosts, login = {}) {
  const urls = Object.keys(hosts).map((host) => `http://${host}`);
  const fetch = (request: Request) => hosts[new URL(request.url).host](request);
  return connect([], { transport: new FetchTransport(urls, { fetch, ...login }) });
}

/** Advances the clock until a call has settled. */
async function settle(clock, call) {
  const tracked = track(call);
  while (tracked.state === "pending") await turn(), clock.advance(10);
  return await call;
}

async function enableAuth({ serve }, password: string) {
  await using client = clientOf({ serve });
  await new Users(client).add("root", password);
  await new Users(client).grant("root", "root");
  await authEnable(client);
}

Deno.test("FetchTransport sends no call to an endpoint of another cluster", async () => {
  const [ours, other] = [clusterOf(1n), clusterOf(2n)];
  const hosts = { a: ours.serve, stale: other.serve, c: ours.serve };
  await using client = clientOf(hosts);
  const visited: string[] = [];
  client.status.addEventListener("moved", () => visited.push(client.status.address));
  await client.put("k", "1");
  hosts.a = down;
  await client.put("k", "2");
  await client.put("k", "3");
  assertEquals([ours.writeCount(), other.paths], [3, ["/v3/maintenance/status"]]);
  assertEquals(visited, ["http://c"]);
  // One precedes the first write, and one follows the failover.
  assertEquals(ours.paths.filter((path) => path.endsWith("status")).length, 2);
});

Deno.test("FetchTransport names the other cluster if no further endpoint responds", async () => {
  const hosts = { a: clusterOf(1n).serve, stale: clusterOf(2n).serve };
  await using client = clientOf(hosts);
  await client.get("k");
  hosts.a = down;
  const getting = client.get("k", { deadlineMs: 500 });
  await assertRejects(() => getting, KvorumError);
  assertEquals(
    /stale failed: .* another cluster; .* restart the client/.test(client.status.reason),
    true,
  );
});

Deno.test("another cluster refuses a write at an address that has changed hands", async () => {
  const [ours, other] = [clusterOf(1n), clusterOf(2n)];
  const hosts = { a: ours.serve, b: ours.serve };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  hosts.a = other.serve;
  await client.put("k", "2");
  assertEquals({ ours: ours.writeCount(), other: other.writeCount() }, { ours: 2, other: 0 });
});

/** A server that ignores the cluster which a request names, as etcd does. */
const ignoringName = ({ serve }) => (request) => {
  request.headers.delete("accept");
  return serve(request);
};

Deno.test("FetchTransport discards the response of another cluster that ignores its name", async () => {
  const [ours, other] = [clusterOf(1n), clusterOf(2n)];
  const hosts = { a: ours.serve, b: ours.serve };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  hosts.a = ignoringName(other);
  await client.put("k", "2");
  assertEquals(ours.writeCount(), 2);
});

Deno.test("FetchTransport sends no write, snapshot request or password to a cluster that ignores its name", async () => {
  using _hashes = cheapHashes();
  const calls = [(client) => client.put("k", "2"), (client) => Array.fromAsync(snapshot(client))];
  for (const login of [{}, ROOT]) {
    for (const call of calls) {
      const [ours, other] = [clusterOf(1n), clusterOf(2n)];
      for (const each of login.user ? [ours, other] : []) await enableAuth(each, ROOT.password);
      const hosts = { a: ours.serve, stale: ignoringName(other), c: ours.serve };
      await using client = clientOf(hosts, login);
      await client.put("k", "1");
      other.paths.length = 0;
      hosts.a = down;
      // A snapshot is not retried, so each endpoint may fail one.
      await until(() => call(client).then(() => true, () => false));
      const harmful = other.paths.filter((path) => !path.endsWith("/status"));
      // The other cluster rejects the client's token before it would serve the call.
      assertEquals(login.user ? harmful.filter((path) => /authenticate/.test(path)) : harmful, []);
      assertEquals(other.writeCount(), 0);
    }
  }
});

Deno.test("FetchTransport adopts no cluster from URLs that have never served its own", async () => {
  const clock = new TurningClock();
  const [ours, other] = [clusterOf(1n), clusterOf(2n)];
  const hosts = { a: ours.serve, b: other.serve, c: other.serve };
  await using client = clientOf(hosts, { clock });
  await client.put("k", "1");
  hosts.a = down;
  const error = await assertRejects(() => settle(clock, client.put("k", "2")), KvorumError);
  assertStringIncludes(error.message, "restart the client");
  hosts.a = ours.serve;
  await settle(clock, client.put("k", "3"));
  assertEquals({ ours: ours.writeCount(), other: other.writeCount() }, { ours: 2, other: 0 });
});

Deno.test("FetchTransport does not repeat its first write at a cluster that replaces its own", async () => {
  const [old, fresh] = [clusterOf(1n), clusterOf(2n)];
  const hosts = {
    a: async (request) => {
      const response = await old.serve(request);
      if (!request.url.includes("/v3/kv/put")) return response;
      hosts.a = fresh.serve;
      return await down();
    },
  };
  await using client = clientOf(hosts);
  await assertRejects(() => client.put("k", "1"), OutcomeUnknownError, "restored");
  assertEquals({ old: old.writeCount(), fresh: fresh.writeCount() }, { old: 1, fresh: 0 });
});

Deno.test("a server that does not know its cluster yet serves no request that names one", async () => {
  const [ours, unknown] = [clusterOf(1n), clusterOf(0n)];
  const hosts = { a: ours.serve, b: ours.serve };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  hosts.a = unknown.serve;
  await client.put("k", "2");
  assertEquals({ ours: ours.writeCount(), unknown: unknown.writeCount() }, { ours: 2, unknown: 0 });
});

Deno.test("FetchTransport calls the option fetch without a receiver, as browsers require", async () => {
  const { serve } = clusterOf(1n);
  const receivers = new Set();
  function fetch(request) {
    receivers.add(this);
    return serve(request);
  }
  await using client = connect([], { transport: new FetchTransport(["http://a"], { fetch }) });
  await client.get("k");
  assertEquals([...receivers], [undefined]);
});

Deno.test("FetchTransport shows no key and no event of another cluster", async () => {
  for (const kind of ["serializable read", "watch"]) {
    const [ours, other] = [clusterOf(1n), clusterOf(2n)];
    for (const [{ serve }, value] of [[ours, "ours"], [other, "theirs"]] as const) {
      await using writer = clientOf({ serve });
      await writer.put("k", value);
    }
    ours.paths.length = 0;
    const hosts = { a: ours.serve, stale: other.serve, c: ours.serve };
    await using client = clientOf(hosts);
    await client.get("k");
    hosts.a = down;
    if (kind === "watch") {
      await using watch = client.watch("k", { startRevision: 1 });
      const { value } = await watch[Symbol.asyncIterator]().next();
      assertEquals(value.events[0].kv.text(), "ours");
    } else assertEquals((await client.get("k", { serializable: true }))?.text(), "ours");
    // A cut-off read replica serves both, but not its status.
    assertEquals(ours.paths.filter((path) => path.endsWith("status")), []);
  }
});

Deno.test("FetchTransport does not log in at another cluster", async () => {
  using _hashes = cheapHashes();
  const [ours, other] = [clusterOf(1n), clusterOf(2n)];
  await enableAuth(ours, ROOT.password);
  await enableAuth(other, "another");
  const hosts = { a: ours.serve, stale: other.serve, c: ours.serve };
  await using client = clientOf(hosts, ROOT);
  await client.put("k", "1");
  hosts.a = down;
  await client.put("k", "2");
  assertEquals([ours.writeCount(), other.paths.includes("/v3/auth/authenticate")], [2, false]);
});

Deno.test("FetchTransport fails over through a gateway that forwards only calls for keys", async () => {
  const { serve } = clusterOf(1n);
  const b = (request) =>
    request.url.includes("/v3/kv/") ? serve(request) : new Response("", { status: 403 });
  const hosts = { a: serve, b };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  hosts.a = down;
  assertEquals((await client.get("k"))?.text(), "1");
});

const onlyPuts = ({ serve }, status = 404, text = "") => (request) =>
  request.url.includes("/v3/kv/put") ? serve(request) : new Response(text, { status });

/** Takes `a` down, and lets the client move on to `b`. No write is then in doubt. */
async function leaveFirst(client, hosts) {
  const { b } = hosts;
  const arrived = new AbortController();
  hosts.a = down;
  hosts.b = (request) => (arrived.abort(), b(request));
  await assertRejects(() => client.get("k", { signal: arrived.signal }));
  hosts.b = b;
}

Deno.test("FetchTransport fails over to a gateway that forwards only puts", async () => {
  for (const refusal of [[400], [401], [403], [404, '{"code":5,"message":"Not Found"}']]) {
    const ours = clusterOf(1n);
    const hosts = { a: onlyPuts(ours, ...refusal), b: onlyPuts(ours, ...refusal) };
    await using client = clientOf(hosts);
    await client.put("k", "1");
    await leaveFirst(client, hosts);
    await client.put("k", "2");
    assertEquals(ours.writeCount(), 2);
  }
});

Deno.test("FetchTransport passes a gateway for puts that leads to another cluster", async () => {
  const [ours, other] = [clusterOf(1n), clusterOf(2n)];
  const hosts = { a: ours.serve, b: onlyPuts(other), c: ours.serve };
  await using client = clientOf(hosts);
  for (let round = 0; round < 2; round++) {
    await client.put("k", "1");
    hosts.c = ours.serve;
    await leaveFirst(client, hosts);
    await client.put("k", "2");
    Object.assign(hosts, { a: ours.serve, c: down });
  }
  assertEquals([ours.writeCount(), other.writeCount()], [4, 0]);
});

Deno.test("FetchTransport reports a put that another cluster has refused as not applied", async () => {
  const other = clusterOf(2n);
  const hosts = { a: clusterOf(1n).serve, b: onlyPuts(other) };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  await leaveFirst(client, hosts);
  const error = await assertRejects(() => client.put("k", "2", { deadlineMs: 300 }));
  assertEquals(
    { name: error.name, writes: other.writeCount() },
    { name: "KvorumError", writes: 0 },
  );
});

Deno.test("FetchTransport sends a gateway for puts only the put, at its plain URL", async () => {
  // Such a gateway may compare whole URLs, parse each body, or limit its rate.
  const ours = clusterOf(1n);
  const urls: string[] = [];
  const noting = { serve: (request) => (urls.push(request.url), ours.serve(request)) };
  const hosts = { a: ours.serve, b: onlyPuts(noting) };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  await leaveFirst(client, hosts);
  await client.put("k", "2");
  assertEquals([urls, ours.writeCount()], [["http://b/v3/kv/put"], 2]);
});

Deno.test("FetchTransport follows a restored cluster through gateways that hide it", async () => {
  const [old, restored] = [clusterOf(1n), clusterOf(2n)];
  const hosts = { a: onlyPuts(old), b: onlyPuts(old) };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  await leaveFirst(client, hosts);
  hosts.a = hosts.b = onlyPuts(restored);
  // Until each gateway has shown the new cluster, a write's outcome stays unknown.
  await until(() => client.put("k", "2", { deadlineMs: 500 }).then(() => true, () => false));
  const earlierCount = restored.writeCount();
  await client.put("k", "3");
  assertEquals([old.writeCount(), restored.writeCount() - earlierCount], [1, 1]);
});

Deno.test("FetchTransport adopts no cluster for concurrent responses from one address", async () => {
  for (const names of [["a", "b"], ["a", "b", "c"]]) {
    const [ours, other] = [clusterOf(1n), clusterOf(2n)];
    const hosts = Object.fromEntries(names.map((name) => [name, ours.serve]));
    await using client = clientOf(hosts);
    let replacedCount = 0;
    client.status.addEventListener("replaced", () => replacedCount++);
    await client.put("k", "1");
    hosts.a = other.serve;
    await Promise.all(["x", "y", "z"].map((key) => client.put(key, "2")));
    assertEquals({ writes: ours.writeCount(), replacedCount }, { writes: 4, replacedCount: 0 });
  }
});

Deno.test("FetchTransport fails over to a gateway whose other paths get a 403 page", async () => {
  using _hashes = cheapHashes();
  for (const login of [{}, ROOT]) {
    const ours = clusterOf(1n);
    if (login.user) await enableAuth(ours, ROOT.password);
    const b = (request) =>
      /\/v3\/kv\/|authenticate/.test(request.url)
        ? ours.serve(request)
        : new Response("<html>", { status: 403 });
    const hosts = { a: b, b };
    await using client = clientOf(hosts, login);
    await client.put("k", "1");
    hosts.a = down;
    await client.put("k", "2");
    assertEquals(ours.writeCount(), 2);
  }
});

const onlyKeys = ({ serve }) => (request) =>
  request.url.includes("/v3/kv/") ? serve(request) : new Response("<html>", { status: 503 });

Deno.test("FetchTransport fails over between gateways whose other paths get 503", async () => {
  const ours = clusterOf(1n);
  const hosts = { a: onlyKeys(ours), b: onlyKeys(ours) };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  hosts.a = down;
  await client.put("k", "2");
  assertEquals(ours.writeCount(), 2);
});

Deno.test("FetchTransport adopts no cluster behind gateways whose other paths get 503", async () => {
  const clock = new TurningClock();
  const [ours, other] = [clusterOf(1n), clusterOf(2n)];
  let requestCount = 0;
  const b = (request) => {
    if (++requestCount > 20) hosts.a = ours.serve;
    return onlyKeys(other)(request);
  };
  const hosts = { a: ours.serve, b, c: b };
  await using client = clientOf(hosts, { clock });
  await client.put("k", "1");
  hosts.a = down;
  await settle(clock, client.put("k", "2", { deadlineMs: 60_000 }));
  assertEquals([ours.writeCount(), other.writeCount()], [2, 0]);
});

Deno.test("FetchTransport spends one attempt's time on a frozen member's gateway in every round", async () => {
  const clock = new TurningClock();
  const { serve } = clusterOf(1n);
  const frozen = { serve: (request) => abortable(new Promise(() => {}), request.signal) };
  const hosts = { a: serve, b: onlyKeys(frozen) };
  await using client = clientOf(hosts, { clock });
  await client.put("k", "1");
  let refusalCount = 0;
  hosts.a = (request) => ++refusalCount > 2 ? serve(request) : down();
  const startMs = clock.nowMs();
  await settle(clock, client.get("k"));
  assertLessOrEqual(clock.nowMs() - startMs, 2 * 3_000 + 500);
});

Deno.test("FetchTransport sends one status request per attempt to a gateway whose member is down", async () => {
  const clock = new TurningClock();
  // Such a gateway may limit its rate.
  const { serve } = clusterOf(1n);
  const hosts = { a: serve, b: serve };
  await using client = clientOf(hosts, { clock });
  await client.put("k", "1");
  let refusalCount = 0;
  const paths: string[] = [];
  hosts.a = (request) => ++refusalCount > 3 ? serve(request) : down();
  hosts.b = ({ url }) => {
    paths.push(new URL(url).pathname);
    return new Response("<html>", { status: 503 });
  };
  await settle(clock, client.get("k"));
  const attempt = ["/v3/maintenance/status", "/v3/kv/range"];
  assertEquals(paths, [...attempt, ...attempt, ...attempt]);
});

Deno.test("FetchTransport leaves a gateway that reports an outage after one attempt", async () => {
  const clock = new TurningClock();
  const { serve } = clusterOf(1n);
  const paths: string[] = [];
  const slow503 = (request) => {
    paths.push(new URL(request.url).pathname);
    const sent = new Promise((resolve) => clock.after(2_000, resolve));
    return abortable(sent.then(() => new Response("<html>", { status: 503 })), request.signal);
  };
  const hosts = { a: serve, b: slow503, c: serve };
  await using client = clientOf(hosts, { clock });
  await client.put("k", "1");
  hosts.a = down;
  const put = track(client.put("k", "2"));
  const startMs = clock.nowMs();
  while (put.state === "pending") await turn(), clock.advance(50);
  assertEquals({ state: put.state, requests: paths.length }, { state: "resolved", requests: 2 });
  assertLessOrEqual(clock.nowMs() - startMs, 2 * 2_000 + 500);
});

Deno.test("FetchTransport writes nothing to another cluster whose gateway responds with a page", async () => {
  const clock = new TurningClock();
  const [ours, other] = [clusterOf(1n), clusterOf(2n)];
  const hosts = { a: ours.serve, b: onlyPuts(other, 200, "<html>") };
  await using client = clientOf(hosts, { clock });
  await client.put("k", "1");
  await settle(clock, leaveFirst(client, hosts));
  let probeCount = 0;
  hosts.b = (request) => {
    if (++probeCount > 8) hosts.a = ours.serve;
    return onlyPuts(other, 200, "<html>")(request);
  };
  await settle(clock, client.put("k", "2", { deadlineMs: 60_000 }));
  assertEquals({ ours: ours.writeCount(), other: other.writeCount() }, { ours: 2, other: 0 });
});

for (const status of [403, 503]) {
  Deno.test(`FetchTransport sends no password to another cluster behind ${status} pages`, async () => {
    using _hashes = cheapHashes();
    const [ours, other] = [clusterOf(1n), clusterOf(2n)];
    for (const cluster of [ours, other]) await enableAuth(cluster, ROOT.password);
    let checkCount = 0;
    const b = (request) => {
      // Each check of the gateway starts with this path.
      if (request.url.endsWith("/maintenance/status") && ++checkCount > 3) hosts.a = ours.serve;
      return /\/v3\/kv\/|authenticate/.test(request.url)
        ? other.serve(request)
        : new Response("<html>", { status });
    };
    const hosts = { a: ours.serve, b };
    await using client = clientOf(hosts, ROOT);
    await client.put("k", "1");
    hosts.a = down;
    await client.get("k", { deadlineMs: 60_000 });
    assertEquals(other.paths.filter((path) => path.endsWith("/authenticate")), []);
  });
}

Deno.test("FetchTransport does not repeat a write that a gateway's 404 may have followed", async () => {
  const { serve, paths } = clusterOf(1n);
  const losesResponses = {
    serve: (request) => serve(request).then(() => new Response("<html>", { status: 404 })),
  };
  const hosts = { a: serve, b: onlyPuts(losesResponses) };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  await leaveFirst(client, hosts);
  await assertRejects(() => client.put("k", "2", { deadlineMs: 1_000 }), KvorumError);
  assertLessOrEqual(paths.filter((path) => path === "/v3/kv/put").length, 2);
});

Deno.test("FetchTransport waits for no further probe at a gateway that has recovered", async () => {
  const clock = new TurningClock();
  const { serve } = clusterOf(1n);
  const hosts = { a: serve, b: serve };
  await using client = clientOf(hosts, { clock });
  await client.put("k", "1");
  hosts.a = down;
  hosts.b = () => {
    // A member that is cut off responds to this probe only after seconds.
    hosts.b = (request) =>
      request.url.endsWith("/auth/status")
        ? abortable(new Promise(() => {}), request.signal)
        : serve(request);
    return new Response("<html>", { status: 502 });
  };
  const get = track(client.get("k"));
  const startMs = clock.nowMs();
  while (get.state === "pending") await turn(), clock.advance(10);
  assertEquals(get.state, "resolved");
  assertLessOrEqual(clock.nowMs() - startMs, 2_000);
});

for (const names of [["a"], ["a", "b"], ["a", "b", "c"]]) {
  Deno.test(`FetchTransport follows a restored cluster at ${names.length} URLs`, async () => {
    using _hashes = cheapHashes();
    for (const hasLogins of [false, true]) {
      const [old, restored] = [clusterOf(1n), clusterOf(2n)];
      for (const each of hasLogins ? [old, restored] : []) await enableAuth(each, ROOT.password);
      const hosts = Object.fromEntries(names.map((name) => [name, old.serve]));
      await using client = clientOf(hosts, hasLogins ? ROOT : {});
      let replacedCount = 0;
      client.status.addEventListener("replaced", () => replacedCount++);
      await client.put("k", "1");
      for (const name of names) hosts[name] = restored.serve;
      await client.put("k", "2");
      assertEquals([restored.writeCount(), replacedCount], [1, 1]);
    }
  });
}

Deno.test("FetchTransport does not repeat a write in doubt at a restored cluster", async () => {
  const [old, restored] = [clusterOf(1n), clusterOf(2n)];
  const hosts = { a: old.serve, b: old.serve };
  await using client = clientOf(hosts);
  await client.put("k", "1");
  hosts.a = () => (hosts.a = hosts.b = restored.serve, down());
  await assertRejects(() => client.put("k", "2"), OutcomeUnknownError, "restored");
  await client.put("k", "3");
  assertEquals(restored.writeCount(), 1);
});
