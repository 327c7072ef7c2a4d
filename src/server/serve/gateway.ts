/** `kvorum gateway start`: etcd's stateless TCP proxy. It forwards bytes and terminates no TLS. */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { CommandError, reasonOf } from "../../base/command_error.ts";
import { durationFlag, type FlagSpec, parseFlags, partsOf, textFlag } from "../flags/flags.ts";
import { type ListenUrl, parseListenUrl } from "../flags/listen_url.ts";
import { fromProxyArguments } from "../flags/proxy_flags.ts";
import { group, noteUnsupported } from "../flags/unsupported_flags.ts";
import { createLogger, type Logger } from "./monitoring/log.ts";
import { LogOutputs } from "./monitoring/log_outputs.ts";
import { listenDualStack } from "../../net/sockets/dual_stack.ts";
import { NETWORK } from "../../net/sockets/network.ts";
import {
  closeQuietly,
  type Listener,
  readSome,
  type Socket,
  writeAll,
} from "../../net/sockets/socket.ts";

/** The flags of `kvorum gateway start`. */
export const GATEWAY_FLAGS: readonly FlagSpec[] = [
  textFlag("listen-addr", "HOST:PORT to listen on.", "127.0.0.1:23790"),
  textFlag("endpoints", "Comma-separated client addresses of the members.", "127.0.0.1:2379"),
  durationFlag(
    "retry-delay",
    "How long the gateway prefers the other endpoints after one has failed.",
    "1m",
  ),
];

const IGNORED = group("It applies to SRV discovery only.", {
  "discovery-srv-name": "string",
  "insecure-discovery": "boolean",
  "trusted-ca-file": "string",
});
const REFUSED = group("SRV discovery is not supported; list the members in --endpoints", {
  "discovery-srv": "string",
});
const SOURCE = "server/gateway";
const DIAL_MS = 5_000;
const BUFFER_BYTES = 16_384;

/**
 * Forwards each connection to one of the endpoints, in turn, until `signal` aborts.
 *
 * @returns the exit code
 * @throws {CommandError} for invalid flags, or an address that cannot be bound
 */
export async function gateway(args: readonly string[], signal: AbortSignal): Promise<number> {
  const flags = parseFlags([...GATEWAY_FLAGS, ...IGNORED, ...REFUSED], fromProxyArguments(args));
  await using outputs = new LogOutputs(["stderr"]);
  const logger = createLogger("info", outputs.write);
  for (const { msg, ...fields } of noteUnsupported(flags, [], IGNORED, REFUSED)) {
    logger.log("warn", SOURCE, msg, fields);
  }
  const endpoints = partsOf(flags.get("endpoints")).map((text) => addressOf("endpoints", text));
  if (endpoints.length === 0) throw new CommandError("--endpoints requires at least one address");
  const own = addressOf("listen-addr", flags.get("listen-addr").replace(/^:/, "0.0.0.0:"));
  if (endpoints.some(({ hostname, port }) => hostname === own.hostname && port === own.port)) {
    throw new CommandError("--endpoints must not include --listen-addr");
  }
  const proxy = new TcpProxy(endpoints, flags.durationMs("retry-delay"), logger, signal);
  const listeners = await listenAt(own, proxy);
  logger.log("info", SOURCE, "ready to proxy client requests", {
    address: flags.get("listen-addr"),
  });
  if (!signal.aborted) await once(signal, "abort");
  await Promise.all(listeners.map((listener) => listener.close()));
  await proxy.drained();
  return 0;
}

function addressOf(flag: string, text: string): ListenUrl {
  const address = parseListenUrl(flag, text.includes("://") ? text : `http://${text}`);
  if (address.path === null) return address;
  throw new CommandError(`--${flag} must be HOST:PORT: it has "${text}"`);
}

