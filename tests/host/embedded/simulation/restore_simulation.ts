/**
 * Programs compete for one lock while an operator takes backups, restores them to one member or to
 * three, restores the same backup again, and revokes holders during their outages. The holder at
 * the time of a restore is often cut off, and so runs until its TTL is over.
 *
 * Invariants: no two functions run under the lock, unless the operator has revoked one. A call
 * whose lease was revoked never resolves. Fencing tokens only rise.
 */
import {
  type KvorumClient,
  KvorumError,
  lock,
  queryLock,
  restoreMember,
  snapshot,
  tryLock,
} from "../../../../src/entries/embedded.ts";
import type { SimulatedLink } from "../../../../src/testing/simulated_link.ts";
import type { SimClock } from "../../../../src/testing/simulator/sim_clock.ts";
import { Findings } from "../../../chaos/environment.ts";
import { outcomeOf, type Simulator } from "../../../sweep/simulator.ts";
import { type Program, Programs } from "./programs.ts";

const RESTORES = 3;
const TTL_SECONDS = 6;
const FOUR_YEARS_MS = 4 * 365 * 86_400_000;

/** One run of a function under the lock. */
interface Hold {
  readonly token: number;
  readonly signal: AbortSignal;
  readonly links: readonly SimulatedLink[];
  isRevoked: boolean;
  /** Keeps the function running. */
  isKept: boolean;
}

class Restores {
  readonly findings = new Findings();
  readonly #all: Programs;
  readonly #machines: readonly Program[];
  readonly #running = new Set<Hold>();
  #serving: readonly Program[] = [];
  #lastToken = 0;
  #isOver = false;

  constructor(all: Programs) {
    this.#all = all;
    this.#machines = all.list.slice(0, 3);
  }

