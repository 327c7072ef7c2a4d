/**
 * The contract of `Network` and `Socket`. It uses no Deno API, so it also runs on Node.js and Bun.
 */
import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  closeQuietly,
  type Listener,
  type Network,
  remoteOfSocket,
  type Socket,
  type SocketAddress,
  writeAll,
} from "../../../src/net/sockets/socket.ts";

const MIB = 1_048_576;
/** Several times what the kernel buffers for one connection. */
const BUFFERED_BYTES_MAX = 96 * MIB;
/** A write that takes this long counts as blocked. A slow machine can only end the search early. */
const BLOCKED_MS = 200;

/** Two connected sockets, and how they were made. */
interface Pair {
  readonly network: Network;
  readonly address: SocketAddress;
  readonly listener: Listener;
  readonly client: Socket;
  readonly server: Socket;
  /** Aborts the signal with which the client connected. */
  readonly dial: AbortController;
}

function pattern(length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = i % 251;
  return bytes;
}

/** Reads to the end of the stream, checks the bytes against `pattern`, and returns their number. */
async function readPattern(socket: Socket, bufferBytes = 65_536): Promise<number> {
  const buffer = new Uint8Array(bufferBytes);
  let total = 0;
  for (let count; (count = await socket.read(buffer)) !== null; total += count) {
    assert(count > 0, "A read returned no bytes");
    for (let i = 0; i < count; i++) {
      if (buffer[i] !== (total + i) % 251) throw new Error(`Byte ${total + i} is wrong`);
    }
  }
  return total;
}

async function sendPattern(socket: Socket, length: number): Promise<void> {
  await writeAll(socket, pattern(length));
  await socket.closeWrite();
}

async function isBlocked(write: Promise<unknown>): Promise<boolean> {
  let timer;
  const blocked = new Promise<boolean>((resolve) => timer = setTimeout(resolve, BLOCKED_MS, true));
  return await Promise.race([write.then(() => false), blocked]).finally(() => clearTimeout(timer));
}

async function codeOf(attempt: () => Promise<unknown>): Promise<string> {
  return (await assertRejects(attempt) as { code: string }).code;
}

/** The checks, by title. */
export const SOCKET_CHECKS: Readonly<Record<string, (pair: Pair) => Promise<void>>> = {
  async "delivers bytes in order in both directions at once"({ client, server }) {
    const [up, down] = await Promise.all([
      readPattern(server, 1_021),
      readPattern(client, MIB),
      sendPattern(client, MIB + 1),
      sendPattern(server, 3 * MIB),
    ]);
    assertEquals([up, down], [MIB + 1, 3 * MIB]);
  },

  async "reports exactly the bytes that a write has sent"({ client, server }) {
    const received = readPattern(server);
    const sent = await client.write(pattern(8 * MIB));
    await client.closeWrite();
    assert(sent > 0);
    assertEquals(await received, sent);
  },

  async "blocks the writer while the reader does not read, and resumes it"({ client, server }) {
    const chunk = pattern(251 * 1_024);
    let sent = chunk.length;
    let write;
    while (!await isBlocked(write = writeAll(client, chunk))) {
      sent += chunk.length;
      assert(sent < BUFFERED_BYTES_MAX, `The reader has buffered ${sent} bytes`);
    }
    const [received] = await Promise.all([
      readPattern(server),
      write.then(() => client.closeWrite()),
    ]);
    assertEquals(received, sent);
  },

  async "responds after the client has closed its sending direction"({ client, server }) {
    await sendPattern(client, 10);
    assertEquals(await readPattern(server), 10);
    await new Promise((resolve) => setTimeout(resolve, 10));
    await sendPattern(server, 20);
    assertEquals(await readPattern(client), 20);
  },

  async "delivers what the peer wrote before it closed"({ client, server }) {
    await writeAll(client, pattern(10_000));
    client.close();
    assertEquals(await readPattern(server, 999), 10_000);
    assertEquals(await server.read(new Uint8Array(1)), null);
  },

  async "ends a pending read when it is closed"({ client }) {
    const pending = client.read(new Uint8Array(1));
    client.close();
    // Deno rejects, and Node.js reports the end of the stream.
    assertEquals(await pending.catch(() => null), null);
  },

  async "rejects writes to a peer that has closed"({ client, server }) {
    server.close();
    await assertRejects(async () => {
      const chunk = pattern(65_536);
      for (let sent = 0; sent < BUFFERED_BYTES_MAX;) sent += await client.write(chunk);
    });
  },

  async "keeps a connection after its listener closes and its dial is aborted"(pair) {
    const { network, address, listener, client, server, dial } = pair;
    dial.abort();
    await listener.close();
    await listener.close();
    const expected = "path" in address ? "ENOENT" : "ECONNREFUSED";
    assertEquals(await codeOf(() => network.connect(address)), expected);
    await sendPattern(client, 10);
    assertEquals(await readPattern(server), 10);
  },

  async "rejects a second listener with the system's code"({ network, address }) {
    const handlers = { onConnection: closeQuietly, onFailure() {} };
    assertEquals(await codeOf(() => network.listen(address, handlers)), "EADDRINUSE");
  },

  async "names the peer, and does not dial with an aborted signal"({ network, address, server }) {
    const isTcp = "port" in address;
    assertEquals(remoteOfSocket(server), {
      address: isTcp ? "127.0.0.1" : "",
      certificateName: "",
    });
    if (isTcp) await assertRejects(() => network.connect(address, AbortSignal.abort()));
  },
};

/** Runs one of the checks on a new connection to `address`, which must be free. */
export async function checkSockets(
  title: string,
  network: Network,
  address: SocketAddress,
): Promise<void> {
  const accepted = Promise.withResolvers<Socket>();
  const sockets: Socket[] = [];
  const listener = await network.listen(address, {
    onConnection(socket) {
      sockets.push(socket);
      accepted.resolve(socket);
    },
    onFailure: accepted.reject,
  });
  try {
    const dial = new AbortController();
    const client = await network.connect(address, dial.signal);
    sockets.push(client);
    const server = await accepted.promise;
    await SOCKET_CHECKS[title]({ network, address, listener, client, server, dial });
  } finally {
    sockets.forEach(closeQuietly);
    await listener.close();
  }
}
