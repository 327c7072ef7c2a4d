import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { createServices, type Services } from "../../../src/api/services/services.ts";
import { ServingStack } from "../../../src/api/serving_stack.ts";
import { getRequest, putRequest } from "../../../src/client/kv/operation.ts";
import { toBytes } from "../../../src/client/data.ts";
import type { SharedDatabase } from "../../../src/backend/serverless/database.ts";
import type { StoreEvent } from "../../../src/backend/serverless/events.ts";
import { openStore, type Store, type StoreOptions } from "../../../src/host/serverless/mod.ts";
import { DEFAULT_SETTINGS } from "../../../src/backend/serverless/options.ts";
import { SharedLog, type SharedLogOptions } from "../../../src/backend/serverless/shared_log.ts";
import { SimClock } from "../../../src/testing/simulator/sim_clock.ts";
import { World } from "../../../src/testing/simulator/world.ts";
import { settle } from "../../support/virtual_time.ts";
import { MemoryDatabase } from "./memory_database.ts";
import { behind, type Fate, type Network } from "./network.ts";
import { OrderingDatabase } from "./ordering_database.ts";

/** A round trip of 8 ms. */
export const NEAR: Fate = { requestMs: 4, responseMs: 4 };

/** One running instance. Its calls carry no request identity, which would hide a double apply. */
export class Instance {
  readonly services: Services;
  readonly stack: ServingStack<Services>;

  constructor(
    readonly log: SharedLog,
    readonly clock: SimClock,
    readonly calls: (keyof SharedDatabase)[],
    readonly events: StoreEvent[],
  ) {
    this.services = createServices(log);
    this.stack = new ServingStack(this.services);
  }

  async put(key: string, value: string | Uint8Array, lease = 0n): Promise<number> {
    const request = putRequest(toBytes(key), value, { lease });
    return (await this.services.kv.put(request, ANONYMOUS_CONTEXT)).header!.revision;
  }

  async get(key: string): Promise<string | null> {
    const { kvs: [kv] } = await this.services.kv.range(getRequest(key), ANONYMOUS_CONTEXT);
    return kv === undefined ? null : new TextDecoder().decode(kv.value);
  }

  /** Puts a key on a new lease that is never renewed. */
  async putFor(key: string, ttl: number): Promise<void> {
    const { id } = await this.services.lease.leaseGrant({ id: 0n, ttl }, ANONYMOUS_CONTEXT);
    await this.put(key, "leased", id);
  }

  kill(): void {
    this.stack.sockets.close();
    this.clock.kill();
  }
}

/** How an instance starts. */
export interface InstanceOptions extends Partial<SharedLogOptions> {
  /** How far its wall clock is ahead. */
  readonly aheadMs?: number;
  readonly fate?: Network["fate"];
}

/** A database and its instances, in virtual time. */
export class Deployment {
  readonly world: World;
  readonly clock: SimClock;
  readonly database: MemoryDatabase;

  constructor(seed = 1, hasClock = false) {
    this.world = new World(seed);
    this.world.drainMicrotasks = settle;
    this.world.eventRounds = 2;
    this.clock = new SimClock(this.world, 1);
    this.clock.release();
    this.database = new MemoryDatabase(hasClock ? () => this.clock.wallMs() : undefined);
  }

  async start({ aheadMs, fate, ...options }: InstanceOptions = {}): Promise<Instance> {
    const { clock, calls, events, settings } = this.#connect(aheadMs, fate);
    const log = await SharedLog.open({ ...DEFAULT_SETTINGS, ...settings, ...options });
    return new Instance(log, clock, calls, events);
  }

  /** Starts an instance through the public API. */
  async open(
    { aheadMs, fate, ...options }: StoreOptions & Pick<InstanceOptions, "aheadMs" | "fate"> = {},
  ): Promise<{ store: Store; clock: SimClock; calls: string[]; events: StoreEvent[] }> {
    const { settings, ...probes } = this.#connect(aheadMs, fate);
    return { ...probes, store: await openStore({ ...settings, ...options }) };
  }

  #connect(aheadMs = 0, fate: Network["fate"] = () => NEAR) {
    const clock = new SimClock(this.world, 1);
    clock.release();
    clock.jump(0, aheadMs);
    const calls: (keyof SharedDatabase)[] = [];
    const events: StoreEvent[] = [];
    const network: Network = {
      wire: this.clock,
      instance: clock,
      fate(method, argument) {
        if (method !== "subscribe") calls.push(method);
        return fate(method, argument);
      },
    };
    const settings = {
      database: behind(network, this.database),
      clock,
      prng: this.world.prng.fork("instance"),
      onEvent: (event: StoreEvent) => void events.push(event),
    };
    return { clock, calls, events, settings };
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.after(ms, resolve));
  }

  /** Runs virtual time until `scenario` ends. */
  async run<T>(scenario: (deployment: this) => Promise<T>): Promise<T> {
    let isOver = false;
    const result = scenario(this);
    result.then(() => isOver = true, () => isOver = true);
    await this.world.runUntil(Infinity, () => isOver);
    if (!isOver) throw new Error(`The scenario is stuck at ${this.world.nowMs} ms`);
    return await result;
  }
}

/** A deployment whose database orders appends. */
export class OrderedDeployment extends Deployment {
  override readonly database: OrderingDatabase = new OrderingDatabase(() => this.clock.wallMs());
}
