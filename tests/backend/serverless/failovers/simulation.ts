/**
 * Watches, live views and a read replica follow a store whose database fails over and loses writes.
 * Meanwhile its instances are cut off, restarted and replaced, and its log is trimmed.
 */
import type { Prng } from "../../../../src/base/prng.ts";
import * as kvorum from "../../../../src/entries/client.ts";
import { ReadReplica } from "../../../../src/host/read_replica/mod.ts";
import { Findings } from "../../../chaos/environment.ts";
import { outcomeOf, type Simulator } from "../../../sweep/simulator.ts";
import { Fleet } from "./fleet.ts";

const { CompactedError, HistoryChangedError, KvorumError } = kvorum;
const ALL = { prefix: "" };
const STEP_COUNT = 20;
const KEY_COUNT = 4;
const PAUSES_MS = [0, 0, 5, 20, 200, 3_000];
/** Longer than any backoff of a client or an instance. */
const RECOVERY_MS = 60_000;

type View = kvorum.Live<readonly { name: string; value: unknown }[]>;

class Simulation {
  readonly #fleet: Fleet;
  readonly #findings: Findings;
  readonly #prng: Prng;
  readonly #stop = new AbortController();
  readonly #clients = new Map<string, kvorum.KvorumClient>();
  /** Each view with its client's name. A view that failed to open is null. */
  readonly #views: [name: string, view: Promise<View | null>][] = [];
  #writeCount = 0;

  constructor(fleet: Fleet, findings: Findings) {
    this.#fleet = fleet;
    this.#findings = findings;
    this.#prng = fleet.world.prng.fork("simulation");
  }

  async run(): Promise<void> {
    const fleet = this.#fleet;
    await using stack = new AsyncDisposableStack();
    stack.use(await fleet.startAll());
    const { clock, dial, fetch } = fleet;
    const settings = { clock, prng: this.#prng.fork("clients") };
    const replica = stack.use(await ReadReplica.open({ endpoints: dial, ...settings }));
    const transport = new kvorum.FetchTransport(["http://store"], { fetch, ...settings });
    const direct = stack.use(kvorum.connect(dial, settings));
    this.#clients.set("a client", direct)
      .set("a client of fetch", stack.use(kvorum.connect([], { transport, ...settings })))
      .set("a replica's client", stack.use(kvorum.connect(() => replica.dial(), settings)));
    const watching = [...this.#clients].map(([name, client]) => this.#watch(name, client));
    this.#openViews();

    for (let step = 0; step < STEP_COUNT; step++) {
      await this.#step();
      await fleet.sleep(this.#pick(PAUSES_MS));
    }
    fleet.restoreLinks();
    await fleet.sleep(RECOVERY_MS);

    const { kvs } = await direct.range(ALL);
    await this.#checkViews(kvs.map((kv) => `${kv.name}=${kv.text()}`).join());
    this.#stop.abort();
    await Promise.all(watching);
  }

  async #step(): Promise<void> {
    const fleet = this.#fleet;
    const steps = {
      "writes": () => this.#write(this.#prng.between(1, 6)),
      "lost writes": async () => {
        const promote = fleet.database.detachStandby();
        if (this.#prng.chance(0.5)) fleet.cutLink();
        await this.#write(this.#prng.between(1, 4));
        this.#openViews();
        await fleet.sleep(this.#pick(PAUSES_MS));
        promote();
        if (this.#prng.chance(0.5)) fleet.restoreLinks();
      },
      "switchovers": () => fleet.database.detachStandby()(),
      "read-only primaries": async () => {
        fleet.database.mayBeDeposed = true;
        fleet.restoreLinks();
        await fleet.sleep(this.#prng.between(0, 10_000));
        fleet.database.mayBeDeposed = false;
      },
      "trimmed logs": () => fleet.trim(() => this.#nextWrite()),
      "cut links": () => fleet.cutLink(),
      "restored links": () => fleet.restoreLinks(),
      "restarts": () => fleet.restartOne(),
      "reconnections": () => fleet.breakConnections(),
    };
    const [name, step] = this.#pick(Object.entries(steps));
    this.#findings.count(name);
    await step();
  }

  #openViews(): void {
    for (const [name, client] of this.#clients) {
      const view = kvorum.liveList(client, ALL).catch((error) => {
        if (!(error instanceof KvorumError)) throw error;
        return null;
      });
      this.#views.push([name, view]);
    }
  }

  async #checkViews(stored: string): Promise<void> {
    for (const [name, opening] of this.#views) {
      await using view = await opening;
      if (view === null) continue;
      this.#findings.count("checked views");
      const shown = view.value.map(({ name, value }) => `${name}=${value}`).join();
      if (shown !== stored) this.#findings.report(`${name} shows ${shown}, and not ${stored}`);
    }
  }

  async #write(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.#fleet.write(...this.#nextWrite());
  }

  /** No value is written twice, so a value identifies the history that led to it. */
  #nextWrite(): [key: string, value: string] {
    const value = `${++this.#writeCount}`;
    // No later write repairs a view that has the wrong state of a key that is written once.
    const isOnce = this.#prng.chance(0.3);
    return [isOnce ? `once ${value}` : `key ${this.#prng.between(0, KEY_COUNT)}`, value];
  }

  /** Checks that each event continues the events before it, until the watch reports a break. */
  async #watch(name: string, client: kvorum.KvorumClient): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      const seen = new Map<string, string>();
      try {
        for await (const { events } of client.watch(ALL, { previous: true, signal })) {
          for (const { kv, previous } of events) {
            const [last, replaced] = [seen.get(kv.name), previous?.text()];
            if (last !== undefined && last !== replaced) {
              this.#findings.report(`${name} saw ${last}, and then a write over ${replaced}`);
            }
            seen.set(kv.name, kv.text());
          }
        }
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof HistoryChangedError || error instanceof CompactedError)) throw error;
        this.#findings.count("ended watches");
      }
    }
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#prng.between(0, items.length)];
  }
}

/** The simulation of a database's failovers. */
export const FAILOVERS: Simulator = {
  requiredEvents: [
    "checked views",
    "ended watches",
    "loaded snapshots",
    "lost writes",
    "stopped instances",
  ],
  async run(seed) {
    const findings = new Findings();
    const fleet = new Fleet(seed, (what) => findings.count(what));
    await fleet.run(() => new Simulation(fleet, findings).run());
    return outcomeOf(findings);
  },
};
