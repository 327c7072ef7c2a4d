import { createFetchHandler } from "../../support/fetch_handler.ts";
import type { FetchHandler } from "../../../src/api/serving_stack.ts";
import type { MemberId } from "../../../src/base/ids.ts";
import type { SimNode } from "../../../src/testing/simulator/sim_node.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import type { WireNetwork } from "../cluster/sim_wires.ts";
import type { SimServices } from "./sim_services.ts";

/** Retransmission interval while the path is cut. */
const RESEND_MS = 200;

interface HttpCluster extends Pick<CheckedCluster, "world" | "verdict"> {
  readonly nodes: readonly SimNode[];
  readonly oracle: { isMember(id: MemberId): boolean };
}

/** Carries HTTP requests to a member's real fetch handler. */
export class HttpWires {
  readonly #cluster: HttpCluster;
  readonly #services: SimServices;
  readonly #network: WireNetwork;
  readonly #handlers = new WeakMap<object, FetchHandler>();
  readonly #closing = new AbortController();

  constructor(cluster: HttpCluster, services: SimServices, network: WireNetwork) {
    this.#cluster = cluster;
    this.#services = services;
    this.#network = network;
  }

  /** A simulated `fetch`. Without `to`, the URL's port selects the member. */
  async fetch(from: MemberId, request: Request, to?: SimNode): Promise<Response> {
    const { nodes, oracle } = this.#cluster;
    const members = nodes.filter(({ id }) => oracle.isMember(id));
    const node = to ?? members[Number(new URL(request.url).port) % members.length];
    request.signal.throwIfAborted();
    const gone = new AbortController();
    request.signal.addEventListener("abort", () => {
      gone.abort(request.signal.reason);
      this.#cluster.world.linger();
    });
    await this.#travel(from, node.id, gone.signal);
    const { member, clock } = node;
    if (member === null || !node.isUp) throw new TypeError("connection refused");
    const onEnd = () => gone.abort(new TypeError("connection closed"));
    node.onEnd.add(onEnd);
    const handle = this.#handlerOf(node);
    const responded = new Promise<Response>((resolve) => {
      clock.run(() => void handle(request).then(resolve));
    });
    const response = await unlessGone(gone.signal, responded);
    await this.#travel(node.id, from, gone.signal);
    const { body, status, headers } = response;
    if (body === null) return new Response(null, { status, headers });
    const reader = body.getReader();
    const parts = new ReadableStream<Uint8Array<ArrayBuffer>>({
      pull: async (controller) => {
        const { value, done } = await unlessGone(gone.signal, reader.read());
        await this.#travel(node.id, from, gone.signal);
        if (!done) return controller.enqueue(value);
        node.onEnd.delete(onEnd);
        controller.close();
      },
      cancel: (reason) => reader.cancel(reason),
    });
    return new Response(parts, { status, headers });
  }

  /** Ends all open streams. */
  close(): void {
    this.#closing.abort();
  }

  #handlerOf({ member, name }: SimNode): FetchHandler {
    if (member === null) throw new TypeError("No process is running on this node");
    let handler = this.#handlers.get(member);
    if (handler === undefined) {
      handler = createFetchHandler({
        backend: member,
        services: this.#services.of(member),
        signal: this.#closing.signal,
        onInternalError: (error, path) => {
          this.#cluster.verdict.report("responses", `${name} fails at ${path} with ${error.stack}`);
        },
      });
      this.#handlers.set(member, handler);
    }
    return handler;
  }

  async #travel(from: MemberId, to: MemberId, gone: AbortSignal): Promise<void> {
    const { world } = this.#cluster;
    let delayMs = this.#network.delayMs(from, to);
    do {
      const waited = new Promise<void>((resolve) => world.after(delayMs, resolve));
      await unlessGone(gone, waited);
      delayMs = RESEND_MS;
    } while (this.#network.isCut(from, to));
    world.linger();
  }
}

/** Settles like `promise`, or rejects when `gone` aborts. */
function unlessGone<T>(gone: AbortSignal, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(gone.reason);
    if (gone.aborted) return onAbort();
    gone.addEventListener("abort", onAbort, { once: true });
    const forget = () => gone.removeEventListener("abort", onAbort);
    promise.then(resolve, reject).finally(forget);
  });
}
