/**
 * The life of a cluster of identical programs with the option `peers`, under writes. It forms, and
 * then loses disks, grows, moves and meets twins at random. Every start suffers crashes and
 * partitions, and any request between the programs may be delayed for minutes.
 *
 * Invariants: only one cluster ever has a leader, until an operator forces a new one. No read is
 * stale, and no acknowledged write is lost. No two voters share a name, and a ready member votes.
 *
 * Left out, beside what `simulation.ts` leaves out:
 * - The loss of every listed disk, and a copied disk under the original's name: the manual says
 *   that the first starts an empty cluster, and that the second can lose writes.
 * - Wrong options and a `peers` function: `peers_test.ts` checks each on these programs.
 */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { forceNewCluster, KvorumError, readLastEntry } from "../../../../src/entries/embedded.ts";
import { Findings } from "../../../chaos/environment.ts";
import { outcomeOf, type Simulator } from "../../../sweep/simulator.ts";
import { type Program, Programs } from "./programs.ts";

const EPISODES = 3;

class Life {
  readonly findings = new Findings();
  readonly #all: Programs;
  readonly #listed: readonly Program[];
  readonly #acknowledged: string[] = [];
  #members: readonly Program[];
  /** The cluster that has had a leader. */
  #clusterId: bigint | null = null;
  #isOver = false;

  constructor(all: Programs) {
    const { prng } = this.#all = all;
    this.#members = this.#listed = all.list.slice(0, prng.chance(0.85) ? 3 : 5);
    const rate = this.#pick([0, 0.05, 0.15]);
    all.delayMs = () => prng.chance(rate) ? 2 ** (17 * prng.next()) : 0;
  }

