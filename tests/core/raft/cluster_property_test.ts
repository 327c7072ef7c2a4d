/**
 * Random histories of a small cluster, with lost, duplicated and reordered messages, slow disks,
 * crashes, compaction, leadership transfers and membership changes. The harness checks the
 * properties of Raft's figure 3 after every step. These tests also check that reads are
 * linearizable and that the cluster recovers once the faults stop. With `isWatched`, each member is
 * compared with a reference implementation too.
 */
import { assert, assertEquals, assertGreaterOrEqual } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { membersOf } from "../../../src/core/raft/configuration.ts";
import type { MemberChange, Transition } from "../../../src/core/raft/configuration_change.ts";
import { command, RaftCluster } from "./harness/cluster.ts";
import type { TestMember, TestOptions } from "./harness/member.ts";
import { sized } from "../../support/size.ts";

/** One step of a history: the action, the member, and a random number that selects its details. */
interface Step {
  readonly kind: string;
  readonly id: number;
  readonly pick: number;
}

class History {
  readonly cluster: RaftCluster;
  /** For each read context, the highest index applied on any member when the read began. */
  readonly #reads = new Map<number, number>();
  #contexts = 0;
  #commands = 0;

  constructor(voters: number, spares: number, options: TestOptions) {
    this.cluster = new RaftCluster(voters, options);
    const initial = this.cluster.member(1).node.configuration;
    for (let i = 1; i <= spares; i++) this.cluster.add(BigInt(voters + i), initial);
    for (const member of this.cluster.members.values()) member.slowDisk = true;
  }

  do({ kind, id, pick }: Step): void {
    const { cluster } = this;
    const member = cluster.member(1 + id % cluster.members.size);
    if (kind === "restart" && !member.alive) member.restart();
    if (!member.alive) return;
    const { messages } = cluster;
    const position = messages.length === 0 ? 0 : pick % messages.length;
    switch (kind) {
      case "tick":
        for (let i = 0; i < 1 + pick % 4; i++) {
          member.node.tick();
          cluster.run();
        }
        break;
      case "deliver":
        for (let i = 0; i < 1 + pick % 16 && messages.length > 0; i++) cluster.deliver();
        break;
      case "calm":
        this.#calm(pick % 8);
        break;
      case "reorder":
        if (messages.length > 0) cluster.deliver(position);
        break;
      case "lose":
        cluster.messages.splice(position, 1 + pick % 3);
        break;
      case "double":
        if (messages.length > 0 && messages.length < 500) messages.push(messages[position]);
        break;
      case "write":
        if (member.writing !== null) messages.push(...member.finishWrite());
        break;
      case "crash":
        // Half of the time the write reaches the disk, but its messages are never sent.
        if (member.writing !== null && pick % 2 === 0) member.disk.save(member.writing);
        member.crash();
        break;
      case "propose":
        cluster.leader?.node.propose([
          command(`c${this.#commands++}`),
          command(`c${this.#commands++}`),
        ]);
        break;
      case "gone":
        member.node.reportGone(BigInt(1 + pick % cluster.members.size));
        break;
      case "campaign":
        member.node.campaign();
        break;
      case "read":
        this.#reads.set(++this.#contexts, cluster.chosenIndex);
        member.node.readIndex(this.#contexts);
        break;
      case "compact":
        if (member.appliedIndex > 0 && member.node.status().applied === member.appliedIndex) {
          if (!member.writing?.snapshot) member.compact(pick % 3);
        }
        break;
      case "transfer":
        cluster.leader?.node.transferLeadership(BigInt(1 + pick % cluster.members.size));
        break;
      case "change":
        if (cluster.leader !== undefined) this.#change(cluster.leader, pick);
        break;
      default:
    }
    cluster.run();
    this.#checkReads();
  }

  /** Completes all writes and delivers all messages, for some rounds. */
  #calm(rounds: number): void {
    const { cluster } = this;
    for (let i = 0; i < rounds; i++) {
      for (const member of cluster.members.values()) {
        if (member.writing !== null) cluster.messages.push(...member.finishWrite());
      }
      cluster.run();
      for (let count = cluster.messages.length; count > 0; count--) cluster.deliver();
    }
  }

