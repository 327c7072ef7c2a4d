import { assertEquals } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import type { Clock } from "../../../src/base/clock.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { connect, type KvorumClient, op } from "../../../src/client/mod.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { LocalMember } from "../../support/local_member.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { until } from "../../support/until.ts";
import { BreakingCluster } from "./breaking_cluster.ts";
import { sized } from "../../support/size.ts";

/**
 * A chain of two read replicas under random writes, compactions, disconnects and restarts. Time is
 * virtual, and the seed determines the run.
 */

const SEEDS = sized(2, 5);
const STEPS = 120;
const SELECTED = "b/";
const LOCAL = { serializable: true };

/** Advances the clock until `work` settles. */
async function during<T>(clock: ManualClock, work: Promise<T>): Promise<T> {
  let isDone = false;
  const end = () => void (isDone = true);
  work.then(end, end);
  while (!isDone) {
    clock.advance(5);
    // Thousands of turns pass, and a zero timeout would take milliseconds for each.
    await setImmediate();
  }
  return await work;
}

class Tree {
  readonly clock = new ManualClock();
  readonly prng: SeededPrng;
  readonly member: LocalMember;
  readonly cluster: BreakingCluster;
  readonly #disk = new MemoryDisk();
  near!: ReadReplica;
  far!: ReadReplica;
  readonly writer: KvorumClient;
  /** The events that the watch should deliver, and those that it delivered. */
  readonly expected: string[] = [];
  readonly seen: string[] = [];

  constructor(seed: number) {
    this.prng = new SeededPrng(seed);
    const clock: Clock = this.clock;
    this.member = new LocalMember(clock, this.prng.fork("cluster"));
    this.cluster = new BreakingCluster(this.member);
    this.writer = connect(this.cluster.dial, this.#options("writer"));
  }

  #options(name: string) {
    return { clock: this.clock, prng: this.prng.fork(name), deadlineMs: 60_000 };
  }

  run<T>(work: Promise<T>): Promise<T> {
    return during(this.clock, work);
  }

  async open(): Promise<void> {
    this.near = await this.run(
      ReadReplica.open({ endpoints: this.cluster.dial, ...this.#options("near") }),
    );
    await this.openFar();
  }

  async openFar(): Promise<void> {
    this.far = await this.run(ReadReplica.open({
      endpoints: () => this.near.dial(),
      select: { prefix: SELECTED },
      storage: memoryLogStore(this.#disk),
      ...this.#options("far"),
    }));
  }

  /**
   * Makes a random write and records the events that a watch of the selected keys should deliver.
   */
  async write(): Promise<void> {
    const { prng, writer } = this;
    const key = () => `${prng.chance(0.7) ? "b" : "a"}/${prng.between(0, 6)}`;
    const note = (revision: number, what: string, name: string) => {
      if (name.startsWith(SELECTED)) this.expected.push(`${revision} ${what} ${name}`);
    };
    const [one, other] = [key(), key()];
    const roll = prng.next();
    if (roll < 0.3) {
      const { revision, previous } = await this.run(writer.delete(one, { previous: true }));
      for (const kv of previous) note(revision, "delete", kv.name);
    } else if (roll < 0.5 && one !== other) {
      const put = writer.txn().do(op.put(one, "txn"), op.put(other, "txn"));
      const { revision } = await this.run(put.commit());
      for (const name of [one, other]) note(revision, "put", name);
    } else {
      const { revision } = await this.run(writer.put(one, "x".repeat(prng.between(0, 2_000))));
      note(revision, "put", one);
    }
  }

  /** The selected keys as a client sees them, with values, revisions and versions. */
  async contents(client: KvorumClient, options = {}): Promise<unknown> {
    const { kvs } = await this.run(client.range({ prefix: SELECTED }, options));
    return kvs.map((kv) => [kv.name, kv.text(), kv.createRevision, kv.modRevision, kv.version]);
  }

  async step(): Promise<void> {
    const { prng, member } = this;
    const roll = prng.next();
    if (roll < 0.6) await this.write();
    else if (roll < 0.7) this.cluster.breakOff();
    else if (roll < 0.75) {
      const { revision, compactRevision } = member.machine.store;
      const at = prng.between(Math.max(1, compactRevision + 1), revision + 1);
      if (at > compactRevision && at <= revision) await this.run(this.writer.compact(at));
    } else if (roll < 0.78) {
      await this.run(this.far.close());
      await this.openFar();
    } else {
      // No write is running, so both must return the newest state.
      assertEquals(await this.contents(this.far.client), await this.contents(this.writer));
    }
  }

  async close(): Promise<void> {
    for (const each of [this.far, this.near, this.writer]) await this.run(each.close());
    this.cluster[Symbol.dispose]();
  }
}

Deno.test("A chain of read replicas matches the cluster under random faults", async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const tree = new Tree(seed);
    await tree.open();
    for (let i = 0; i < STEPS; i++) await tree.step();
    // A linearizable read may be forwarded while the replica is still catching up.
    await tree.run(until(async () => {
      await tree.far.client.get(`${SELECTED}0`);
      return tree.far.status.revision === tree.member.machine.store.revision;
    }));
    const newest = await tree.contents(tree.writer);
    assertEquals(await tree.contents(tree.far.client, LOCAL), newest, `seed ${seed}`);
    await tree.close();
  }
});

Deno.test("A chain of read replicas delivers each watch event exactly once", async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const tree = new Tree(seed);
    await tree.open();
    const watch = tree.near.client.watch({ prefix: SELECTED });
    await tree.run(watch.opened());
    const watching = (async () => {
      for await (const { revision, events } of watch) {
        for (const { type, kv } of events) tree.seen.push(`${revision} ${type} ${kv.name}`);
        if (events.some(({ kv }) => kv.name === `${SELECTED}end`)) break;
      }
    })();
    for (let i = 0; i < STEPS; i++) {
      if (tree.prng.chance(0.1)) tree.cluster.breakOff();
      else await tree.write();
    }
    const { revision } = await tree.run(tree.writer.put(`${SELECTED}end`, ""));
    tree.expected.push(`${revision} put ${SELECTED}end`);
    await tree.run(watching);
    assertEquals(tree.seen, tree.expected, `seed ${seed}`);
    await tree.close();
  }
});
