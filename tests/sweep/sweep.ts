/** One simulator's share of a sweep: its next seed, and what its runs have shown. */

/** What a run reports. */
export type RunResult =
  | { readonly failure: string }
  | {
    readonly digest: string;
    readonly events: readonly string[];
    readonly requiredEvents: readonly string[];
    readonly coverageRuns?: number;
  };

/** Runs a seed, for the first or the second time. */
type Run = (seed: number, isRepeat: boolean) => Promise<RunResult>;

/** One seed in this many runs twice. The choice depends on the seed, so a replay makes it too. */
const REPEAT_INTERVAL = 20;
/** Fewer runs may miss a rare event by chance. */
const COVERAGE_RUNS_MIN = 200;

/** The runs of one simulator, on consecutive seeds. */
export class Sweep {
  readonly name: string;
  readonly failedSeeds: number[] = [];
  runCount = 0;
  spentMs = 0;
  readonly #firstSeed: number;
  readonly #required = new Set<string>();
  readonly #seen = new Set<string>();
  #coverageRuns = COVERAGE_RUNS_MIN;

  constructor(name: string, firstSeed: number) {
    this.name = name;
    this.#firstSeed = firstSeed;
  }

  /** The required events that no run has had. */
  get missingEvents(): string[] {
    return [...this.#required.difference(this.#seen)];
  }

  /** Whether so many runs have missed an event that the simulator probably cannot reach it. */
  get lacksCoverage(): boolean {
    return this.runCount >= this.#coverageRuns && this.missingEvents.length > 0;
  }

  /** The command that repeats one run. */
  replayCommand(seed: number): string {
    return `deno task sweep --only ${this.name} --seed ${seed} --runs 1`;
  }

  /** Runs the next seed. Returns the report of its failure, or null. */
  async runNext(run: Run): Promise<string | null> {
    const seed = this.#firstSeed + this.runCount++;
    const startMs = performance.now();
    const failure = await this.#check(seed, run);
    this.spentMs += performance.now() - startMs;
    if (failure === null) return null;
    this.failedSeeds.push(seed);
    return `FAILED ${this.replayCommand(seed)}\n${failure}`;
  }

  async #check(seed: number, run: Run): Promise<string | null> {
    const first = await run(seed, false);
    if ("failure" in first) return first.failure;
    this.#coverageRuns = first.coverageRuns ?? COVERAGE_RUNS_MIN;
    for (const event of first.requiredEvents) this.#required.add(event);
    for (const event of first.events) this.#seen.add(event);
    if (seed % REPEAT_INTERVAL !== 0) return null;
    const second = await run(seed, true);
    const repeated = "failure" in second ? second.failure : second.digest;
    if (repeated === first.digest) return null;
    return `Two runs of this seed differ:\n${first.digest}\n${repeated}`;
  }
}
