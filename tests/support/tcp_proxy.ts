/** The TCP proxy of tests and benchmarks: it shapes, drops, fragments and cuts connections. */
import { ShapedLink, sleepUntil } from "./shaped_link.ts";
import { sleep } from "./sleep.ts";

/** The two legs of one connection through the proxy. */
export interface Pair {
  readonly client: Deno.TcpConn;
  readonly server: Deno.TcpConn;
  /** Whether its bytes are forwarded. */
  passes: boolean;
  /** The client's bytes that a stall keeps back. */
  held?: Uint8Array[];
}

/** The link that a connection crosses. */
export interface Route {
  readonly link: ShapedLink;
  /** Whether its requests take the link's direction "up". */
  readonly isUp: boolean;
}

/** Chooses the route of a new connection, before any byte is forwarded. */
export type Router = (pair: Pair) => Route | undefined | Promise<Route | undefined>;

/** Connections whose requests are kept back. */
export interface Stall {
  /** Closes them at the client, but not at the server. */
  detach(): void;
  /** Delivers their requests to the server, and closes them. */
  deliver(): Promise<void>;
}

/** The time that a server gets for late requests, before the next bytes may cancel them. */
const LATE_PAUSE_MS = 50;

export class TcpProxy implements AsyncDisposable {
  /** Whether the client's bytes are forwarded. */
  passesRequests = true;
  /** Whether the server's bytes are forwarded. */
  passesResponses = true;
  /** How many more of the client's bytes are forwarded before the connection is cut. */
  cutAfterBytes = Infinity;
  /** The delay of each write, which also limits the throughput. A link's delay does not. */
  delayMs = 0;
  /** Forwards in pieces of this size, each with the delay. */
  pieceBytes = Infinity;
  /** Whether new connections are closed at once. */
  refuses = false;
  /** How many connections were accepted. */
  accepted = 0;
  /** How many connections were closed at once. */
  refused = 0;
  /** The bytes received from clients so far. */
  requestBytes = 0;
  /** The bytes received from the server so far. */
  responseBytes = 0;
  /** The server's URL. */
  readonly target: URL;
  readonly #router: Router;
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  readonly #pairs = new Set<Pair>();
  readonly #work: Promise<void>[] = [];
  readonly #accepting: Promise<void>;
  #onAccept: (() => void)[] = [];

  /**
   * @param target The port or the URL of a server on this machine.
   * @param via The link that all connections share, or a function that chooses one for each.
   */
  constructor(target: number | string, via: ShapedLink | Router = () => undefined) {
    this.target = new URL(typeof target === "number" ? `http://127.0.0.1:${target}` : target);
    this.#router = via instanceof ShapedLink ? () => ({ link: via, isUp: true }) : via;
    this.#accepting = this.#accept();
  }

  /** The server's URL with the proxy's address. */
  get url(): string {
    const url = new URL(this.target);
    url.host = `127.0.0.1:${this.#listener.addr.port}`;
    return url.href.replace(/\/$/, "");
  }

  /** Whether a connection of this proxy is still open. */
  carries(pair: Pair): boolean {
    return this.#pairs.has(pair);
  }

  /** Closes some connections; all by default. */
  cut(pairs: Iterable<Pair> = this.#pairs): void {
    for (const pair of pairs) {
      close(pair.client);
      close(pair.server);
      this.#pairs.delete(pair);
    }
  }

