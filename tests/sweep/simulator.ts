/** What the test suite and `deno task sweep` need to know about a simulator. */
import { assertEquals } from "@std/assert";
import type { Findings } from "../chaos/environment.ts";
import { SEED } from "../support/seed.ts";

/** The result of a run that violated nothing. */
export interface Outcome {
  /** A summary of the run. Two runs of one seed must give the same text. */
  readonly digest: string;
  /** The names of the faults and results that occurred. */
  readonly events: Iterable<string>;
}

/** A randomized check whose seed determines its run. */
export interface Simulator {
  /** @throws {Error} if the run violates a guarantee */
  run(seed: number): Promise<Outcome>;
  /**
   * Events that must occur in some run. A simulator that never reaches one proves nothing about it.
   */
  readonly requiredEvents: readonly string[];
  /** After how many runs a missing event is a failure, if 200 may miss one by chance. */
  readonly coverageRuns?: number;
}

/**
 * The outcome of a run with these findings.
 * @throws {Error} if they include a violation
 */
export function outcomeOf(
  { violations, counts }: Pick<Findings, "violations" | "counts">,
): Outcome {
  if (violations.length > 0) throw new Error(violations.join("\n"));
  const events = [...counts].filter(([, count]) => count > 0).map(([name]) => name);
  return { digest: JSON.stringify([...counts]), events };
}

/** The first `count` seeds of the test suite, or as many as `KVORUM_SEEDS` says. */
export function suiteSeeds(count: number): number[] {
  const length = Number(Deno.env.get("KVORUM_SEEDS") ?? count);
  return Array.from({ length }, (_, i) => SEED + i);
}

/** Checks that every seed passes, and that the runs together have every required event. */
export async function assertPasses(simulator: Simulator, seeds: readonly number[]): Promise<void> {
  const missing = new Set(simulator.requiredEvents);
  for (const seed of seeds) {
    const { events } = await simulator.run(seed).catch((cause) => {
      throw new Error(`KVORUM_SEED=${seed} failed: ${cause}`, { cause });
    });
    for (const event of events) missing.delete(event);
  }
  assertEquals([...missing], [], "These events never occurred");
}
