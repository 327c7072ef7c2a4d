import { rateLimit } from "../../../../src/extras/rate_limits/rate_limit.ts";
import type { CheckedCluster } from "../../cluster/checked_cluster.ts";
import type { Scenario, ScenarioContext } from "./scenario.ts";
import { WAIT } from "./scenario.ts";

const NAME = "quota";
const COUNT = 3;
const PER_SECONDS = 2;
const CALL_COUNT = 6;

/**
 * Rate limiter scenario. Each allowed call is counted once, and the count lasts its whole window.
 */
export class RateLimitScenario implements Scenario {
  readonly #cluster: CheckedCluster;
  /** Revisions already matched to an allowed call. */
  readonly #counted = new Set<number>();

  constructor(cluster: CheckedCluster) {
    this.#cluster = cluster;
  }

  async run({ client, wait }: ScenarioContext): Promise<void> {
    const { model } = this.#cluster.oracle;
    for (let i = 0; i < CALL_COUNT; i++) {
      const from = model.revision;
      const options = { count: COUNT, perSeconds: PER_SECONDS, ...WAIT };
      const { isAllowed, remaining } = await rateLimit(client, NAME, options);
      this.#cluster.verdict.count(isAllowed ? "times allowed" : "times refused");
      if (!this.#isRight(isAllowed, remaining, from)) {
        this.#report(`returns ${isAllowed} with ${remaining} remaining after revision ${from}`);
      }
      for (const at of this.#counted) {
        if (!this.#lasts(at)) this.#report(`forgets too soon what revision ${at} has counted`);
      }
      await wait();
    }
  }

  /** Whether the result was correct at some revision since `from`. */
  #isRight(isAllowed: boolean, remaining: number, from: number): boolean {
    const { model } = this.#cluster.oracle;
    for (let at = isAllowed ? from + 1 : from; at <= model.revision; at++) {
      const counted = this.#countAt(at);
      if (!isAllowed && counted >= COUNT && remaining === 0) return true;
      const isNew = counted > this.#countAt(at - 1) && !this.#counted.has(at);
      if (!isAllowed || !isNew || counted > COUNT || remaining !== COUNT - counted) continue;
      if (!this.#lasts(at)) continue;
      this.#counted.add(at);
      return true;
    }
    return false;
  }

  /** The count at a revision. The key is written once per call, plus once to confirm the window. */
  #countAt(revision: number): number {
    const { version = 0, value } = this.#cluster.oracle.model.stateAt(revision).get(NAME) ?? {};
    return version - (value === undefined || value.length === 0 ? 0 : 1);
  }

  /** Whether the window open at `revision` lasted its full duration. */
  #lasts(revision: number): boolean {
    const { options, oracle: { model, revisionMs } } = this.#cluster;
    const createRevision = model.stateAt(revision).get(NAME)?.createRevision ?? revision;
    let end = revision;
    while (end <= model.revision && model.stateAt(end).has(NAME)) end++;
    const leastMs = 1_000 * PER_SECONDS / (1 + options.clockDrift);
    return end > model.revision || options.faults.clockJump !== undefined ||
      revisionMs[end] - revisionMs[createRevision] >= leastMs;
  }

  #report(what: string): void {
    this.#cluster.verdict.report("rates", `The quota ${what}`);
  }
}
