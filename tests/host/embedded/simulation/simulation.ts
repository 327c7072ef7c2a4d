/**
 * The life of an embedded cluster under writes. It grows from one member, and then loses disks and
 * moves members at random. Every join suffers crashes and lost responses.
 *
 * Left out:
 * - Partitions, disk errors, clock faults, and every operation but put and get: the Raft simulator
 *   runs the same member under those. The contract suite holds locks and watches through these
 *   episodes.
 * - An empty member that no peer can reach, and a forced cluster from a shorter log: both may lose
 *   acknowledged writes, as the manual says. So does a restore.
 * - Two episodes at once: they could leave no quorum for the removal.
 * - Member lists, wrong secrets and peers without a member list: each has one right outcome, which
 *   `cluster_life_test.ts` checks on these programs.
 * - Authentication, message ports, Deno KV and IndexedDB: virtual time cannot await the platform.
 * - Whether a failed write was applied: either is allowed.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { forceNewCluster, KvorumError, memberRemove } from "../../../../src/host/embedded/mod.ts";
import { Findings } from "../../../chaos/environment.ts";
import { outcomeOf, type Simulator } from "../../../sweep/simulator.ts";
import { type Program, Programs } from "./programs.ts";

const EPISODES = 3;

class Life {
  readonly findings = new Findings();
  readonly #all: Programs;
  readonly #members: readonly Program[];
  readonly #acknowledged: string[] = [];
  #isOver = false;

  constructor(all: Programs) {
    this.#all = all;
    this.#members = all.list.slice(0, all.prng.chance(0.7) ? 3 : 5);
  }

  async run(): Promise<void> {
    const [first, ...others] = this.#members;
    await first.start();
    // Before its first term, its storage is that of a refused start, which `join` rejects.
    await first.member!.ready;
    const writing = this.#write();
    const living = async () => {
      await this.#join(others);
      for (let i = 0; i < EPISODES; i++) {
        await this.#pick([this.#loseDisk, this.#loseMajority, this.#move]).call(this);
      }
      this.#isOver = true;
    };
    await Promise.all([writing, living()]);
    for (const program of this.#members) {
      await using client = this.#all.connect(program);
      const { kvs } = await client.range({ all: true });
      const present = new Set(kvs.filter((kv) => kv.version === 1).map((kv) => kv.name));
      assertEquals(this.#acknowledged.filter((key) => !present.has(key)), [], "lost or repeated");
    }
  }

  /** Writes through one member at a time, which must first show the last acknowledged write. */
  async #write(): Promise<void> {
    const options = { deadlineMs: 500 };
    for (let n = 0; !this.#isOver; n++) {
      await this.#all.sleep(100);
      await using client = this.#all.connect(this.#pick(this.#members));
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

  /** Joins these programs at the same time. */
  async #join(joiners: readonly Program[]): Promise<void> {
    const { prng } = this.#all;
    const voter = this.#pick(this.#members.filter((it) => !joiners.includes(it)));
    const restartVoter = async () => {
      await this.#all.sleep(prng.next() * 1_000);
      this.findings.count("crashes of a voter during a join");
      await voter.start({ joins: this.#members });
    };
    await Promise.all([
      ...joiners.map((joiner) => this.#joinWithFaults(joiner)),
      prng.chance(0.3) && restartVoter(),
    ]);
    await this.#all.untilVoters(...this.#members);
  }

  async #joinWithFaults(joiner: Program): Promise<void> {
    const { prng, links } = this.#all;
    while (prng.chance(0.75)) {
      joiner.start({ joins: this.#members });
      const own = links.slice(-this.#members.length);
      if (prng.chance(0.3)) joiner.disk.stepsToCrash = prng.between(0, 40);
      await this.#all.sleep(2 ** (4 + 7 * prng.next()));
      if (prng.chance(0.4)) {
        for (const link of own) link.trouble = "deafClient";
        this.findings.count("lost responses");
        await this.#all.sleep(prng.next() * 1_000);
        for (const link of own) link.trouble = null;
        if (prng.chance(0.5)) await this.#all.sleep(6_000);
      }
      assertEquals(joiner.failure, null);
      this.findings.count(`crashes ${stepOf(joiner)}`);
      joiner.kill();
      joiner.disk.heal();
      await this.#all.sleep(50);
    }
    await joiner.start({ joins: this.#members });
    assertEquals(joiner.failure, null);
  }

  /** Restarts on an empty disk with the program of the first day. The member must stop. */
  async #startEmpty(program: Program): Promise<void> {
    await program.start(program === this.#members[0] ? {} : { joins: this.#members });
    assertMatch(await program.stopped(), /lost its data|expects a member|Cannot join/);
    program.loseDisk();
  }

  async #loseDisk(): Promise<void> {
    const lost = this.#pick(this.#members);
    const { memberId } = lost.member!.status;
    lost.loseDisk();
    await this.#startEmpty(lost);
    await using client = this.#all.connect(...this.#members);
    await this.#all.until(
      "the removal",
      () => memberRemove(client, memberId).then(() => true, ({ code }) => code === "NOT_FOUND"),
    );
    await this.#join([lost]);
    this.findings.count("replaced members");
  }

  async #loseMajority(): Promise<void> {
    // Only the longest log is sure to hold every acknowledged write.
    for (const { clock } of this.#members) clock.pause(100);
    await this.#all.sleep(50);
    const lastIndex = ({ member }: Program) => member!.status.lastIndex;
    const [survivor, ...lost] = this.#members.toSorted((a, b) => lastIndex(b) - lastIndex(a));
    for (const program of lost) program.loseDisk();
    await Promise.all(lost.map((program) => this.#startEmpty(program)));
    assertEquals(survivor.failure, null);
    survivor.kill();
    await forceNewCluster({ storage: survivor.storage });
    await survivor.start();
    await this.#join(lost);
    this.findings.count("forced clusters");
  }

  async #move(): Promise<void> {
    const program = this.#pick(this.#members);
    program.url = program.url.replace("//", "//new.");
    await program.start({ joins: this.#members });
    await this.#all.sleep(10_000);
    await this.#all.untilVoters(...this.#members);
    this.findings.count("moved members");
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#all.prng.between(0, items.length)];
  }
}

function stepOf({ member, clock }: Program): string {
  if (clock.isDead) return "in a write to disk";
  if (member === null) return "in open";
  const { appliedIndex, configuration, memberId } = member.status;
  if (appliedIndex === 0) return "before the first snapshot";
  return configuration.voters.includes(memberId) ? "after the promotion" : "of a learner";
}

/** The simulation of embedded clusters. */
export const EMBEDDED: Simulator = {
  requiredEvents: [
    "writes",
    "lost responses",
    "crashes in a write to disk",
    "crashes in open",
    "crashes before the first snapshot",
    "crashes of a learner",
    "crashes after the promotion",
    "crashes of a voter during a join",
    "replaced members",
    "forced clusters",
    "moved members",
  ],
  async run(seed) {
    const programs = new Programs(seed);
    const life = new Life(programs);
    await programs.run(() => life.run());
    life.findings.counts.set("simulated events", programs.world.eventCount);
    return outcomeOf(life.findings);
  },
};
