import { dataRoutes } from "../../../../src/api/http_protocols.ts";
import { ServingStack } from "../../../../src/api/serving_stack.ts";
import { RpcError } from "../../../../src/base/rpc_error.ts";
import { MemberError } from "../../../../src/backend/errors.ts";
import type { Prng } from "../../../../src/base/prng.ts";
import type { Channel } from "../../../../src/net/channel/channel.ts";
import * as ChannelCode from "../../../../src/proto/multiplex/channel_code.ts";
import { Deployment, type Instance, NEAR } from "../deployment.ts";
import type { Fate } from "../network.ts";
import { TimelineDatabase } from "../timeline_database.ts";

const INSTANCE_COUNT = 3;
const LOST: Fate = { ...NEAR, lost: "request" };
/** An instance on such a link lags, and does not know it. */
const STALLED: Fate = { requestMs: 700, responseMs: 700 };

/** An instance, and its link to the database. */
interface Slot {
  readonly instance: Instance;
  readonly http: ServingStack<Instance["services"]>;
  /** What replaces the usual fate of its calls, while its link is faulty. */
  readonly link: { fault: Fate | null };
}

/** Instances behind one address. A supervisor replaces each one that stops. */
export class Fleet extends Deployment {
  override readonly database: TimelineDatabase = new TimelineDatabase(() => this.clock.wallMs());
  readonly #prng: Prng = this.world.prng.fork("fleet");
  readonly #count: (what: string) => void;
  readonly #slots: Slot[] = [];
  readonly #channels: Channel[] = [];
  #isOver = false;

  constructor(seed: number, count: (what: string) => void) {
    super(seed);
    this.#count = count;
  }

  readonly dial = (): Channel => {
    const channel = this.#any().instance.stack.sockets.connect();
    this.#channels.push(channel);
    return channel;
  };

  /** Each request reaches another instance. */
  readonly fetch = (request: Request): Promise<Response> => {
    return this.#any().http.fetch(request);
  };

  /** Starts the instances. Disposing of the result ends their supervision. */
  async startAll(): Promise<Disposable> {
    for (let at = 0; at < INSTANCE_COUNT; at++) await this.#replace(at);
    return { [Symbol.dispose]: () => void (this.#isOver = true) };
  }

  /** Tries a write through an instance that reaches the database. */
  async write(key: string, value: string): Promise<void> {
    const { instance, link } = this.#any();
    if (link.fault !== null) return;
    await instance.put(key, value).catch((error) => {
      if (!(error instanceof RpcError || error instanceof MemberError)) throw error;
    });
  }

  /** Writes through a new instance, which then trims those entries from the log. */
  async trim(nextWrite: () => [key: string, value: string]): Promise<void> {
    const writer = await this.start({ snapshotBytes: 1 });
    for (let i = 0; i < 6; i++) await writer.put(...nextWrite());
    await writer.log.disk.defragment();
    await writer.log.close();
  }

  cutLink(): void {
    this.#any().link.fault = this.#prng.chance(0.5) ? LOST : STALLED;
  }

  restoreLinks(): void {
    for (const { link } of this.#slots) link.fault = null;
  }

  async restartOne(): Promise<void> {
    await this.#any().instance.log.close();
  }

  breakConnections(): void {
    for (const channel of this.#channels.splice(0)) channel.close(ChannelCode.Unavailable, "cut");
  }

  async #replace(at: number): Promise<void> {
    const link: Slot["link"] = { fault: null };
    const near = { requestMs: this.#prng.between(1, 40), responseMs: NEAR.responseMs };
    const instance = await this.start({ fate: () => link.fault ?? near }).catch((error) => {
      // A failover during the opening stops the instance too.
      if (!`${error}`.includes("history")) throw error;
    });
    if (instance === undefined) return await this.#replace(at);
    const http = new ServingStack(instance.services, [dataRoutes]);
    this.#slots[at] = { instance, http, link };
    instance.log.closed.then((failure) => {
      if (failure !== undefined) this.#count("stopped instances");
      instance.stack.sockets.close();
      http.close();
      if (!this.#isOver) return this.#replace(at);
    });
    instance.log.observeFailovers((maySkip) => maySkip && this.#count("loaded snapshots"));
  }

  #any(): Slot {
    return this.#slots[this.#prng.between(0, this.#slots.length)];
  }
}