  #change(member: TestMember, pick: number): void {
    const size = this.cluster.members.size;
    const kinds = ["addVoter", "remove", "addLearner"] as const;
    const changes: MemberChange[] = [
      { kind: kinds[pick % 3], id: BigInt(1 + (pick >>> 2) % size) },
      { kind: kinds[(pick >>> 5) % 3], id: BigInt(1 + (pick >>> 7) % size) },
    ];
    const transition: Transition = pick % 5 === 0 ? "joint" : "auto";
    const count = pick % 7 < 4 ? 1 : 2;
    const change = { changes: changes.slice(0, count), transition, context: EMPTY_BYTES };
    member.node.proposeConfiguration(change, { force: true });
  }

  /** A read must cover every entry that any member had applied when it began. */
  #checkReads(): void {
    for (const member of this.cluster.members.values()) {
      for (const { context, index } of member.reads) {
        assertGreaterOrEqual(index, this.#reads.get(context)!, `Read ${context} is stale`);
      }
      member.reads = [];
    }
  }

  #dump(): string {
    return [...this.cluster.members.values()].map(({ node }) => {
      const { id, role, term, commit, applied, lastIndex, configuration } = node.status();
      const { voters, outgoing, learners } = configuration;
      return `${id} ${role} term ${term} commit ${commit} applied ${applied} last ${lastIndex} ` +
        `voters ${voters} outgoing ${outgoing} learners ${learners}`;
    }).join("\n");
  }

  /** Stops all faults, and checks that a leader is elected and every member catches up. */
  recover(): void {
    const { cluster } = this;
    for (const member of cluster.members.values()) {
      if (!member.alive) member.restart();
      member.slowDisk = false;
      if (member.writing !== null) cluster.messages.push(...member.finishWrite());
    }
    cluster.tick(80);
    const { leader } = cluster;
    assert(leader !== undefined, `No leader was elected after the faults ended:\n${this.#dump()}`);
    assertEquals(leader.node.propose([command("last")]), "accepted");
    cluster.tick(30);
    const { applied, configuration, lastIndex } = leader.node.status();
    assertEquals(applied, lastIndex, "The leader did not apply its whole log");
    for (const id of membersOf(configuration)) {
      assertEquals(cluster.member(id).appliedIndex, applied, `Member ${id} did not catch up`);
    }
    cluster.checkLogMatching();
    this.#checkReads();
  }
}

function steps(weights: Record<string, number>): fc.Arbitrary<Step[]> {
  const kind = fc.oneof(
    ...Object.entries(weights).map(([kind, weight]) => ({ weight, arbitrary: fc.constant(kind) })),
  );
  const step = fc.record({ kind, id: fc.nat(59), pick: fc.nat(4095) });
  return fc.array(step, { minLength: 100, maxLength: 500, size: "max" });
}

const BASE = {
  tick: 24,
  calm: 10,
  deliver: 40,
  reorder: 8,
  lose: 3,
  double: 3,
  write: 24,
  crash: 2,
  restart: 6,
  propose: 8,
  read: 4,
  gone: 3,
};
const RUNS = sized(10, 60);

function check(weights: Record<string, number>, make: (seed: number) => History): Promise<void> {
  return fc.assert(
    fc.property(fc.nat(), steps(weights), (seed, steps) => {
      const history = make(seed);
      for (const step of steps) history.do(step);
      history.recover();
    }),
    // Shrinking a history of hundreds of steps takes minutes, gains little, and looks like a hang.
    { numRuns: RUNS, endOnFailure: true },
  );
}

Deno.test("RaftNode keeps Raft's properties with three voters", async () => {
  await check(BASE, (seed) => new History(3, 0, { seed, electionTicks: 5, isWatched: true }));
});

Deno.test("RaftNode keeps Raft's properties without pre-vote and check-quorum", async () => {
  const options = { electionTicks: 5, preVote: false, checkQuorum: false };
  await check(
    { ...BASE, campaign: 3 },
    (seed) => new History(3, 0, { seed, ...options }),
  );
});

Deno.test("RaftNode keeps Raft's properties with five voters and compaction", async () => {
  const options = {
    electionTicks: 5,
    isWatched: true,
    appendBytesMax: 40,
    inflightMessagesMax: 3,
  };
  await check(
    { ...BASE, compact: 4, transfer: 2 },
    (seed) => new History(5, 0, { seed, ...options }),
  );
});

Deno.test("RaftNode keeps Raft's properties with lease reads", async () => {
  const options = { electionTicks: 12, readMode: "lease", isWatched: true } as const;
  await check({ ...BASE, transfer: 2 }, (seed) => new History(3, 0, { seed, ...options }));
});

Deno.test("RaftNode keeps Raft's properties during membership changes", async () => {
  await check(
    { ...BASE, compact: 2, transfer: 1, change: 6 },
    (seed) => new History(3, 2, { seed, electionTicks: 5, isWatched: true }),
  );
});