  async run(): Promise<void> {
    await this.#start(this.#machines);
    await Promise.all([this.#operate(), ...[lock, lock, tryLock].map((it) => this.#compete(it))]);
  }

  async #operate(): Promise<void> {
    const { prng } = this.#all;
    let backup = await this.#takeBackup();
    for (let i = 0; i < RESTORES; i++) {
      if (prng.chance(0.5)) await this.#revokeInOutage();
      if (i > 0 && prng.chance(0.4)) backup = await this.#takeBackup();
      else if (i > 0) this.findings.count("second restores of a backup");
      const hold = await this.#nextHold();
      hold.isKept = true;
      const isCutOff = prng.chance(0.7);
      if (isCutOff) this.#cutOff(hold);
      await this.#restore(backup, prng.chance(0.6) ? this.#machines : this.#machines.slice(0, 1));
      if (!hold.signal.aborted) this.findings.count("holders that outlive a restore");
      await this.#nextHold();
      for (const link of hold.links) link.trouble = null;
    }
    this.#isOver = true;
  }

  async #compete(call): Promise<void> {
    const { links: allLinks, prng } = this.#all;
    await using client = this.#connect();
    const links = allLinks.slice(-this.#machines.length);
    while (!this.#isOver) {
      let hold: Hold | undefined;
      const run = ({ token, signal }) =>
        this.#hold(hold = { token, signal, links, isRevoked: false, isKept: false });
      try {
        await call(client, "job", { ttlSeconds: TTL_SECONDS, deadlineMs: 20_000 }, run);
        if (hold?.isRevoked) this.findings.report("a call resolved although its lease was revoked");
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
      }
      await this.#all.sleep(prng.next() * 1_000);
    }
  }

  async #hold(hold: Hold): Promise<void> {
    const { token, signal } = hold;
    if ([...this.#running].some((other) => !other.isRevoked && !other.signal.aborted)) {
      this.findings.report("the lock has two holders");
    }
    if (token <= this.#lastToken) this.findings.report(`token ${token} follows ${this.#lastToken}`);
    this.#lastToken = token;
    this.#running.add(hold);
    do await this.#all.sleep(300); while (hold.isKept && !signal.aborted);
    this.#running.delete(hold);
  }

  /** Waits for a function that has yet to begin. */
  async #nextHold(): Promise<Hold> {
    const before = this.#lastToken;
    const find = () => [...this.#running].find(({ token }) => token > before);
    await this.#all.until("the next holder", () => find() !== undefined);
    return find()!;
  }

  #cutOff({ links }: Hold): void {
    for (const link of links) link.trouble = "refuse", link.cut();
  }

  /** The function returns before it can learn of the revocation, and the outage outlasts it. */
  async #revokeInOutage(): Promise<void> {
    const hold = await this.#nextHold();
    hold.isKept = true;
    this.#cutOff(hold);
    await this.#asOperator(async (client) => {
      const { holders: [{ lease }] } = await queryLock(client, "job");
      hold.isRevoked = true;
      await client.leases.revoke(lease);
    });
    hold.isKept = false;
    await this.#all.sleep(this.#all.prng.next() * 20_000);
    for (const link of hold.links) link.trouble = null;
    this.findings.count("revocations during an outage");
  }

  #takeBackup(): Promise<Uint8Array[]> {
    return this.#asOperator((client) => Array.fromAsync(snapshot(client), (part) => part.slice()));
  }

  async #restore(parts: readonly Uint8Array[], programs: readonly Program[]): Promise<void> {
    const backup = Uint8Array.from(parts.flatMap((part) => [...part]));
    for (const program of this.#machines) program.loseDisk();
    for (const { storage, name } of programs) {
      const clock = this.#all.clock;
      await restoreMember(backup, { storage, name, members: membersOf(programs), clock });
    }
    await this.#start(programs);
    this.findings.count(`restores to ${programs.length}`);
  }

  async #start(programs: readonly Program[]): Promise<void> {
    this.#serving = programs;
    await Promise.all(programs.map((program) => program.start({ members: membersOf(programs) })));
    for (const [i, dialler] of programs.entries()) {
      for (const listener of programs.slice(i + 1)) linkMembers(dialler, listener);
    }
    await this.#all.until("the members to be ready", () => programs.every((it) => it.isReady));
  }

  /** Connects to three addresses, which all lead to the member of a smaller cluster. */
  #connect(): KvorumClient {
    const behind = (i: number) => this.#serving[i % this.#serving.length];
    return this.#all.connect(...this.#machines.map((_, i) => ({
      get member() {
        return behind(i).member;
      },
      get clock() {
        return behind(i).clock;
      },
    })));
  }

  async #asOperator<T>(run: (client: KvorumClient) => Promise<T>): Promise<T> {
    await using client = this.#connect();
    return await run(client);
  }
}

function membersOf(programs: readonly Program[]) {
  return programs.map(({ name }) => ({ name }));
}

/** Links two members by a pair of ports in virtual time. */
function linkMembers(dialler: Program, listener: Program): void {
  const ports = [dialler, listener].map(({ clock }, i, both) => ({
    postMessage(data) {
      if (!clock.isDead) both[1 - i].clock.after(2, () => ports[1 - i].onmessage?.({ data }));
    },
    close() {},
  }));
  dialler.member.connectPeer(ports[0], listener.name);
  listener.member.acceptPeer(ports[1]);
}

/** Machines whose wall clocks are after 2026, from which a restore counts, and differ a little. */
class DatedPrograms extends Programs {
  override newClock(): SimClock {
    const clock = super.newClock();
    clock.jump(0, FOUR_YEARS_MS + 2_000 * this.prng.next());
    return clock;
  }
}

/** The simulation of locks across restores. */
export const RESTORE: Simulator = {
  requiredEvents: [
    "restores to 1",
    "restores to 3",
    "second restores of a backup",
    "holders that outlive a restore",
    "revocations during an outage",
  ],
  async run(seed) {
    const programs = new DatedPrograms(seed);
    const restores = new Restores(programs);
    await programs.run(() => restores.run());
    return outcomeOf(restores.findings);
  },
};