async function listenAt({ hostname: name, port }: ListenUrl, proxy: TcpProxy): Promise<Listener[]> {
  const listeners: Listener[] = [];
  try {
    const { address } = await lookup(name, { order: "ipv4first" });
    await listenDualStack(address, async (hostname) => {
      listeners.push(await NETWORK.listen({ hostname, port }, proxy));
    });
    return listeners;
  } catch (error) {
    await Promise.all(listeners.map((listener) => listener.close()));
    throw new CommandError(`Cannot listen on ${name}:${port} (--listen-addr): ${reasonOf(error)}`);
  }
}

class TcpProxy {
  readonly #endpoints: readonly ListenUrl[];
  readonly #retryDelayMs: number;
  readonly #logger: Logger;
  readonly #signal: AbortSignal;
  readonly #failedAtMs = new Map<ListenUrl, number>();
  /** The connections to close at shutdown. */
  readonly #open = new Set<{ close(): void }>();
  readonly #sessions = new Set<Promise<void>>();
  #turn = 0;

  constructor(
    endpoints: readonly ListenUrl[],
    retryDelayMs: number,
    logger: Logger,
    signal: AbortSignal,
  ) {
    this.#endpoints = endpoints;
    this.#retryDelayMs = retryDelayMs;
    this.#logger = logger;
    this.#signal = signal;
    signal.addEventListener("abort", () => this.#open.forEach(closeQuietly), { once: true });
  }

  readonly onConnection = (client: Socket): void => {
    const session = this.#forward(client).finally(() => this.#sessions.delete(session));
    this.#sessions.add(session);
  };

  readonly onFailure = (error: Error): void => {
    this.#logger.log("warn", SOURCE, "cannot accept a connection", { error: reasonOf(error) });
  };

  /** Resolves when the open sessions have ended. */
  async drained(): Promise<void> {
    await Promise.all(this.#sessions);
  }

  async #forward(client: Socket): Promise<void> {
    using _client = this.#track(client);
    const server = await this.#dial();
    if (server === null) return;
    using _server = this.#track(server);
    try {
      await Promise.all([copy(client, server), copy(server, client)]);
    } catch (error) {
      // Closing both sides passes the reset on.
      this.#logger.log("debug", SOURCE, "connection closed", { error: reasonOf(error) });
    }
  }

  /** Connects to the next endpoint that accepts; null if none does. */
  async #dial(): Promise<Socket | null> {
    const start = this.#turn++ % this.#endpoints.length;
    const hasFailed = (endpoint: ListenUrl) =>
      performance.now() - (this.#failedAtMs.get(endpoint) ?? -Infinity) < this.#retryDelayMs;
    const order = [...this.#endpoints.slice(start), ...this.#endpoints.slice(0, start)]
      .sort((a, b) => Number(hasFailed(a)) - Number(hasFailed(b)));
    for (const endpoint of order) {
      const { hostname, port } = endpoint;
      try {
        const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(DIAL_MS)]);
        const connection = await NETWORK.connect({ hostname, port }, signal);
        this.#failedAtMs.delete(endpoint);
        return connection;
      } catch (error) {
        if (this.#signal.aborted) break;
        if (hasFailed(endpoint)) continue;
        this.#failedAtMs.set(endpoint, performance.now());
        const fields = { address: `${hostname}:${port}`, error: reasonOf(error) };
        this.#logger.log("warn", SOURCE, "endpoint is unreachable", fields);
      }
    }
    return null;
  }

  #track(resource: { close(): void }): Disposable {
    this.#open.add(resource);
    if (this.#signal.aborted) closeQuietly(resource);
    return {
      [Symbol.dispose]: () => {
        this.#open.delete(resource);
        closeQuietly(resource);
      },
    };
  }
}

async function copy(from: Socket, to: Socket): Promise<void> {
  const buffer = new Uint8Array(BUFFER_BYTES);
  for (let length; (length = await readSome(from, buffer)) !== null;) {
    await writeAll(to, buffer.subarray(0, length));
  }
  await to.closeWrite();
}
