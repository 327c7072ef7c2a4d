/** Delivers requests long after their client has given them up, in simulated time. */
import type { Channel, ChannelHandler } from "../../src/net/channel/channel.ts";
import { type Scenario, sleep } from "./environment.ts";

/** The mean time between stalls. */
const INTERVAL_MS = 1_500;
/** Often longer than a client waits for a ping, and sometimes longer than its deadline too. */
const STALL_MS_MAX = 15_000;

/** The server's end of a connection, behind a proxy that can keep back what the client sends. */
export class StallingChannel implements Channel {
  readonly bufferedBytes = 0;
  readonly #server: Channel;
  readonly #open: Set<StallingChannel>;
  /** The deliveries that wait, or null unless it is stalled. */
  #held: (() => void)[] | null = null;

  /** @param open The connections that can be stalled. It adds and removes itself. */
  constructor(server: Channel, open: Set<StallingChannel>) {
    this.#server = server;
    this.#open = open.add(this);
  }

  start(handler: ChannelHandler): void {
    this.#server.start(handler);
  }

  send(bytes: Uint8Array): void {
    this.#deliver(() => this.#server.send(bytes));
  }

  close(code: number, reason: string): void {
    this.#open.delete(this);
    this.#deliver(() => this.#server.close(code, reason));
  }

  /** Stalls the connection until `ended` resolves, and then delivers with a pause after each. */
  async stall(ended: Promise<void>, pause: () => Promise<void>): Promise<void> {
    if (this.#held !== null) return;
    const held = this.#held = [];
    await ended;
    for (const deliver of held) {
      deliver();
      await pause();
    }
    this.#held = null;
  }

  #deliver(deliver: () => void): void {
    if (this.#held === null) deliver();
    else this.#held.push(deliver);
  }
}

/** Stalls random connections for a duration. Resolves once all their requests are delivered. */
export function stallConnections(open: Set<StallingChannel>, durationMs: number): Scenario {
  return async (env, findings) => {
    const prng = env.prng.fork("stalls");
    const endMs = env.clock.nowMs() + durationMs;
    const stalls = [];
    while (env.clock.nowMs() < endMs) {
      await sleep(env, prng.next() * 2 * INTERVAL_MS);
      if (open.size === 0) continue;
      const channel = [...open][prng.between(0, open.size)];
      const stallMs = Math.min(prng.next() * STALL_MS_MAX, Math.max(0, endMs - env.clock.nowMs()));
      const ended = sleep(env, stallMs).then(() => {
        if (!open.has(channel)) findings.count("connections that delivered after their end");
      });
      stalls.push(channel.stall(ended, () => sleep(env, 1)));
    }
    await Promise.all(stalls);
  };
}
