/**
 * Ordered appends under commits that are lost, late, repeated and undone by a failover. Each seed
 * plays random episodes, and compares all instances after each, a new one among them.
 *
 * Left out:
 * - Watches, recipes, pauses, large stores and skewed instances: `simulation.ts` runs them on the
 *   same database. Its checks cannot allow for undone commits, which is why this simulation exists.
 * - Network faults in the episodes about leases, clocks and evicted requests, which need one exact
 *   order.
 * - The check of a write that an asynchronous standby lacks when it is promoted: the manual allows
 *   its loss.
 * - The check that an instance of a lost history writes nothing, once it has loaded a snapshot of
 *   the new history. It is then like a restarted instance.
 */
import { assert, assertEquals } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { DatabaseUnavailableError } from "../../../src/backend/serverless/errors.ts";
import { toBytes } from "../../../src/client/data.ts";
import { getRequest, putRequest } from "../../../src/client/kv/operation.ts";
import { encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { Findings } from "../../chaos/environment.ts";
import { outcomeOf, type Simulator } from "../../sweep/simulator.ts";
import { type Instance, NEAR, OrderedDeployment } from "./deployment.ts";
import type { Fate } from "./network.ts";
import { attempt } from "./registers.ts";

const SETTINGS = { snapshotBytes: 16 * 2_560, retainedRevisions: 50 };
const DISTANCES_MS = [1, 4, 4, 30];
/** The calls of a snapshot, before any of which the database may fail over. */
const SNAPSHOT_CALLS = ["readSnapshot", "putObject", "publishSnapshot", "trim", "deleteObjects"];
const EPISODES_PER_SEED = 10;
/** The replicated retry table holds this many clients. */
const CLIENTS_MAX = 4_096;

class Simulation {
  readonly #it: OrderedDeployment;
  readonly #count: (what: string) => void;
  readonly #instances: Instance[] = [];
  /** The revision of each acknowledged put. Every put has a key of its own. */
  readonly #acknowledged = new Map<string, number>();
  /** The keys that instances of a lost history have tried to put. */
  readonly #forbidden: string[] = [];
  #beforeCall: ((method: string) => void) | null = null;
  /** Delays all requests of an instance. */
  readonly #delaysMs = DISTANCES_MS.map(() => 0);
  #isFaulty = false;
  #hasLostEntries = false;
  #lastId = 0;

  constructor(it: OrderedDeployment, count: (what: string) => void) {
    this.#it = it;
    this.#count = count;
  }

  async run(): Promise<void> {
    const episodes = [this.#contend, this.#failOver, this.#failOver, this.#outliveLease];
    episodes.push(this.#repeatRequest, this.#setClockBack, this.#loseWrites, this.#alternateClocks);
    for (const slot of DISTANCES_MS.keys()) await this.#restart(slot);
    for (let i = 0; i < EPISODES_PER_SEED; i++) {
      await this.#pick(episodes).call(this);
      await this.#check();
    }
  }

  /** All instances write at once over a bad network, while some restart from snapshots. */
  async #contend(): Promise<void> {
    this.#isFaulty = true;
    await Promise.all([
      ...DISTANCES_MS.map((_, slot) => this.#write(slot, 25)),
      this.#it.sleep(this.#prng.next() * 300).then(() => this.#restart(this.#slots()[0])),
    ]);
  }

  /** Some instances write and read entries that the standby lacks, and it is then promoted. */
  async #failOver(): Promise<void> {
    const { database } = this.#it;
    const [a, b, c, d] = this.#slots();
    await Promise.all([a, b, c].map((slot) => this.#write(slot, 2)));
    this.#isFaulty = true;
    database.loseStandby();
    const writing = [a, b].map((slot) => this.#write(slot, 1));
    await this.#it.sleep(this.#prng.next() * 150);
    await this.#attempt(this.#instances[c].get("any"));
    this.#hasLostEntries = database.failOver() > 0;
    if (this.#hasLostEntries) this.#count("undone commits");
    await Promise.all([...writing, this.#write(d, 8), this.#write(c, this.#prng.between(0, 2))]);
  }

  /**
   * An asynchronous standby is promoted during a snapshot. It lacks uploads, or whole snapshots.
   */
  async #loseWrites(): Promise<void> {
    const { database } = this.#it;
    const [writer, reader, survivor] = this.#slots();
    // An earlier episode may have turned its snapshots off.
    await this.#restart(writer);
    const writeUntil = async (wanted: string, fault: () => void) => {
      this.#beforeCall = (method) => {
        if (method !== wanted) return;
        this.#beforeCall = null;
        fault();
      };
      for (let i = 0; this.#beforeCall !== null; i++) {
        assert(i < 200, `The writer never calls ${wanted}`);
        await this.#attempt(this.#instances[writer].put("unreplicated", "v"));
        if (this.#prng.chance(0.2)) await this.#attempt(this.#instances[reader].get("any"));
      }
    };
    let promote: () => void;
    let lost: Instance[] = [];
    const loadsOf = ({ events }: Instance) =>
      events.filter(({ type }) => type === "snapshotLoaded").length;
    let loadsBefore: number[] = [];
    await writeUntil(this.#pick(SNAPSHOT_CALLS), () => promote = database.detachStandby());
    while (this.#prng.chance(0.4)) await writeUntil("trim", () => this.#count("undone snapshots"));
    await writeUntil(this.#pick(SNAPSHOT_CALLS), () => {
      promote();
      lost = this.#instances.filter(({ log }) => log.status().appliedIndex > database.tip.index);
      loadsBefore = lost.map(loadsOf);
    });
    this.#hasLostEntries = true;
    await Promise.all([
      this.#write(survivor, 8),
      ...lost.map(async (instance, at) => {
        const key = `put/${++this.#lastId}`;
        await this.#attempt(instance.put(key, "v"));
        if (loadsOf(instance) === loadsBefore[at]) this.#forbidden.push(key);
        this.#count("writes of a lost history");
      }),
    ]);
  }

  /** The database fails over back and forth between two servers whose clocks differ. */
  async #alternateClocks(): Promise<void> {
    const differenceMs = this.#prng.between(1_000, 10_000);
    const key = `leased/${++this.#lastId}`;
    await this.#pick(this.#instances).putFor(key, 20);
    for (let i = 0; i < 12; i++) {
      const [slot] = this.#slots();
      this.#it.database.behindMs += i % 2 === 0 ? differenceMs : -differenceMs;
      assertEquals(await this.#instances[slot].get(key), "leased", "Clock differences add up");
      await this.#write(slot, 1);
    }
    await this.#it.sleep(20_000);
    assertEquals(await this.#pick(this.#instances).get(key), null, "A lease has expired late");
    this.#count("alternating clocks");
  }

  /** An instance that has missed the grant of a lease writes after the lease's end. */
  async #outliveLease(): Promise<void> {
    const [granter, writer] = this.#slots();
    const key = `leased/${++this.#lastId}`;
    await this.#restart(writer);
    await this.#instances[granter].putFor(key, 2);
    await this.#it.sleep(2_100 + this.#prng.next() * 1_000);
    const request = { ...putRequest(toBytes(key), "later"), prevKv: true };
    const { prevKv } = await this.#instances[writer].services.kv.put(request, ANONYMOUS_CONTEXT);
    assert(!prevKv, "A write has seen a lease that was due");
    this.#count("writes after a missed lease");
  }

  /**
   * A request reaches two instances, and the retry table evicts it before the slower one commits.
   */
  async #repeatRequest(): Promise<void> {
    const [slow, fast] = this.#slots();
    const [key, client] = [`put/${++this.#lastId}`, this.#prng.id()];
    const others = (slot: number, length: number) =>
      Array.from({ length }, () => this.#request(slot, this.#prng.id(), ""));
    // A trim would make the database decline the slow append.
    await this.#restart(fast, { snapshotBytes: Infinity });
    await this.#write(fast, 1);
    await this.#write(slow, 1);
    this.#delaysMs[slow] = 1_500;
    const late = Promise.all([...others(slow, 10), this.#request(slow, client, key)]);
    await this.#it.sleep(50);
    this.#delaysMs[slow] = 0;
    await this.#request(fast, client, key);
    await Promise.all([late, ...others(fast, CLIENTS_MAX + this.#pick([-5, 5, 2_500]))]);
    this.#count("evicted requests");
  }

  /** An instance that has missed a correction of the lease clock grants a lease. */
  async #setClockBack(): Promise<void> {
    const [granter, corrector, writer] = this.#slots();
    const key = `leased/${++this.#lastId}`;
    await this.#write(corrector, 1);
    await this.#restart(granter);
    this.#it.database.behindMs += 3_600_000;
    await this.#instances[corrector].get(key);
    await this.#write(corrector, 1);
    await this.#restart(writer);
    await this.#it.sleep(3_000);
    await this.#instances[granter].putFor(key, 2);
    await this.#write(writer, 1);
    assertEquals(await this.#instances[writer].get(key), "leased", "A lease has expired early");
    this.#count("corrected clocks");
  }

  /** Waits for late commits, and compares the instances with each other and with their promises. */
  async #check(): Promise<void> {
    this.#isFaulty = false;
    await this.#it.sleep(12_000);
    for (const [slot, { log, events }] of this.#instances.entries()) {
      await this.#attempt(log.linearize());
      const failure = events.find((event) => event.type === "failed")?.error;
      if (failure === undefined) continue;
      assert(this.#hasLostEntries && failure.message.includes("failed over"), failure.stack);
      this.#count("stopped instances");
      await this.#restart(slot);
    }
    this.#hasLostEntries = false;
    const fresh = await this.#it.start(SETTINGS);
    const all = [...this.#instances, fresh];
    for (const { log } of all) await log.linearize();
    assertEquals(new Set(all.map(({ log }) => log.machine.hash())).size, 1, "Instances differ");
    const range = { ...getRequest("put/"), rangeEnd: toBytes("put0") };
    const { kvs } = await fresh.services.kv.range(range, ANONYMOUS_CONTEXT);
    assert(kvs.every(({ version }) => version === 1), "A write was applied twice");
    const revisions = new Map(kvs.map((kv) => [new TextDecoder().decode(kv.key), kv.modRevision]));
    for (const [key, revision] of this.#acknowledged) {
      assertEquals(revisions.get(key), revision, `The acknowledged write of ${key} is lost`);
    }
    assert(!this.#forbidden.some((key) => revisions.has(key)), "A lost history has written");
    fresh.kill();
  }

  async #write(slot: number, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const key = `put/${++this.#lastId}`;
      const revision = await this.#attempt(this.#instances[slot].put(key, "v"));
      if (revision !== undefined) this.#acknowledged.set(key, revision);
    }
  }

  /** A put with a request identity. With an empty key it is rejected, but still remembered. */
  #request(slot: number, client: bigint, key: string): Promise<unknown> {
    const body = encodeToBytes(PutRequest, { ...putRequest("any", "v"), key: toBytes(key) });
    const identity = { client, sequence: 1 };
    return this.#instances[slot].log.propose(CommandKind.Put, body, { identity });
  }

  async #restart(slot: number, options = {}): Promise<void> {
    this.#instances[slot]?.kill();
    const fate = (method: string) => {
      this.#beforeCall?.(method);
      return this.#fate(slot);
    };
    try {
      this.#instances[slot] = await this.#it.start({ ...SETTINGS, ...options, fate });
    } catch (error) {
      if (!(error instanceof DatabaseUnavailableError)) throw error;
      await this.#restart(slot, options);
    }
  }

  #fate(slot: number): Fate {
    const prng = this.#prng;
    if (!this.#isFaulty) return { ...NEAR, requestMs: NEAR.requestMs + this.#delaysMs[slot] };
    const oneWay = () => DISTANCES_MS[slot] * (0.5 + prng.next());
    const fate = { requestMs: oneWay(), responseMs: oneWay(), bytesPerMs: 12_500 };
    const faults: Record<string, Partial<Fate>> = {
      "lost requests": { lost: "request" },
      "lost responses": { lost: "response" },
      "late calls": { requestMs: prng.next() * 6_000 },
      "repeated calls": { resendMs: prng.next() * 100 },
      "calls repeated late": { resendMs: prng.next() * 5_000 },
    };
    if (!prng.chance(0.15)) return fate;
    const [name, fault] = this.#pick(Object.entries(faults));
    this.#count(name);
    return { ...fate, ...fault };
  }

  get #prng() {
    return this.#it.world.prng;
  }

  #attempt<T>(call: Promise<T>): Promise<T | undefined> {
    return attempt(this.#it, call);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#prng.between(0, items.length)];
  }

  /** The instances' numbers in a random order. */
  #slots(): number[] {
    const left = [...DISTANCES_MS.keys()];
    return DISTANCES_MS.map(() => left.splice(this.#prng.between(0, left.length), 1)[0]);
  }
}

/** The simulation of ordered appends. */
export const ORDERED_APPENDS: Simulator = {
  requiredEvents: [
    "alternating clocks",
    "calls repeated late",
    "corrected clocks",
    "evicted requests",
    "late calls",
    "lost requests",
    "lost responses",
    "overtaken entries",
    "repeated calls",
    "stopped instances",
    "undone commits",
    "undone snapshots",
    "writes after a missed lease",
    "writes of a lost history",
  ],
  async run(seed) {
    const findings = new Findings();
    const deployment = new OrderedDeployment(seed);
    const simulation = new Simulation(deployment, (what) => findings.count(what));
    await deployment.run(() => simulation.run());
    findings.counts.set("overtaken entries", deployment.database.overtakenCount);
    return outcomeOf(findings);
  },
};
