/** `syncEndpoints` on both transports, in virtual time. */
import { assertEquals } from "@std/assert";
import { SeededPrng } from "../../src/base/prng.ts";
import { connect, FetchTransport, KvorumError, syncEndpoints } from "../../src/client/mod.ts";
import { channelPair } from "../../src/net/channel/channel.ts";
import { DialledWebSocket } from "../../src/net/websocket/dialled_web_socket.ts";
import { abortable } from "../../src/platform/abortable.ts";
import { createFetchHandler } from "../support/fetch_handler.ts";
import { LocalMember } from "../support/local_member.ts";
import { TurningClock } from "../support/manual_clock.ts";
import { MultiplexServer } from "../support/multiplex_server.ts";
import { track } from "../support/virtual_time.ts";
import { captureWarnings } from "../support/warnings.ts";
import { turn } from "./recipes/fixture.ts";

/** A client of `urls`. Hosts that `hosts` does not map to a cluster are silent. */
function rigOf(via: string, ...urls: string[]) {
  const clock = new TurningClock();
  const stack = new AsyncDisposableStack();
  const [ours, other] = [1n, 2n].map((clusterId) => {
    const backend = Object.defineProperty(new LocalMember(clock), "clusterId", {
      value: clusterId,
    });
    const sockets = stack.use(new MultiplexServer({ backend }));
    return { backend, sockets, serve: createFetchHandler({ backend }) };
  });
  const hosts = { given: ours };
  const dialled = new Set<string>();
  const channels = [];
  const reach = (text: string) => {
    const { protocol, hostname } = new URL(text.replace(/^ws/, "http"));
    dialled.add(`${protocol}//${hostname}`);
    return hosts[hostname];
  };
  const webSocket = (text: string) => {
    const channel = reach(text)?.sockets.connect() ?? channelPair()[0];
    channels.push(channel);
    return new DialledWebSocket(channel);
  };
  const fetch = (request: Request) =>
    reach(request.url)?.serve(request) ?? abortable(new Promise(() => {}), request.signal);
  const transport = via === "fetch" ? new FetchTransport(urls, { clock, fetch }) : undefined;
  const client = stack.use(connect(urls, { clock, prng: new SeededPrng(1), webSocket, transport }));
  async function pass(durationMs: number) {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 100) await turn(), clock.advance(100);
    await turn();
  }
  return {
    client,
    ours,
    other,
    hosts,
    dialled,
    pass,
    /** Sets the voters' URLs. A learner advertises one too. */
    advertise(...clientUrls: string[]) {
      const member = { id: 1n, name: "", peerUrls: [] };
      ours.backend.machine.members.list = () => [
        { ...member, clientUrls, isLearner: false },
        { ...member, clientUrls: ["https://learner"], isLearner: true },
      ];
    },
    /** Lets only this host work. Returns the hosts that the client tries until a read succeeds. */
    async failOverTo(host: string) {
      for (const name of Object.keys(hosts)) if (hosts[name] === ours) delete hosts[name];
      hosts[host] = ours;
      for (const channel of channels.splice(0)) channel.close(1000, "");
      dialled.clear();
      const get = track(client.get("k"));
      for (let i = 0; i < 100 && get.state === "pending"; i++) await pass(100);
      assertEquals(get.state, "resolved");
      return [...dialled];
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

for (const via of ["a WebSocket", "fetch"]) {
  Deno.test(`syncEndpoints() over ${via} adds only URLs that lead to its cluster`, async () => {
    await using it = rigOf(via, "http://given");
    Object.assign(it.hosts, { a: it.other, z: it.ours });
    it.advertise("http://a", "http://silent", "http://z");
    syncEndpoints(it.client);
    await it.pass(4_000);
    assertEquals((await it.failOverTo("z")).filter((url) => url !== "http://given"), ["http://z"]);
    assertEquals((await it.failOverTo("given")).at(-1), "http://given");
  });

  Deno.test(`syncEndpoints() over ${via} follows a replaced member`, async () => {
    await using it = rigOf(via, "http://given");
    Object.assign(it.hosts, { old: it.ours, successor: it.ours });
    it.advertise("http://old");
    syncEndpoints(it.client, { intervalMs: 1_000 });
    await it.pass(500);
    it.advertise("http://successor");
    await it.pass(1_000);
    const tried = await it.failOverTo("successor");
    assertEquals(tried.filter((url) => url !== "http://given"), ["http://successor"]);
  });

  Deno.test(`syncEndpoints() over ${via} dials no plain URL after TLS, and no unusable one`, async () => {
    await using it = rigOf(via, "https://given");
    it.advertise(
      "http://a",
      "https://b",
      "https://0.0.0.0:1",
      "https://u@c",
      "unix://d",
      "https://:",
    );
    syncEndpoints(it.client);
    await it.pass(4_000);
    assertEquals([...it.dialled], ["https://given", "https://b"]);
  });

  Deno.test(`syncEndpoints() over ${via} dials no plain URL if any given URL has TLS`, async () => {
    await using it = rigOf(via, "http://given", "https://given");
    it.advertise("http://a", "https://b");
    syncEndpoints(it.client);
    await it.pass(4_000);
    assertEquals([...it.dialled].filter((url) => !url.endsWith("given")), ["https://b"]);
  });

  Deno.test(`connect() and syncEndpoints() over ${via} need no URL.canParse`, async () => {
    const statics = Object.getOwnPropertyDescriptors(URL);
    using _ = { [Symbol.dispose]: () => void Object.defineProperties(URL, statics) };
    Object.assign(URL, { canParse: undefined, parse: undefined });
    await using it = rigOf(via, "http://given");
    it.hosts.b = it.ours;
    it.advertise("http://b", "http://:");
    syncEndpoints(it.client);
    await it.pass(500);
    assertEquals((await it.failOverTo("b")).at(-1), "http://b");
  });
}

Deno.test("syncEndpoints() reports each outage, a denial once, and nothing after its end", async () => {
  await using it = rigOf("a WebSocket", "http://given");
  const outage = new KvorumError("UNAVAILABLE", "down", { retryable: true });
  const denial = new KvorumError("PERMISSION_DENIED", "denied");
  const failures = [outage, outage, denial, denial, outage, denial];
  let callCount = 0;
  it.client.transport.call = () => Promise.reject(failures[callCount++] ?? denial);
  const errors = [];
  const stop = new AbortController();
  const onError = (error) => errors.push(error);
  syncEndpoints(it.client, { intervalMs: 100, signal: stop.signal, onError });
  await it.pass(500);
  stop.abort();
  await it.pass(500);
  assertEquals([errors, callCount], [[outage, outage, denial, outage], 6]);

  using warnings = captureWarnings();
  syncEndpoints(it.client, { intervalMs: 100 });
  await it.pass(500);
  assertEquals(warnings.lines.map((line) => /keeps its endpoints: denied/.test(line)), [true]);
  await it.client.close();
  const closedCount = callCount;
  await it.pass(500);
  assertEquals(callCount, closedCount);
});
