import { leaderOf } from "../../../../src/client/recipes/locks/election.ts";
import { lead } from "../../../../src/client/recipes/locks/lead.ts";
import { Lock, ReadLock, WriteLock } from "../../../../src/client/recipes/locks/lock.ts";
import { lock } from "../../../../src/client/recipes/locks/lock_call.ts";
import { endSession, Session } from "../../../../src/client/recipes/sessions/session.ts";
import type { CheckedCluster } from "../../cluster/checked_cluster.ts";
import { Holders, type Scenario, type ScenarioContext, TTL_SECONDS, WAIT } from "./scenario.ts";

/** Mutual exclusion scenarios: leader election, locks and read-write locks. */
export class MutualExclusionScenario implements Scenario {
  readonly #cluster: CheckedCluster;
  readonly #holders: Holders;
  /** Current holders of the read lock. */
  readonly #readers = new Set<AbortSignal>();

  constructor(cluster: CheckedCluster) {
    this.#cluster = cluster;
    this.#holders = new Holders(cluster);
  }

  async run(context: ScenarioContext): Promise<void> {
    const roll = context.prng.next();
    if (roll < 0.3) await this.#lead(context);
    else if (roll < 0.5) await this.#lock(context);
    else await this.#ledger(context);
    this.#cluster.verdict.count("offices held");
  }

  async #lead(context: ScenarioContext): Promise<void> {
    const { client, number, signal, wait } = context;
    const done = new AbortController();
    const options = {
      value: `${number}`,
      ttlSeconds: TTL_SECONDS,
      signal: AbortSignal.any([signal, done.signal]),
    };
    await lead(
      client,
      "captain",
      options,
      ({ signal, key, proclaim }) =>
        this.#holders.hold("the lead", signal, async () => {
          await proclaim("here", WAIT);
          const leader = await leaderOf(client, "captain", WAIT);
          if (this.#holders.areSafe && !signal.aborted && leader?.name !== key) {
            this.#cluster.verdict.report(
              "mutual exclusion",
              `${leader?.name} is wrongly reported as leader`,
            );
          }
          await wait();
          done.abort();
        }),
    );
  }

  #lock({ client, wait }: ScenarioContext): Promise<void> {
    const options = { ttlSeconds: TTL_SECONDS, ...WAIT };
    return lock(client, "single", options, ({ signal }) => {
      return this.#holders.hold("the lock", signal, wait);
    });
  }

  /** Readers may overlap each other, but not a writer, which uses either kind of lock. */
  async #ledger({ client, number, prng, wait }: ScenarioContext): Promise<void> {
    const session = await Session.open(client, { ttlSeconds: TTL_SECONDS, ...WAIT });
    const isWriter = prng.chance(0.5);
    const kind = isWriter ? [WriteLock, Lock][number % 2] : ReadLock;
    try {
      const held = prng.chance(0.3)
        ? await kind.tryAcquire(session, "ledger", WAIT)
        : await kind.acquire(session, "ledger", WAIT);
      if (held === null) return;
      const { lost } = session;
      const isRead = () => [...this.#readers].some((reader) => !reader.aborted);
      if (isWriter) {
        if (this.#holders.areSafe && isRead()) this.#report("is written while a read lock is held");
        await this.#holders.hold("the ledger", lost, wait);
      } else {
        // Check that there is no writer, without excluding other readers.
        await this.#holders.hold("the ledger", lost, () => Promise.resolve());
        this.#readers.add(lost);
        await wait();
        this.#readers.delete(lost);
      }
      await held.release();
    } finally {
      await endSession(session);
    }
  }

  #report(what: string): void {
    this.#cluster.verdict.report("mutual exclusion", `the ledger ${what}`);
  }
}
