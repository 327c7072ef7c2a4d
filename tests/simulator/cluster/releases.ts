import type { MemberId } from "../../../src/base/ids.ts";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { COMMANDS_LEVEL, LEVEL } from "../../../src/base/level.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import type { Prng } from "../../../src/base/prng.ts";
import type { Member } from "../../../src/backend/member/member.ts";
import type { Oracle } from "../checks/oracle.ts";
import type { SimOptions } from "../../../src/testing/simulator/sim_options.ts";
import type { Verdict } from "../verdict.ts";
import type { World } from "../../../src/testing/simulator/world.ts";

/** The mean interval between proposals that need the highest feature level. */
const LEVEL_PROPOSAL_GAP_MS = 6_000;
/** The longest time that an operator takes to upgrade a member that is too old. */
const OPERATOR_MS_MAX = 3_000;

/** A node that runs a release. */
interface Place {
  readonly id: MemberId;
  readonly name: string;
  readonly member: Member | null;
  readonly clock: { run(fn: () => void): void };
  crash(kind: "process"): void;
  start(): void;
}

/** The cluster being upgraded. */
interface ReleasesContext {
  readonly world: World;
  readonly options: Pick<SimOptions, "isUpgraded">;
  readonly verdict: Verdict;
  readonly oracle: Oracle;
  readonly nodes: readonly Place[];
}

/**
 * Simulates upgrades and rollbacks by feature level. Every process runs the current code, but may
 * be limited to `COMMANDS_LEVEL - 1`, in any order, until its data or its leader requires
 * `COMMANDS_LEVEL`.
 */
export class Releases {
  readonly #cluster: ReleasesContext;
  readonly #prng: Prng;
  #shareBefore: number;
  /** The members that have ever supported `COMMANDS_LEVEL`. */
  readonly #upgraded = new Set<MemberId>();
  /** The members that must support it from now on. */
  readonly #bound = new Set<MemberId>();
  /** Whether any member has applied the entry that raises the level, even one that is down now. */
  #isRaised = false;

  constructor(cluster: ReleasesContext) {
    this.#cluster = cluster;
    this.#prng = cluster.world.prngFor("releases");
    const { isUpgraded } = cluster.options;
    this.#shareBefore = isUpgraded ? [0, 0.2, 0.5][this.#prng.between(0, 3)] : 0;
    if (isUpgraded) this.#proposeHighestLevel();
  }

  /** The highest level that a node's next process supports. */
  next(id: MemberId): number {
    if (!this.#bound.has(id) && this.#prng.chance(this.#shareBefore)) return COMMANDS_LEVEL - 1;
    this.#upgraded.add(id);
    return LEVEL;
  }

  /** Stops starting processes at the lower level. */
  settle(): void {
    this.#shareBefore = 0;
  }

  /** A member reports that it is too old for its data or its leader's entries. */
  tooOld(id: MemberId): void {
    const { verdict, world } = this.#cluster;
    if (this.#bound.has(id)) return;
    this.#bound.add(id);
    verdict.count("members too old for their cluster");
    const node = this.#cluster.nodes.find((other) => other.id === id);
    world.after(this.#prng.next() * OPERATOR_MS_MAX, () => {
      node?.crash("process");
      node?.start();
    });
  }

  /** A member has reached this feature level. */
  reached(level: number): void {
    if (level >= COMMANDS_LEVEL) this.#isRaised = true;
  }

  /** An entry that requires `COMMANDS_LEVEL` has become durable for the first time. */
  unreadableBefore(): void {
    const { nodes, oracle, verdict } = this.#cluster;
    // Once the level is raised, a joining member must detect for itself that it is too old.
    if (this.#isRaised) return;
    for (const { id, name } of nodes) {
      if (!oracle.isMember(id) || this.#upgraded.has(id)) continue;
      verdict.report("levels", `An entry is too new for ${name}, which does not support its level`);
    }
  }

  /** Periodically proposes, through a random member, a no-op that requires `COMMANDS_LEVEL`. */
  #proposeHighestLevel(): void {
    const { world, verdict, nodes } = this.#cluster;
    world.after(2 * this.#prng.next() * LEVEL_PROPOSAL_GAP_MS, () => {
      this.#proposeHighestLevel();
      const { clock, member } = nodes[this.#prng.between(0, nodes.length)];
      if (member === null) return;
      clock.run(() => {
        member.propose(CommandKind.AuthDisable, EMPTY_BYTES).then(
          () => verdict.count("new commands"),
          () => verdict.count("new commands refused"),
        );
      });
    });
  }
}