  /** @param seed Selects the first episode, so that a few consecutive seeds cover them all. */
  async run(seed: number): Promise<void> {
    const episodes = [
      () => this.#loseMinority(),
      () => this.#redeploy(),
      () => this.#grow(),
      ...["one", "swap", "all"].map((kind) => () => this.#move(kind)),
      ...[true, false].map((isRunning) => () => this.#loseMajority(isRunning)),
      () => this.#startTwin(),
    ];
    const living = async () => {
      await this.#form();
      for (let i = 0; i < EPISODES; i++) {
        await this.#untilHealed();
        await (i === 0 ? episodes[seed % episodes.length] : this.#pick(episodes))();
      }
      await this.#untilHealed();
      this.#isOver = true;
    };
    await Promise.all([living(), this.#write(), this.#observe()]);
    for (const program of this.#members) {
      await using client = this.#all.connect(program);
      const { kvs } = await client.range({ all: true }, { deadlineMs: 60_000 });
      const present = new Set(kvs.filter((kv) => kv.version === 1).map((kv) => kv.name));
      assertEquals(this.#acknowledged.filter((key) => !present.has(key)), [], "lost or repeated");
    }
  }

  async #observe(): Promise<void> {
    const names = new Map<bigint, string>();
    while (!this.#isOver) {
      for (const { member, name, isReady, failure } of this.#members) {
        assertEquals(failure, null, `${name} stopped`);
        if (member === null) continue;
        const { clusterId, memberId, leader, configuration: { voters } } = member.status;
        names.set(memberId, name);
        if (leader !== 0n) assert(clusterId === (this.#clusterId ??= clusterId), "Two clusters");
        assert(!isReady || voters.includes(memberId), `${name} is ready, but no voter`);
        const distinct = new Set(voters.map((id) => names.get(id) ?? id));
        assert(distinct.size === voters.length, "Two voters have one name");
      }
      await this.#all.sleep(100);
    }
  }

  /** Writes through one program at a time, which must first show the last acknowledged write. */
  async #write(): Promise<void> {
    const options = { deadlineMs: 300 };
    for (let n = 0; !this.#isOver; n++) {
      await this.#all.sleep(300);
      const program = this.#pick(this.#all.list.filter(({ member }) => member !== null));
      if (program === undefined) continue;
      await using client = this.#all.connect(program);
      try {
        const last = this.#acknowledged.at(-1);
        if (last !== undefined) assert(await client.get(last, options), "A read was stale");
        await client.put(`${n}`, "", options);
        this.#acknowledged.push(`${n}`);
        this.findings.count("writes");
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
      }
    }
  }

  #start(program: Program, options: object = {}): Promise<void> {
    return program.start({ peers: this.#listed.map(({ url }) => url), ...options });
  }

  /** @param mayLoseDisk Whether a crash may also erase the disk. */
  async #startWithFaults(program: Program, mayLoseDisk: boolean): Promise<void> {
    const { prng } = this.#all;
    while (prng.chance(0.6)) {
      this.#start(program);
      if (prng.chance(0.3)) program.disk.stepsToCrash = prng.between(0, 50);
      // Some steps last only milliseconds, so a crash at a random time would rarely hit them.
      const target = this.#pick([null, null, "before the first snapshot", "of a learner"]);
      const endMs = this.#all.clock.nowMs() +
        (target === null ? 2 ** (6 + 5 * prng.next()) : 1_000);
      while (this.#all.clock.nowMs() < endMs && stepOf(program) !== target) {
        await this.#all.sleep(20);
      }
      if (prng.chance(0.15)) await this.#partition();
      assertEquals(program.failure, null);
      this.findings.count(`crashes ${stepOf(program)}`);
      program.kill();
      program.disk.heal();
      if (mayLoseDisk && prng.chance(0.3)) program.loseDisk();
      await this.#all.sleep(50);
    }
    await this.#start(program);
  }

  async #partition(): Promise<void> {
    const { prng, list } = this.#all;
    for (const program of list) program.side = prng.between(0, 2);
    await this.#all.sleep(prng.next() * 7_000);
    for (const program of list) program.side = 0;
    this.findings.count("partitions");
  }

  /** Starts empty programs at the same time, while one of the others may restart. */
  async #enter(programs: readonly Program[]): Promise<void> {
    const { prng } = this.#all;
    const others = this.#members.filter((it) => !programs.includes(it));
    const restartVoter = async () => {
      await this.#all.sleep(prng.next() * 1_000);
      await this.#start(this.#pick(others));
      this.findings.count("crashes of a voter during a join");
    };
    await Promise.all([
      // Beside a single voter, the loss of the second one's disk would be that of a majority.
      ...programs.map((program) => this.#startWithFaults(program, others.length > 1)),
      prng.chance(0.3) && restartVoter(),
    ]);
  }

  async #untilHealed(): Promise<void> {
    await this.#all.until("all to be ready", () => this.#members.every((it) => it.isReady));
    await this.#all.untilVoters(...this.#members);
  }

  async #form(): Promise<void> {
    const { prng } = this.#all;
    const unlucky = this.#pick(this.#members);
    await Promise.all(this.#members.map(async (program) => {
      await this.#all.sleep(prng.next() * (prng.chance(0.03) ? 120_000 : 500));
      await this.#startWithFaults(program, program === unlucky);
    }));
  }

  async #loseMinority(): Promise<void> {
    const lost = this.#shuffled(this.#members).slice(0, (this.#members.length - 1) / 2);
    for (const program of lost) program.loseDisk();
    await this.#enter(lost);
    this.findings.count("replaced members");
  }

