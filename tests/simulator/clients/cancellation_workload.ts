import type { Prng } from "../../../src/base/prng.ts";
import type { KvorumClient } from "../../../src/client/client.ts";
import { KvorumError } from "../../../src/client/errors.ts";
import { snapshot, status } from "../../../src/client/admin/maintenance.ts";
import { passBarrier } from "../../../src/client/recipes/barriers/barrier.ts";
import { lock } from "../../../src/client/recipes/locks/lock_call.ts";
import { Queue } from "../../../src/extras/jobs/queue.ts";
import { streamRange } from "../../../src/client/kv/stream_range.ts";
import { op } from "../../../src/client/kv/txn.ts";
import type { Watch } from "../../../src/client/watch/watch.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import { waitMs } from "../../../src/testing/simulator/world.ts";
import { Actor } from "./actor.ts";
import type { ClientWires } from "./client_wires.ts";

const PAUSE_MS = 400;
/** Maximum delay before an abort. */
const TIMEOUT_MS = 3_000;
/** Time allowed for releasing a lock or queue item after an abort. */
const TIDY_MS = 11_000;

/** Microtask rounds for an abort to reach the caller. */
const ROUNDS = 200;

interface Wait {
  readonly signal: AbortSignal;
  readonly deadlineMs: number;
}
type Act = (client: KvorumClient, wait: Wait) => Promise<unknown>;

const SPACE = "minds/";
const EVERYTHING = { from: "\0" };

/** Operations that must reject as soon as they are aborted. */
const ACTS: Readonly<Record<string, Act>> = {
  "get": (client, wait) => client.get(`${SPACE}a`, wait),
  "put": (client, wait) => client.put(`${SPACE}a`, "", wait),
  "delete": (client, wait) => client.delete({ prefix: SPACE }, wait),
  "transaction": (client, wait) =>
    client.txn().do(op.put(`${SPACE}b`, ""), op.get(`${SPACE}a`)).commit(wait),
  "grant": (client, wait) => client.leases.grant(2, wait),
  "status": (client, wait) => status(client, wait),
  "pages": (client, wait) =>
    Array.fromAsync(client.entries(EVERYTHING, { ...wait, pageSize: 5, limit: 20 })),
  "stream": (client, wait) =>
    Array.fromAsync(streamRange(client, EVERYTHING, { ...wait, limit: 20 })),
  "backup": (client, wait) => Array.fromAsync(snapshot(client, wait)),
  watch: (client, { signal }) => change(client.watch(EVERYTHING, { signal })),
  "quiet watch": (client, { signal }) => change(client.watch(`${SPACE}c`, { signal })),
  "barrier": (client, wait) => passBarrier(client, `${SPACE}a`, wait),
};
/** Operations that must first release what others would wait for. */
const HOLDING_ACTS: Readonly<Record<string, Act>> = {
  "lock": (client, wait) => lock(client, `${SPACE}lock`, wait, () => {}),
  "queue": (client, wait) => new Queue(client, `${SPACE}queue`).dequeue(wait),
};

/**
 * Aborts operations at random moments. Each must reject promptly with the abort reason and leave no
 * stream or listener behind.
 */
export class CancellationWorkload extends Actor {
  readonly #prng: Prng;
  readonly #wires: ClientWires;
  readonly #client: KvorumClient;

  constructor(cluster: CheckedCluster, wires: ClientWires, number: number) {
    super(cluster);
    this.#prng = cluster.world.prngFor(`waverer ${number}`);
    this.#wires = wires;
    this.#client = wires.connect(800 + number, 1, this.#prng.chance(0.3));
    this.live(this.#run());
  }

  async #run(): Promise<void> {
    while (!this.isStopped) {
      await this.wait(1 + waitMs(this.#prng, PAUSE_MS));
      const streamCount = this.#wires.streamCountOf(this.#client);
      if (streamCount > 0) this.#report(`has ${streamCount} streams open and waits for none`);
      const isHolding = this.#prng.chance(0.1);
      const acts = Object.entries(isHolding ? HOLDING_ACTS : ACTS);
      const [name, act] = acts[this.#prng.between(0, acts.length)];
      await this.#begin(name, act, isHolding ? TIDY_MS : 0);
      this.okCount++;
    }
  }

  async #begin(name: string, act: Act, tidyMs: number): Promise<void> {
    const prng = this.#prng;
    const { world } = this.cluster;
    const controller = new AbortController();
    const { signal } = controller;
    const listeners = listenersOf(signal);
    const reason = new Error("aborted by the workload");
    let abortedAtMs = Infinity;
    const giveUp = () => {
      abortedAtMs = world.nowMs;
      controller.abort(reason);
      world.linger(ROUNDS);
    };
    // With a short deadline, let the deadline end the call.
    const deadlineMs = prng.chance(0.2) ? 1 + prng.between(0, 200) : 2 * TIMEOUT_MS;
    const afterMs = deadlineMs < TIMEOUT_MS ? TIDY_MS : TIMEOUT_MS * prng.next() ** 4;
    const stop = prng.chance(0.05) ? giveUp() : world.after(afterMs, giveUp);
    try {
      await act(this.#client, { signal, deadlineMs });
    } catch (error) {
      if (signal.aborted && error !== reason) this.#report(`aborts a ${name} and gets ${error}`);
      if (!signal.aborted && !(error instanceof KvorumError)) throw error;
      if (!signal.aborted) {
        this.cluster.checkError("cancelling clients", error as KvorumError, true);
      }
    }
    stop?.();
    const lateMs = world.nowMs - abortedAtMs;
    if (lateMs > tidyMs) this.#report(`waits ${lateMs.toFixed(3)} ms after aborting a ${name}`);
    if (listeners.size > 0) this.#report(`leaks an abort listener after a ${name}`);
  }

  #report(what: string): void {
    this.cluster.verdict.report("client", `A cancelling client ${what}`);
  }
}

/** Waits for one change. */
async function change(watch: Watch): Promise<void> {
  for await (const _ of watch) return;
}

/** Tracks the listeners of a signal until it aborts. */
function listenersOf(signal: AbortSignal): Set<unknown> {
  const listeners = new Set<unknown>();
  const add = signal.addEventListener.bind(signal);
  const remove = signal.removeEventListener.bind(signal);
  add("abort", () => listeners.clear());
  signal.addEventListener = (
    type: string,
    listener: EventListener,
    options?: AddEventListenerOptions,
  ) => {
    const until = options?.signal;
    if (!signal.aborted && !until?.aborted) listeners.add(listener);
    until?.addEventListener("abort", () => listeners.delete(listener));
    add(type, listener, { once: true, ...(until && { signal: until }) });
  };
  signal.removeEventListener = (type: string, listener: EventListener) => {
    listeners.delete(listener);
    remove(type, listener);
  };
  return listeners;
}
