/**
 * Uses a server before and after its connections have died, and then must exit.
 * Arguments: a key of `USES`, and the URL. It prints a line after each step, and waits for the end
 * of its input in between.
 */
import { once } from "node:events";
import process from "node:process";
import { connect, FetchTransport } from "../../src/client/mod.ts";
import { dialWebSocket } from "../../src/net/channel/web_socket_channel.ts";
import { FetchConnections } from "../../src/platform/fetch_connections.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { MULTIPLEX_PATH } from "../../src/proto/multiplex/numbers.ts";

const [use, url] = process.argv.slice(2);
const deadlineMs = 60_000;

async function untilDead() {
  process.stdout.write("connected\n");
  await once(process.stdin.resume(), "end");
}

async function putTwice(client, valueBytes = 1) {
  await client.put("k", "");
  await untilDead();
  const puts = Array.from({ length: 12 }, () => client.put("k", new Uint8Array(valueBytes)));
  await Promise.all(puts);
  await client.close();
}

function dial() {
  const channel = dialWebSocket(url, MULTIPLEX_PATH);
  return new Promise((resolve, onClose) =>
    channel.start({ onOpen: () => resolve(channel), onMessage() {}, onClose })
  );
}

const overFetch = () =>
  connect([], { deadlineMs, transport: new FetchTransport([url], { attemptTimeoutMs: 1_000 }) });

const USES = {
  socket: () => putTwice(connect(url, { deadlineMs, silenceTimeoutMs: 500 })),
  fetch: () => putTwice(overFetch()),
  /** More than the kernel buffers, so that the dead connection keeps an unfinished write. */
  upload: () => putTwice(connect(url, { deadlineMs, silenceTimeoutMs: 1_000 }), 1_000_000),
  /** Reports the version of HTTP before, during and after the fallback. */
  async versions() {
    const clock = new ManualClock();
    const connections = new FetchConnections(clock);
    const version = async () => {
      const response = await connections.fetch(url, (init) => fetch(`${url}/version`, init));
      await response.text();
      return response.headers.get("x-version");
    };
    const versions = [await version()];
    connections.onSilence(url);
    versions.push(await version());
    clock.advance(30_000);
    process.stdout.write(`${[...versions, await version()]}\n`);
  },
  /** The connections stay alive. */
  async put() {
    const client = connect(url, { deadlineMs });
    await client.put("k", "");
    await client.close();
  },
  /** As a member dials its peers. The program's own dispatcher must see both requests. */
  async peer() {
    const name = Symbol.for("undici.globalDispatcher.2");
    let dispatchCount = 0;
    const original = WebSocket && globalThis[name];
    const isWrapped = navigator.userAgent.startsWith("Node.js");
    if (isWrapped) {
      globalThis[name] = original.compose(
        (next) => (options, handler) => (dispatchCount++, next(options, handler)),
      );
    }
    const first = await dial();
    await untilDead();
    first.close(1000, "");
    (await dial()).close(1000, "");
    if (isWrapped && dispatchCount !== 2) process.exit(3);
  },
};

await USES[use]();
process.stdout.write("done\n");
