/** A TCP proxy that injects network faults: loss, delay, fragmentation and cuts. */
import { sleep } from "./sleep.ts";

interface Pair {
  readonly client: Deno.TcpConn;
  readonly server: Deno.TcpConn;
  /** The client's bytes that a stall keeps back. */
  held?: Uint8Array[];
}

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
  /** The delay of each write. */
  delayMs = 0;
  /** Forwards in pieces of this size, each with the delay. */
  pieceBytes = Infinity;
  /** Whether new connections are closed at once. */
  refuses = false;
  /** How many connections were accepted. */
  accepted = 0;
  /** How many connections were closed at once. */
  refused = 0;
  /** The bytes received from the server so far. */
  responseBytes = 0;
  readonly #targetPort: number;
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  readonly #pairs = new Set<Pair>();
  readonly #work: Promise<void>[] = [];
  #onAccept: (() => void)[] = [];

  constructor(targetPort: number) {
    this.#targetPort = targetPort;
    this.#work.push(this.#accept());
  }

  get url(): string {
    return `http://127.0.0.1:${this.#listener.addr.port}`;
  }

  /** Closes all connections. */
  cut(): void {
    for (const { client, server } of this.#pairs) {
      close(client);
      close(server);
    }
    this.#pairs.clear();
  }

  /** Keeps back what clients send from now on, on the connections that are open. */
  stall(): Stall {
    const pairs = [...this.#pairs];
    for (const pair of pairs) pair.held = [];
    const detach = () => pairs.forEach(({ client }) => close(client));
    const deliverOne = async ({ server, held }: Pair) => {
      try {
        for (const [i, bytes] of held!.entries()) {
          for (let at = 0; at < bytes.length;) at += await server.write(bytes.subarray(at));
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
    this.#listener.close();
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
      const pair = { client, server };
      this.#pairs.add(pair);
      this.accepted++;
      this.#work.push(this.#carry(pair, true), this.#carry(pair, false));
      for (const wake of this.#onAccept.splice(0)) wake();
    }
  }

  async #reach(): Promise<Deno.TcpConn | null> {
    try {
      return await Deno.connect({ hostname: "127.0.0.1", port: this.#targetPort });
    } catch {
      return null;
    }
  }

  async #carry(pair: Pair, isRequest: boolean): Promise<void> {
    const [from, to] = isRequest ? [pair.client, pair.server] : [pair.server, pair.client];
    const buffer = new Uint8Array(65_536);
    try {
      for (;;) {
        const length = await from.read(buffer);
        if (length === null) break;
        if (isRequest && pair.held?.push(buffer.slice(0, length))) continue;
        if (!isRequest) this.responseBytes += length;
        if (!(isRequest ? this.passesRequests : this.passesResponses)) continue;
        const passed = isRequest ? Math.min(length, this.cutAfterBytes) : length;
        for (let at = 0; at < passed;) {
          if (this.delayMs > 0) await sleep(this.delayMs);
          const end = Math.min(passed, at + this.pieceBytes);
          at += await to.write(buffer.subarray(at, end));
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
    this.#pairs.delete(pair);
    close(pair.client);
    if (pair.held === undefined) close(pair.server);
  }
}

function close(connection: Deno.TcpConn): void {
  try {
    connection.close();
  } catch {
    // Already closed.
  }
}
