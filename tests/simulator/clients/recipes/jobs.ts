import { JobKeys } from "../../../../src/extras/jobs/layout/keys.ts";
import { Queue } from "../../../../src/extras/jobs/queue.ts";
import { work } from "../../../../src/extras/jobs/work.ts";
import { KEYS as KEYS_SERVICE } from "../../../../src/proto/keys.ts";
import { text } from "../../model/kv_model.ts";
import type { CheckedCluster } from "../../cluster/checked_cluster.ts";
import {
  Holders,
  type Scenario,
  type ScenarioContext,
  TTL_SECONDS,
  WAIT,
  waitUntil,
} from "./scenario.ts";

const NAME = "tasks";
const KEYS = new JobKeys(NAME);
const DATA = `${KEYS.prefix}.data/`;
const TASKS_MAX = 4;

/** A handler failure injected on purpose. */
class InjectedFailure extends Error {}

/**
 * Job queue scenario with workers that crash or fail. Each item has one worker at a time and is
 * removed only after a worker completes it.
 */
export class JobScenario implements Scenario {
  readonly #cluster: CheckedCluster;
  readonly #holders: Holders;
  /** Values of completed items. */
  readonly #done = new Set<string>();
  #count = 0;
  /** The log has been checked through this revision. */
  #revision = 1;

  constructor(cluster: CheckedCluster) {
    this.#cluster = cluster;
    this.#holders = new Holders(cluster);
  }

  async run(context: ScenarioContext): Promise<void> {
    const { client, prng, signal, wait } = context;
    const own = Array.from({ length: prng.between(1, TASKS_MAX) }, () => `${++this.#count}`);
    const queue = new Queue(client, NAME);
    for (const item of own) await queue.enqueue(item, WAIT);
    // From then on, workers send `Next`. A member of an older release or a role may prevent it.
    if (prng.chance(0.5)) {
      await Promise.allSettled([
        client.call(KEYS_SERVICE.RaiseLevel, () => ({ level: 6 }), () => {}, WAIT),
      ]);
    }
    const done = new AbortController();
    const options = {
      // Without this, a worker sends `Next` only from level 7.
      etcdItems: true,
      ttlSeconds: TTL_SECONDS,
      signal: AbortSignal.any([signal, done.signal]),
      concurrency: prng.between(1, 4),
      attempts: Infinity,
      backoff: { minMs: 100, maxMs: 100 },
      onError(error: unknown) {
        if (!(error instanceof InjectedFailure)) throw error;
      },
    };
    const working = work(client, NAME, options, ({ item, signal }) => {
      const task = item.text();
      return this.#holders.hold(`task ${task}`, signal, async () => {
        await wait();
        if (prng.chance(0.05)) throw new InjectedFailure();
        if (prng.chance(0.05)) return context.die();
        this.#done.add(task);
        this.#cluster.verdict.count("tasks of workers");
      });
    });
    const isDone = () => own.every((task) => this.#done.has(task));
    await Promise.race([working, waitUntil(context, isDone)]);
    done.abort();
    await working;
    this.#check();
  }

  #check(): void {
    const { oracle: { model }, verdict } = this.#cluster;
    while (this.#revision < model.revision) {
      const before = model.stateAt(this.#revision++);
      for (const { type, kv } of model.changesAt(this.#revision)) {
        const name = text(kv.key);
        const item = before.get(name);
        if (type !== 1 || item === undefined) continue;
        const task = text(item.value);
        const isDueHint = name.includes("/~");
        if (name.startsWith(DATA) && !isDueHint && !this.#done.has(task)) {
          verdict.report("queues", `task ${task} was removed before it was completed`);
        }
        const id = `${name.slice(NAME.length + 1)}.${item.modRevision}`;
        const taken = model.stateAt(this.#revision).get(KEYS.partOf(id, 0));
        if (name.startsWith(`${NAME}/`) && (taken === undefined || text(taken.value) !== task)) {
          verdict.report("queues", `task ${task} left the queue without being claimed`);
        }
      }
    }
  }
}
