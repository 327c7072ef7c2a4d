import { assertEquals, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import {
  alarms,
  connect,
  FetchTransport,
  type FetchTransportOptions,
  type KvorumClient,
  KvorumError,
  memberUpdate,
  moveLeader,
  OutcomeUnknownError,
  snapshot,
} from "../../src/client/mod.ts";
import { KV } from "../../src/proto/kv.ts";
import { create } from "../../src/proto/codec.ts";
import { REQUEST_IDENTITY_HEADER } from "../../src/proto/request_identity.ts";
import { TurningClock } from "../support/manual_clock.ts";
import { turn } from "./recipes/fixture.ts";

/** A request that stays pending until the test settles it. */
interface PendingRequest {
  readonly request: Request;
  readonly respond: (response: Response) => void;
  readonly fail: (error: Error) => void;
}

interface Fixture {
  readonly client: KvorumClient;
  readonly clock: TurningClock;
  readonly requests: readonly PendingRequest[];
  /** Advances the clock in steps, running pending tasks after each. */
  readonly pass: (durationMs: number) => Promise<void>;
}

/**
 * A client whose requests the test handles. Unless `isSilent`, its servers confirm that they
 * deduplicate, and respond to every status request; silent ones respond only to that which precedes
 * a first write. No response has a cluster ID.
 */
function fixture(
  urls: readonly string[],
  options: FetchTransportOptions = {},
  isSilent = false,
): Fixture {
  const clock = new TurningClock();
  const startMs = clock.nowMs();
  const requests: PendingRequest[] = [];
  const fetch = (request: Request) =>
    new Promise<Response>((respond, fail) => {
      if (!isSilent && request.headers.get(REQUEST_IDENTITY_HEADER) === "probe") {
        return respond(errorResponse(3, `kvorum: malformed ${REQUEST_IDENTITY_HEADER}`));
      }
      const isStatus = request.url.endsWith("/v3/maintenance/status");
      if (isStatus && (!isSilent || clock.nowMs() === startMs)) return respond(Response.json({}));
      requests.push({ request, respond, fail });
      request.signal.addEventListener("abort", () => fail(request.signal.reason));
    });
  const transport = new FetchTransport(urls, { clock, fetch, ...options });
  const client = connect([], { transport, clock });
  const pass = async (durationMs: number) => {
    await turn();
    for (let passedMs = 0; passedMs < durationMs; passedMs += 10) {
      clock.advance(10);
      await turn();
    }
  };
  return { client, clock, requests, pass };
}

function errorResponse(code: number, message: string): Response {
  return Response.json({ error: message, code, message }, { status: 503 });
}

Deno.test("FetchTransport allows extra time to upload a large request", async () => {
  const { client, requests, pass } = fixture(["http://a/", "http://b/"]);
  const put = client.put("k", new Uint8Array(300_000));
  // In JSON it is a third larger.
  await pass(6_900);
  assertEquals(requests.length, 1);
  await pass(200);
  assertEquals(requests.length, 2);
  requests[1].respond(Response.json({ header: { revision: "2" } }));
  await put;
  await client.close();
});

Deno.test("FetchTransport retries a write on each server in turn, with one request identity", async () => {
  const { client, clock, requests, pass } = fixture([
    "http://a/",
    "http://b/below",
    "http://c:2379",
  ]);
  const put = client.put("k", "v");
  await pass(3_000);
  assertEquals(requests.length, 1, "it had three seconds");
  await pass(20);
  requests[1].respond(errorResponse(14, "etcdserver: no leader"));
  await pass(40);
  requests[2].respond(new Response("<h1>Welcome</h1>"));
  await pass(80);
  requests[3].respond(Response.json({ header: { revision: "7" } }));
  assertEquals((await put).revision, 7);
  assertEquals(
    requests.map(({ request }) => request.url),
    [
      "http://a/v3/kv/put",
      "http://b/below/v3/kv/put?kvorum-age-ms=3020",
      "http://c:2379/v3/kv/put?kvorum-age-ms=3060",
      "http://a/v3/kv/put?kvorum-age-ms=3140",
    ],
  );
  const identities = requests.map(({ request }) => request.headers.get(REQUEST_IDENTITY_HEADER));
  assertEquals(new Set(identities).size, 1);
  const next = client.put("k", "w");
  await turn();
  requests[4].respond(Response.json({ header: {} }));
  await next;
  const second = requests[4].request.headers.get(REQUEST_IDENTITY_HEADER);
  assertEquals([identities[0], second].map((identity) => identity?.split("-")[1]), ["1", "2"]);
  assertEquals(clock.timers, 0);
  await client.close();
});

Deno.test("FetchTransport keeps a deadline, and reports a sent write as unknown", async () => {
  const { client, clock, requests, pass } = fixture(["http://a", "http://b"], {}, true);
  const options = { deadlineMs: 5_000 };
  const get = assertRejects(() => client.get("k", options), KvorumError);
  const put = assertRejects(() => client.put("k", "v", options), OutcomeUnknownError);
  await pass(4_990);
  assertEquals(requests.length, 4);
  await pass(10);
  const { name, code, message } = await get;
  assertEquals([name, code], ["KvorumError", "DEADLINE_EXCEEDED"]);
  assertStringIncludes(message, "no response before the deadline: http://a is not responding");
  assertEquals((await put).code, "DEADLINE_EXCEEDED");
  assertEquals(clock.timers, 0);
  await client.close();
});

Deno.test("FetchTransport fails over once from a silent server, however many calls time out", async () => {
  const { client, requests, pass } = fixture(["http://a", "http://b", "http://c"]);
  const gets = Array.from({ length: 3 }, () => client.get("k"));
  const states: string[] = [];
  for (const durationMs of [3_020, 3_040, 3_080]) {
    await pass(durationMs);
    states.push(client.status.state);
  }
  assertEquals(states, ["connecting", "connecting", "lost"]);
  assertEquals(requests.map(({ request }) => new URL(request.url).host).join(""), "aaabbbcccaaa");
  for (const { respond } of requests.slice(-3)) respond(Response.json({ header: {} }));
  await Promise.all(gets);
  assertEquals(client.status.state, "connected");
  await client.close();
});

Deno.test("FetchTransport does not blame a server for a short deadline", async () => {
  const { client, pass } = fixture(["http://a"]);
  const get = assertRejects(() => client.get("k", { deadlineMs: 100 }), KvorumError);
  await pass(100);
  assertEquals([(await get).code, client.status.state], ["DEADLINE_EXCEEDED", "connecting"]);
  await client.close();
});

Deno.test("FetchTransport stops at once when the signal aborts, also during a backoff", async () => {
  const { client, clock, requests, pass } = fixture(["http://a"]);
  for (const isRefused of [false, true]) {
    const stop = new AbortController();
    const get = assertRejects(() => client.get("k", { signal: stop.signal }), Error, "aborted");
    await turn();
    const { request, respond } = requests[requests.length - 1];
    if (isRefused) respond(errorResponse(14, "etcdserver: no leader"));
    await turn();
    stop.abort(new Error("aborted"));
    await get;
    await assertRejects(() => client.get("k", { signal: stop.signal }), Error, "aborted");
    await pass(100);
    // A finished request is detached from the signal, which may live long.
    assertEquals([request.signal.aborted, requests.length], [!isRefused, isRefused ? 2 : 1]);
  }
  assertEquals(clock.timers, 0);
  await client.close();
});

Deno.test("FetchTransport holds back writes beyond the write window", async () => {
  const { client, requests } = fixture(["http://a"]);
  const puts = Array.from({ length: 1_002 }, () => client.put("k", ""));
  await turn();
  assertEquals(requests.length, 1_000);
  requests[1].respond(Response.json({ header: {} }));
  await puts[1];
  await turn();
  assertEquals(requests.length, 1_000, "the oldest write is still pending");
  requests[0].respond(Response.json({ header: {} }));
  await puts[0];
  await turn();
  assertEquals(requests.length, 1_002);
  for (const { respond } of requests.slice(2)) respond(Response.json({ header: {} }));
  await Promise.all(puts);
  await client.close();
});

Deno.test("FetchTransport sends a non-retryable call once, with its whole deadline", async () => {
  const { client, clock, requests } = fixture(["http://a", "http://b"]);
  const rows = [
    [() => requests[0].fail(new TypeError("reset")), "UNAVAILABLE"],
    [() => requests[1].respond(errorResponse(14, "etcdserver: request timed out")), "UNAVAILABLE"],
    [() => clock.advance(1_000), "DEADLINE_EXCEEDED"],
  ] as const;
  for (const [end, code] of rows) {
    const move = assertRejects(() => moveLeader(client, 5n), OutcomeUnknownError);
    await turn();
    clock.advance(9_000);
    end();
    assertEquals((await move).code, code);
  }
  const hosts = requests.map(({ request }) => new URL(request.url).host);
  assertEquals(hosts, ["a", "b", "a"], "but the next call goes elsewhere");
  const refused = assertRejects(() => moveLeader(client, 5n), KvorumError);
  await turn();
  requests[3].respond(errorResponse(9, "etcdserver: bad leader transferee"));
  assertEquals((await refused).name, "KvorumError");
  await client.close();
});

Deno.test("memberUpdate() is sent once, so that no delayed attempt can undo a later update", async () => {
  const { client, requests, pass } = fixture(["http://a", "http://b"]);
  const update = () => memberUpdate(client, 5n, ["http://new:2380"]);
  const failing = assertRejects(update, OutcomeUnknownError);
  await turn();
  requests[0].fail(new TypeError("reset"));
  await pass(500);
  assertEquals(requests.length, 1);
  await failing;
  await client.close();
});

Deno.test("FetchTransport reports a write as unknown if its retry is denied", async () => {
  const { client, requests, pass } = fixture(["http://a"]);
  const denied = errorResponse(7, "etcdserver: permission denied");
  const refused = assertRejects(() => client.put("k", "v"), KvorumError);
  await turn();
  requests[0].respond(denied.clone());
  assertEquals((await refused).name, "KvorumError");
  const unknown = assertRejects(() => client.put("k", "v"), OutcomeUnknownError);
  await turn();
  requests[1].fail(new TypeError("reset"));
  await pass(20);
  requests[2].respond(denied);
  assertEquals((await unknown).code, "PERMISSION_DENIED");
  const unsent = assertRejects(() => client.put("k", "v", { deadlineMs: 0 }), KvorumError);
  assertEquals([(await unsent).name, requests.length], ["KvorumError", 3]);
  await client.close();
});

Deno.test("FetchTransport logs in again at once after a rejected token, and then backs off", async () => {
  const { client, requests } = fixture(["http://a"], { user: "ann", password: "secret" });
  const get = assertRejects(() => client.get("k"), KvorumError);
  for (const token of ["old", "new"]) {
    await turn();
    requests.at(-1)!.respond(Response.json({ header: {}, token }));
    await turn();
    assertEquals(requests.at(-1)!.request.headers.get("authorization"), token);
    const refused = { code: 16, message: "etcdserver: invalid auth token" };
    requests.at(-1)!.respond(Response.json(refused, { status: 401 }));
  }
  await turn();
  assertEquals(requests.length, 4);
  await client.close();
  assertEquals((await get).code, "CANCELLED");
});

for (const [server, index] of Object.entries({ slow: 0, frozen: 1 })) {
  Deno.test(`FetchTransport with one URL logs in although the member is ${server}`, async () => {
    const login = { user: "ann", password: "secret", attemptTimeoutMs: 3_000 };
    const { client, requests, pass } = fixture(["http://a"], login);
    const get = client.get("k");
    await pass(4_000);
    assertEquals(requests.length, 2);
    requests[index].respond(Response.json({ header: {}, token: "accepted" }));
    await turn();
    assertEquals(requests[1 - index].request.signal.aborted, true);
    assertEquals(requests[2].request.headers.get("authorization"), "accepted");
    requests[2].respond(Response.json({ header: {} }));
    assertEquals(await get, null);
    await client.close();
  });
}

Deno.test("FetchTransport reports a write in flight as unknown when the client or a relay closes", async () => {
  const { client, requests } = fixture(["http://a"]);
  const write = () => assertRejects(() => client.put("k", "v"), OutcomeUnknownError);
  const closedBehind = write();
  await turn();
  requests[0].respond(errorResponse(1, "the client is closed"));
  assertEquals((await closedBehind).code, "CANCELLED");
  const [closed, read] = [write(), assertRejects(() => client.get("k"), KvorumError)];
  await turn();
  await client.close();
  assertEquals([(await closed).code, (await read).name], ["CANCELLED", "KvorumError"]);
  assertEquals((await assertRejects(() => client.put("k", "v"), KvorumError)).name, "KvorumError");
});

Deno.test("FetchTransport rejects a relayed call of another user", async () => {
  const { client: { transport }, requests } = fixture(["http://a"]);
  const request = create(KV.Range.request);
  const relayed = { client: 1n, sequence: 0, token: "another user's token" };
  const options = { deadlineMs: 1_000, relayed };
  const calls = [
    () => transport.call(KV.Range, request, () => {}, options),
    () => transport.open(KV.Range, request, relayed).next(),
  ];
  for (const call of calls) {
    assertEquals((await assertRejects(call, KvorumError)).code, "UNIMPLEMENTED");
  }
  assertEquals(requests.length, 0);
  await transport.close();
});

Deno.test("FetchTransport fails over from an unreachable server and from a proxy's error", async () => {
  const { client, requests, pass } = fixture(["http://a", "http://b"]);
  const watch = client.watch("k");
  await turn();
  requests[0].fail(new TypeError("refused"));
  await pass(20);
  const down = () => Response.json({ message: "Service Unavailable" }, { status: 503 });
  requests[1].respond(down());
  await pass(60);
  const get = client.get("k");
  await turn();
  requests[3].respond(down());
  await pass(20);
  assertEquals(requests.map(({ request }) => new URL(request.url).host).join(""), "abaab");
  requests[4].respond(Response.json({ header: {} }));
  await get;
  assertEquals(requests[2].request.headers.get("grpc-metadata-hasleader"), "true");
  await client.close();
  assertEquals([requests[2].request.signal.aborted, client.status.state], [true, "closed"]);
  await watch.close();
});

Deno.test("FetchTransport reassembles a stream's lines, and times out a silent stream", async () => {
  const { client, clock, requests } = fixture(["http://a"]);
  const reader = snapshot(client).getReader();
  const first = reader.read();
  await turn();
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  requests[0].respond(new Response(readable));
  const writer = writable.getWriter();
  const { signal } = requests[0].request;
  signal.addEventListener("abort", () => writer.abort(signal.reason));
  const line = new TextEncoder().encode('{"result":{"blob":"Bw=="}}\n');
  for (const byte of line) await writer.write(Uint8Array.of(byte));
  assertEquals((await first).value, Uint8Array.of(7));
  const next = assertRejects(() => reader.read(), KvorumError, "timed out without a message");
  await turn();
  clock.advance(1_500_000);
  await next;
  await client.close();
});

Deno.test("FetchTransport is lost once every server has failed", async () => {
  const { client, requests, pass } = fixture(["http://a", "http://b", "http://a/"]);
  const states: string[] = [];
  const get = client.get("k");
  let settled = 0;
  const settleNext = async (respond: (next: PendingRequest) => void) => {
    while (requests.length === settled) await pass(10);
    respond(requests[settled++]);
    await turn();
    states.push(client.status.state);
  };
  const refuse = ({ fail }: PendingRequest) => fail(new TypeError("refused"));
  await settleNext(refuse);
  await settleNext(refuse);
  await settleNext(({ respond }) => respond(Response.json({ header: {} })));
  assertEquals(await get, null);
  const next = assertRejects(() => client.get("k"), KvorumError);
  await settleNext(refuse);
  assertEquals(states, ["connecting", "lost", "connected", "connecting"]);
  await client.close();
  await next;
});

Deno.test("FetchTransport rejects an empty list and an invalid URL", () => {
  assertThrows(() => new FetchTransport([]), TypeError, "endpoints is empty");
  for (const wrong of [undefined, "http://a"]) {
    assertThrows(() => new FetchTransport(wrong), TypeError, "needs an array of URLs");
  }
  assertThrows(() => new FetchTransport(["nowhere"]), TypeError);
});

Deno.test("FetchTransport stays with a server that is busy or reports an election", async () => {
  const { client, requests, pass } = fixture(["http://a/", "http://b/"]);
  const get = client.get("k");
  const refusals = ["too many requests", "leader changed", "no leader"];
  for (const [i, message] of refusals.entries()) {
    await pass(100);
    requests[i].respond(errorResponse(14, `etcdserver: ${message}`));
  }
  await pass(100);
  requests[3].respond(Response.json({ header: { revision: "2" } }));
  await get;
  assertEquals(requests.map(({ request }) => new URL(request.url).host), ["a", "a", "a", "b"]);
  await client.close();
});

for (
  const [name, status, body, call] of [
    ["success with a header of its own", 200, { header: { ok: false } }, (it) => it.put("k", "")],
    ["success for a call that needs no header", 200, { status: "maintenance" }, alarms],
    ["missing route", 404, { message: "Not Found" }, (it) => it.get("k")],
  ]
) {
  Deno.test(`FetchTransport fails over from a gateway's ${name}`, async () => {
    const { client, requests, pass } = fixture(["http://a", "http://b"]);
    const calling = call(client);
    await pass(0);
    requests[0].respond(Response.json(body, { status }));
    await pass(500);
    assertEquals(requests.map(({ request }) => new URL(request.url).host), ["a", "b"]);
    requests[1].respond(Response.json({ header: {} }));
    await calling;
    await client.close();
  });
}

Deno.test("FetchTransport does not repeat a request that a gateway finds too large", async () => {
  const { client, requests, pass } = fixture(["http://a"]);
  const failing = assertRejects(() => client.put("k", ""), KvorumError, "too large for a proxy");
  await pass(0);
  requests[0].respond(new Response("<html></html>", { status: 413 }));
  await pass(500);
  assertEquals(requests.length, 1);
  await failing;
  await client.close();
});

Deno.test("FetchTransport reads a slow response until it stalls or the deadline passes", async () => {
  for (const [partCount, abortSecond] of [[5, 8], [20, 10]]) {
    const { client, requests, pass } = fixture(["http://a"]);
    const failing = assertRejects(() => client.get("k"), KvorumError);
    await pass(0);
    let body;
    const [{ request: { signal }, respond }] = requests;
    respond(new Response(new ReadableStream({ start: (controller) => body = controller })));
    signal.addEventListener("abort", () => body.error(signal.reason));
    let second = 0;
    for (; !signal.aborted; second++) {
      if (second <= partCount) body.enqueue(Uint8Array.of(32));
      await pass(1_000);
    }
    await client.close();
    await failing;
    assertEquals(second, abortSecond);
  }
});

/** Starts 40 puts, which take 3.2 MB as JSON. */
function burstOf(client) {
  const puts = Array.from({ length: 40 }, (_, i) => client.put(`${i}`, new Uint8Array(60_000)));
  return Promise.allSettled(puts);
}

const sentTo = (requests, pattern) => requests.filter(({ request }) => pattern.test(request.url));
const acknowledge = ({ respond }) => respond(Response.json({ header: { revision: "2" } }));

for (const probes of ["wait", "pass"]) {
  Deno.test(`FetchTransport sends a slow burst once, on a link where small probes ${probes}`, async () => {
    const { client, requests, pass } = fixture(["http://a", "http://b"]);
    const burst = burstOf(client);
    for (let step = 0; step < 6; step++) {
      await pass(980);
      for (const probe of probes === "pass" ? sentTo(requests, /member/) : []) {
        if ((await probe.request.clone().text()).length < 80_000) acknowledge(probe);
      }
    }
    // The large probe arrives last, but needs no commit.
    sentTo(requests, /member/).forEach(acknowledge);
    await pass(500);
    assertEquals(sentTo(requests, /put/).length, 40);
    requests.forEach(acknowledge);
    assertEquals((await burst).filter(({ reason }) => reason), []);
    await client.close();
  });
}

Deno.test("FetchTransport moves a burst and a renewal from a server that alone is silent", async () => {
  const { client, requests, pass } = fixture(["http://a", "http://b"]);
  const burst = burstOf(client);
  const renewal = assertRejects(() => client.leases.renew(1n), KvorumError, "closed");
  await pass(3_200);
  assertEquals(sentTo(requests, /\/b\/.*keepalive/).length, 1);
  sentTo(requests, /\/b\/.*member/).forEach(acknowledge);
  await pass(1_300);
  const moved = sentTo(requests, /\/b\/.*put/);
  assertEquals(moved.length, 40);
  moved.forEach(acknowledge);
  assertEquals((await burst).filter(({ reason }) => reason), []);
  await client.close();
  await renewal;
});

Deno.test("FetchTransport resends large writes on dead connections at their own timeout", async () => {
  const { client, requests, pass } = fixture(["http://a"]);
  const puts = Promise.all(["a", "b"].map((key) => client.put(key, new Uint8Array(300_000))));
  await pass(5_800);
  sentTo(requests, /member/).forEach(acknowledge);
  await pass(1_400);
  assertEquals(sentTo(requests, /put/).length, 4);
  requests.forEach(acknowledge);
  await puts;
  await client.close();
});

Deno.test("FetchTransport gives large writes the time that its early probe has taken", async () => {
  const { client, requests, pass } = fixture(["http://a"]);
  const puts = Promise.all(["a", "b"].map((key) => client.put(key, new Uint8Array(200_000))));
  await pass(4_500);
  assertEquals(sentTo(requests, /member/).map(({ request }) => request.signal.aborted), [true]);
  await pass(3_400);
  assertEquals(sentTo(requests, /put/).length, 2);
  requests.forEach(acknowledge);
  await puts;
  await client.close();
});

Deno.test("FetchTransport resends a burst whose connections to its only server are dead", async () => {
  const { client, requests, pass } = fixture(["http://a"]);
  const burst = burstOf(client);
  await pass(3_200);
  sentTo(requests, /member/).forEach(acknowledge);
  await pass(400);
  assertEquals(sentTo(requests, /put/).length, 80);
  requests.forEach(acknowledge);
  assertEquals((await burst).filter(({ reason }) => reason), []);
  await client.close();
});

Deno.test("FetchTransport moves a burst past two silent servers", async () => {
  const { client, requests, pass } = fixture(["http://a", "http://b", "http://c"]);
  const burst = burstOf(client);
  for (let step = 0; step < 44; step++) {
    await pass(250);
    sentTo(requests, /\/c\//).forEach(acknowledge);
  }
  assertEquals((await burst).filter(({ reason }) => reason), []);
  await client.close();
});
