/**
 * Memory follows live data, not elapsed time. Each round overwrites the whole store and compacts
 * it, beside watchers that stay and clients that come and go.
 */
import { assert } from "@std/assert";
import {
  connect,
  FetchTransport,
  type KvorumClient,
  lock,
  Presence,
} from "../../src/client/mod.ts";
import { create } from "../../src/proto/codec.ts";
import { WatchCreateRequest, WatchRequest, WatchResponse } from "../../src/proto/watch.ts";
import { retainedBytes } from "../support/heap.ts";
import { sized } from "../support/size.ts";
import { type Host, HOSTS } from "./hosts.ts";

const KEY_COUNT = 40;
const VALUE = new Uint8Array(50_000).fill(1);
const STORE_BYTES = KEY_COUNT * VALUE.length;
const ROUNDS = 20;
const LAGGING_WATCHES = 20;
/** The heap is compared between two spans of this many rounds, by their lowest values. */
const SPAN = 3;
/** Between the spans, ten times the store is written. One kept segment per round exceeds this. */
const GROWTH_BYTES_MAX = 2 * STORE_BYTES;

/** An open watch. */
interface Watcher extends AsyncDisposable {
  /** Waits for the next event. */
  read(): Promise<unknown>;
}

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

async function watchWith(client: KvorumClient, key: string): Promise<Watcher> {
  const watch = client.watch(key);
  await watch.opened();
  const batches = watch[Symbol.asyncIterator]();
  return { read: () => batches.next(), [Symbol.asyncDispose]: () => client.close() };
}

/** Opens a watch on each protocol that the host has. */
const PROTOCOLS: Record<string, (host: Host, key: string) => Promise<Watcher> | undefined> = {
  webSocket: (host, key) => watchWith(host.connect(), key),
  json(host, key) {
    // Like a real connection, it cancels the response when the request is aborted.
    const fetch = async (request: Request) => {
      const response = await host.fetch(request);
      const { signal } = request;
      return new Response(response.body!.pipeThrough(new TransformStream(), { signal }), response);
    };
    const transport = new FetchTransport(["http://127.0.0.1:2379"], { fetch });
    return watchWith(connect([], { transport }), key);
  },
  async eventStream({ fetch }, key) {
    const headers = { accept: "text/event-stream" };
    const { body } = await fetch(new Request(`http://127.0.0.1/v3/watch?key=${key}`, { headers }));
    const reader = body!.getReader();
    await reader.read();
    return { read: () => reader.read(), [Symbol.asyncDispose]: () => reader.cancel() };
  },
  grpc: (host, key) =>
    host.grpc?.().then(async (client) => {
      const call = client.open("/etcdserverpb.Watch/Watch");
      call.send(WatchRequest, { createRequest: create(WatchCreateRequest, { key: bytes(key) }) });
      await call.next(WatchResponse);
      return {
        read: () => call.next(WatchResponse),
        [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
      };
    }),
};

async function watchEverywhere(host: Host, key: string): Promise<Watcher[]> {
  const opened = await Promise.all(Object.values(PROTOCOLS).map((open) => open(host, key)));
  return opened.filter((watcher) => watcher !== undefined);
}

/** Observes an election over JSON. The server keeps the first response while it waits. */
async function observeElection({ fetch }: Host, client: KvorumClient): Promise<AsyncDisposable> {
  const { id } = await client.leases.grant(600);
  await client.put(`primary/${id.toString(16)}`, "a", { lease: id });
  const body = JSON.stringify({ name: btoa("primary") });
  const url = "http://127.0.0.1/v3/election/observe";
  const reader = (await fetch(new Request(url, { method: "POST", body }))).body!.getReader();
  await reader.read();
  reader.read();
  return { [Symbol.asyncDispose]: () => reader.cancel() };
}

/** A client that takes a lock, is present and watches, and then leaves. */
async function visit(host: Host, writer: KvorumClient): Promise<void> {
  await using client = host.connect();
  await using _presence = await Presence.join(client, "room", "here");
  const watchers = await watchEverywhere(host, "data/0");
  await lock(client, "editor", () => writer.put("data/0", VALUE));
  for (const watcher of watchers) {
    await watcher.read();
    await watcher[Symbol.asyncDispose]();
  }
}

// The hosts share the code that holds events, so the gate leaves all but one to the full run.
for (const [name, open] of Object.entries(HOSTS).slice(0, sized(1, Infinity))) {
  Deno.test(`The heap of ${name} stays level over ${ROUNDS} times its data`, async () => {
    await using stack = new AsyncDisposableStack();
    const host = await open(stack);
    const writer = stack.use(host.connect());
    stack.use(await Presence.join(writer, "room", "always", { ttlSeconds: 600 }));
    stack.use(await observeElection(host, writer));

    // These watchers never read. Once their buffers are full, each round queues a small event.
    for (const watcher of await watchEverywhere(host, "unread")) stack.use(watcher);
    for (let i = 0; i < 8; i++) await writer.put("unread", VALUE);
    // Each group of these receives one event, in its own round, and then stays idle.
    const idle: Watcher[][] = [];
    for (let round = 0; round < ROUNDS; round++) {
      idle.push((await watchEverywhere(host, `idle/${round}`)).map((it) => stack.use(it)));
    }

    const heap: number[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      await writer.put("unread", "");
      await writer.put(`idle/${round}`, "");
      await Promise.all(idle[round].map((watcher) => watcher.read()));
      for (const watcher of idle[round]) watcher.read().catch(() => "closed at the end");
      await visit(host, writer);
      for (let i = 0; i < KEY_COUNT; i++) await writer.put(`data/${i}`, VALUE);
      const { revision } = await writer.put("end", "");
      await writer.compact(revision, { physical: true });
      if (round % (ROUNDS / 2) >= ROUNDS / 2 - SPAN) heap.push(await retainedBytes());
    }

    const growthBytes = Math.min(...heap.slice(SPAN)) - Math.min(...heap.slice(0, SPAN));
    const megabytes = heap.map((byteCount) => (byteCount / 1e6).toFixed(1)).join(" ");
    assert(
      growthBytes < GROWTH_BYTES_MAX,
      `The heap grew by ${growthBytes} bytes: ${megabytes} MB`,
    );
  });
}

for (const [name, open] of Object.entries(HOSTS)) {
  Deno.test(`A compaction of ${name} copies no history per lagging watch`, async () => {
    await using stack = new AsyncDisposableStack();
    const client = stack.use((await open(stack)).connect());
    const { revision: startRevision } = await client.put("start", "");
    for (let i = 0; i < KEY_COUNT; i++) await client.put(`data/${i}`, VALUE);
    for (let i = 0; i < LAGGING_WATCHES; i++) {
      await client.watch({ prefix: "data/" }, { startRevision }).opened();
    }
    const { revision } = await client.put("end", "");
    // Watches take turns, so the others have used up their credit when this one has read it all.
    for await (const batch of client.watch({ prefix: "" }, { startRevision })) {
      if (batch.revision === revision) break;
    }
    const before = await retainedBytes();
    await client.compact(revision, { physical: true });
    const growthBytes = await retainedBytes() - before;
    assert(growthBytes < GROWTH_BYTES_MAX, `The heap grew by ${growthBytes} bytes`);
  });
}
