import { schedule } from "../../../../src/extras/schedules/schedule.ts";
import { text } from "../../model/kv_model.ts";
import type { CheckedCluster } from "../../cluster/checked_cluster.ts";
import {
  Holders,
  type Scenario,
  type ScenarioContext,
  TTL_SECONDS,
  waitUntil,
} from "./scenario.ts";

/** Interval after which the scenario switches to a new schedule. */
const RENEWED_MS = 10_000;
const EVERY_SECONDS = 1;
/** Number of runs a worker stays for. */
const RUNS = 2;

/**
 * Scheduled job scenario. Every recorded run completed, and no run is skipped, starts early or
 * repeats once recorded.
 */
export class ScheduleScenario implements Scenario {
  readonly #cluster: CheckedCluster;
  readonly #holders: Holders;
  /** Runs completed by any worker. */
  readonly #done = new Set<string>();

  constructor(cluster: CheckedCluster) {
    this.#cluster = cluster;
    this.#holders = new Holders(cluster);
  }

  async run(context: ScenarioContext): Promise<void> {
    const { client, prng, signal, wait } = context;
    const { verdict, world } = this.#cluster;
    const name = `timetable${Math.floor(world.nowMs / RENEWED_MS)}`;
    const enough = this.#done.size + RUNS;
    const done = new AbortController();
    const options = {
      everySeconds: EVERY_SECONDS,
      ttlSeconds: TTL_SECONDS,
      signal: AbortSignal.any([signal, done.signal]),
    };
    const running = schedule(
      client,
      name,
      options,
      ({ time, signal }) =>
        this.#holders.hold(name, signal, async () => {
          this.#check(name, time, client.clock.wallMs());
          await wait();
          if (prng.chance(0.1)) return context.die();
          this.#done.add(`${name} ${time.toISOString()}`);
          verdict.count("scheduled runs");
        }),
    );
    await Promise.race([running, waitUntil(context, () => this.#done.size >= enough)]);
    done.abort();
    await running;
  }

  #check(name: string, time: Date, nowMs: number): void {
    const { oracle: { model }, verdict } = this.#cluster;
    if (time.getTime() > nowMs) verdict.report("schedules", `${name} runs too early`);
    if (!this.#holders.areSafe) return;
    const last = text(model.stateAt(model.revision).get(name)?.value ?? new Uint8Array());
    const everyMs = 1_000 * EVERY_SECONDS;
    const dueMs = Math.floor(new Date(last).getTime() / everyMs) * everyMs + everyMs;
    if (time.getTime() !== dueMs) {
      verdict.report("schedules", `${name} runs for ${time.toISOString()} after ${last}`);
    }
    const isFirst = model.stateAt(model.revision).get(name)?.version === 1;
    if (!isFirst && !this.#done.has(`${name} ${last}`)) {
      verdict.report("schedules", `${name} wrongly reports a run for ${last}`);
    }
  }
}
