import { Barrier, passBarrier } from "../../../../src/client/recipes/barriers/barrier.ts";
import { DoubleBarrier } from "../../../../src/client/recipes/barriers/double_barrier.ts";
import { endSession, Session } from "../../../../src/client/recipes/sessions/session.ts";
import type { CheckedCluster } from "../../cluster/checked_cluster.ts";
import { type Scenario, type ScenarioContext, TTL_SECONDS, WAIT } from "./scenario.ts";

/** Barrier scenarios. A double barrier opens when all have entered and ends when all have left. */
export class BarrierScenario implements Scenario {
  readonly #cluster: CheckedCluster;

  constructor(cluster: CheckedCluster) {
    this.#cluster = cluster;
  }

  async run(context: ScenarioContext): Promise<void> {
    if (context.prng.chance(0.3)) return await this.#pass(context);
    const { client, number, prng } = context;
    const name = `step${number}`;
    const sessions: Session[] = [];
    const count = prng.between(1, 4);
    try {
      for (let i = 0; i < count; i++) {
        sessions.push(await Session.open(client, { ttlSeconds: TTL_SECONDS, ...WAIT }));
      }
      const from = this.#cluster.oracle.model.revision;
      await Promise.all(sessions.map(async (session) => {
        await context.wait();
        const barrier = await DoubleBarrier.enter(session, name, count, WAIT);
        const isWaiter = (key: string) => key.startsWith(`${name}/waiters/`);
        this.#expectState(from, `${count} are in ${name}`, (keys) => {
          return keys.filter(isWaiter).length >= count;
        });
        // Later entrants may belong to the next round, since an earlier round can leave waiters
        // behind.
        const first = this.#expectState(from, `a participant is in ${name}`, (keys) => {
          return keys.includes(barrier.key);
        });
        const inside = first.filter(isWaiter);
        await context.wait();
        const before = this.#cluster.oracle.model.revision;
        await barrier.leave(WAIT);
        this.#expectState(before, `all have left ${name}`, (keys) => {
          return !keys.some((key) => inside.includes(key));
        });
      }));
      this.#cluster.verdict.count("steps together");
    } finally {
      for (const session of sessions) await endSession(session);
    }
  }

  /** A held barrier blocks every waiter. */
  async #pass({ client, number, wait }: ScenarioContext): Promise<void> {
    const name = `gate${number}`;
    const { model } = this.#cluster.oracle;
    await client.delete(name, WAIT);
    const barrier = await Barrier.hold(client, name, WAIT);
    const from = model.revision;
    const passing = passBarrier(client, name, WAIT).then(() => {
      this.#expectState(from, `${name} is open`, (keys) => !keys.includes(name));
    });
    await Promise.all([passing, wait().then(() => barrier.release())]);
    this.#cluster.verdict.count("barriers passed");
  }

  /**
   * Checks that some revision since `from` satisfies the condition.
   * @returns The keys at the first such revision.
   */
  #expectState(
    from: number,
    what: string,
    holds: (keys: readonly string[]) => boolean,
  ): readonly string[] {
    const { model } = this.#cluster.oracle;
    for (let at = from; at <= model.revision; at++) {
      const keys = [...model.stateAt(at).keys()];
      if (holds(keys)) return keys;
    }
    this.#report(`no revision shows that ${what}`);
    return [];
  }

  #report(what: string): void {
    this.#cluster.verdict.report("barriers", what);
  }
}