  /** Keeps back what clients send from now on, on the connections that are open. */
  stall(): Stall {
    const pairs = [...this.#pairs];
    for (const pair of pairs) pair.held = [];
    const detach = () => pairs.forEach(({ client }) => close(client));
    const deliverOne = async ({ server, held }: Pair) => {
      try {
        for (const [i, bytes] of held!.entries()) {
          await writeAll(server, bytes);
          if (i < 5) await sleep(LATE_PAUSE_MS);
        }
      } catch {
        // The server has closed the connection.
      }
      close(server);
    };
    return {
      detach,
      async deliver() {
        detach();
        await Promise.all(pairs.map(deliverOne));
      },
    };
  }

  /** Waits until this many connections have been accepted. */
  async untilAccepted(count: number): Promise<void> {
    while (this.accepted < count) {
      await new Promise<void>((resolve) => this.#onAccept.push(resolve));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    close(this.#listener);
    this.cut();
    // A connection that was being accepted opens after the first cut.
    await this.#accepting;
    this.cut();
    await Promise.all(this.#work);
  }

  async #accept(): Promise<void> {
    for await (const client of this.#listener) {
      const server = this.refuses ? null : await this.#reach();
      if (server === null) {
        this.refused++;
        close(client);
        continue;
      }
      client.setNoDelay(true);
      server.setNoDelay(true);
      const pair = { client, server, passes: true };
      this.#pairs.add(pair);
      this.accepted++;
      const route = await this.#router(pair);
      this.#work.push(this.#carry(pair, true, route), this.#carry(pair, false, route));
      for (const wake of this.#onAccept.splice(0)) wake();
    }
  }

  async #reach(): Promise<Deno.TcpConn | null> {
    try {
      return await Deno.connect({ hostname: "127.0.0.1", port: Number(this.target.port) });
    } catch {
      return null;
    }
  }

  async #carry(pair: Pair, isRequest: boolean, route: Route | undefined): Promise<void> {
    const [from, to] = isRequest ? [pair.client, pair.server] : [pair.server, pair.client];
    const shaped = route &&
      new ShapedWriter(to, route.link, isRequest === route.isUp ? "up" : "down");
    const buffer = new Uint8Array(65_536);
    try {
      for (;;) {
        const length = await from.read(buffer);
        if (length === null) break;
        if (isRequest && pair.held?.push(buffer.slice(0, length))) continue;
        if (isRequest) this.requestBytes += length;
        else this.responseBytes += length;
        if (!pair.passes || !(isRequest ? this.passesRequests : this.passesResponses)) continue;
        const passed = isRequest ? Math.min(length, this.cutAfterBytes) : length;
        for (let at = 0; at < passed;) {
          if (this.delayMs > 0) await sleep(this.delayMs);
          const end = Math.min(passed, at + this.pieceBytes);
          at += await (shaped ?? to).write(buffer.subarray(at, end));
        }
        if (isRequest) this.cutAfterBytes -= passed;
        if (isRequest && passed < length) {
          this.cutAfterBytes = Infinity;
          break;
        }
      }
    } catch {
      // One side has closed; both are closed below.
    }
    if (shaped !== undefined) await shaped.delivered;
    this.#pairs.delete(pair);
    close(pair.client);
    if (pair.held === undefined) close(pair.server);
  }
}

/** Writes to a connection through one direction of a link. */
class ShapedWriter {
  /** Resolves when all bytes so far have left the link. */
  delivered: Promise<void> = Promise.resolve();
  #writing: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(
    readonly to: Deno.TcpConn,
    readonly link: ShapedLink,
    readonly direction: "up" | "down",
  ) {}

  async write(bytes: Uint8Array): Promise<number> {
    for await (const { piece, arrivalMs } of this.link.carry(bytes, this.direction)) {
      if (this.#isClosed) break;
      this.delivered = this.delivered.then(() => this.#deliver(piece, arrivalMs));
    }
    // A receiver that does not read must slow the sender.
    await this.#writing;
    return bytes.length;
  }

  async #deliver(piece: Uint8Array, arrivalMs: number): Promise<void> {
    await sleepUntil(arrivalMs);
    // If the receiver has closed, the other direction ends the pair after delivering its bytes.
    this.#writing = writeAll(this.to, piece).catch(() => void (this.#isClosed = true));
    await this.#writing;
  }
}

async function writeAll(to: Deno.TcpConn, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;) at += await to.write(bytes.subarray(at));
}

function close(socket: Deno.TcpConn | Deno.TcpListener): void {
  try {
    socket.close();
  } catch {
    // Already closed.
  }
}