  /** A rolling deployment, which erases the next disk as soon as a member is ready. */
  async #redeploy(): Promise<void> {
    for (const program of this.#shuffled(this.#members)) {
      program.loseDisk();
      await this.#startWithFaults(program, true);
      await Promise.race([
        program.member!.ready,
        this.#all.until(`${program.name} to be ready`, () => program.isReady),
      ]);
    }
    this.findings.count("rolling deployments");
  }

  async #grow(): Promise<void> {
    const added = this.#all.list.slice(this.#members.length);
    if (added.length === 0) return;
    this.#members = this.#all.list;
    await this.#enter(added);
    this.findings.count("grown clusters");
  }

  async #move(kind: string): Promise<void> {
    const moved = this.#shuffled(this.#members).slice(0, { one: 1, swap: 2 }[kind]);
    for (const program of moved) program.kill();
    if (kind === "swap") [moved[0].url, moved[1].url] = [moved[1].url, moved[0].url];
    else for (const program of moved) program.url = program.url.replace("//", "//new.");
    await Promise.all(moved.map((program) => this.#startWithFaults(program, false)));
    await this.#all.untilUrls(...this.#members);
    this.findings.count(`moves: ${kind}`);
  }

  async #loseMajority(isRunning: boolean): Promise<void> {
    const logs = [];
    for (const program of this.#members) program.kill();
    for (const program of this.#members) {
      logs.push({ program, ...await readLastEntry({ storage: program.storage }) });
    }
    // Only the newest log is sure to hold every acknowledged write.
    const [survivor, ...lost] = logs.sort((a, b) => b.term - a.term || b.index - a.index)
      .map(({ program }) => program);
    if (!this.#listed.includes(survivor)) {
      return void await Promise.all(this.#members.map((program) => this.#start(program)));
    }
    for (const program of lost) program.loseDisk();
    if (isRunning) await this.#start(survivor);
    await Promise.all(lost.map((program) => this.#startWithFaults(program, true)));
    // A member reports a missing peer once, and a delayed first request may have timed out.
    const absence = ["unreachable", `${survivor.url}/kvorum/members did not respond`];
    for (const program of lost) {
      await program.reported(...isRunning ? ["forceNewCluster"] : absence);
    }
    assert(this.#members.every(({ isReady }) => !isReady), "A member serves without a majority");
    survivor.kill();
    await forceNewCluster({ storage: survivor.storage });
    this.#clusterId = null;
    await this.#start(survivor);
    this.findings.count(`lost majorities, survivor ${isRunning ? "running" : "down"}`);
  }

  async #startTwin(): Promise<void> {
    const twin = this.#all.list[this.#members.length];
    if (twin === undefined) return;
    const original = this.#pick(this.#members);
    await this.#start(twin, { name: original.name });
    await twin.reported("has the same name");
    twin.kill();
    original.kill();
    twin.copyDisk(original.disk.memory);
    await Promise.all([this.#start(original), this.#start(twin)]);
    assertStringIncludes(twin.failure ?? "", `belongs to member "${original.name}"`);
    twin.failure = null;
    twin.loseDisk();
    this.findings.count("twins");
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#all.prng.between(0, items.length)];
  }

  #shuffled<T>(items: readonly T[]): T[] {
    const rest = [...items];
    return items.flatMap(() => rest.splice(this.#all.prng.between(0, rest.length), 1));
  }
}

function stepOf({ member, clock }: Program): string {
  if (clock.isDead) return "in a write to disk";
  if (member === null || member.status.clusterId === 0n) return "without a cluster";
  const { appliedIndex, configuration, memberId, term } = member.status;
  if (appliedIndex === 0) return "before the first snapshot";
  if (term === 0) return "of a founder before the first election";
  return configuration.voters.includes(memberId) ? "of a voter" : "of a learner";
}

/** The simulation of clusters with the option `peers`. */
export const PEERS: Simulator = {
  requiredEvents: [
    "writes",
    "partitions",
    "crashes in a write to disk",
    "crashes without a cluster",
    "crashes before the first snapshot",
    "crashes of a founder before the first election",
    "crashes of a learner",
    "crashes of a voter",
    "crashes of a voter during a join",
    "replaced members",
    "rolling deployments",
    "grown clusters",
    "moves: one",
    "moves: swap",
    "moves: all",
    "lost majorities, survivor running",
    "lost majorities, survivor down",
    "twins",
  ],
  async run(seed) {
    const programs = new Programs(seed);
    const life = new Life(programs);
    await programs.run(() => life.run(seed));
    life.findings.counts.set("simulated events", programs.world.eventCount);
    return outcomeOf(life.findings);
  },
};
