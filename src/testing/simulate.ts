import { messageOf } from "../base/error_message.ts";
import { SeededPrng } from "../base/prng.ts";
import { atLeast } from "../client/calls/arguments.ts";
import type { Simulated, SimulatedFault, SimulateOptions } from "./simulated.ts";
import { type Failure, SimulatedRun } from "./simulated_run.ts";
import { checkOptions } from "../platform/options.ts";

const ALL: readonly SimulatedFault[] = [
  "leaders",
  "network",
  "disks",
  "wires",
  "pauses",
  "crashes",
];
const DURATION_MS = 60_000;
/** The precision to which shrinking determines the fault duration. */
const PRECISION_MS = 5_000;

/**
 * A failed simulation. The message gives the failure and the call that reproduces it.
 *
 * @example Inspect the trace
 * ```ts
 * import { simulate, SimulationError } from "@kvorum/kvorum/testing";
 *
 * try {
 *   await simulate(1, ({ ensure }) => ensure(1 + 1 === 3, "one and one are three"));
 * } catch (error) {
 *   if (!(error instanceof SimulationError)) throw error;
 *   console.log(error.message, error.trace);
 * }
 * ```
 */
export class SimulationError extends Error {
  /** The name of the error class. */
  override name = "SimulationError";
  /** The seed that reproduces the failure. */
  readonly seed: number;
  /** The faults needed to reproduce it. */
  readonly faults: readonly SimulatedFault[];
  /** The duration of faults needed to reproduce it, in virtual time. */
  readonly durationMs: number;
  /** The events that preceded the failure. */
  readonly trace: readonly string[];

  /** Creates the error. */
  constructor(
    seed: number,
    faults: readonly SimulatedFault[],
    durationMs: number,
    { error, atMs, trace }: Failure,
  ) {
    const what = messageOf(error);
    const options = `{ faults: ${JSON.stringify(faults)}, durationMs: ${durationMs} }`;
    const replay = `simulate(${seed}, …, ${options})`;
    super(`${what}, after ${(atMs / 1_000).toFixed(1)} s of ${replay}`, { cause: error });
    this.seed = seed;
    this.faults = faults;
    this.durationMs = durationMs;
    this.trace = trace;
  }
}

/**
 * Runs a program against a simulated cluster with injected faults. A minute of virtual time takes
 * about a second, and the seed determines the whole run. A failure is shrunk to the fewest faults
 * and the shortest duration, unless the options set both.
 *
 * The program must wait only on `sleep` and its clients. An uncaught `KvorumError` restarts the
 * instance. Any other error, or a failed `ensure`, fails the run.
 *
 * A dead letter stores its error's `stack`, which contains file paths, so a program with a job
 * queue can run differently in another folder. To prevent that, set the error's `stack` to a fixed
 * text in the worker's `onError`.
 *
 * @throws {SimulationError} if the run fails
 *
 * @example Increment a counter from two instances
 * ```ts
 * import { transact } from "@kvorum/kvorum";
 * import { simulate } from "@kvorum/kvorum/testing";
 *
 * await simulate(1, async ({ connect, sleep, random }) => {
 *   const client = connect();
 *   for (let i = 0; i < 5; i++) {
 *     await transact(client, async (memory) => {
 *       memory.put("n", `${Number((await memory.get("n"))?.text() ?? 0) + 1}`);
 *     });
 *     await sleep(1_000 * random());
 *   }
 * }, {
 *   check: async ({ connect, ensure }) => {
 *     const n = Number((await connect().get("n"))?.text());
 *     ensure(n >= 10, `${n} were counted`);
 *   },
 * });
 * ```
 */
export async function simulate<S = undefined>(
  seed: number,
  program: (simulated: Simulated<S>) => void | Promise<void>,
  options: SimulateOptions<S> = {},
): Promise<void> {
  options = checkOptions(options, {
    instances: "any",
    shared: "any",
    check: "any",
    faults: "any",
    durationMs: "any",
  });
  // Use a subset of faults. With all at once, programs make too little progress to expose bugs.
  const prng = new SeededPrng(seed).fork("faults");
  const drawn = ALL.filter(() => prng.chance(0.4));
  const { faults = drawn } = options;
  const durationMs = atLeast(0, Number(options.durationMs ?? DURATION_MS), "durationMs");
  const run = (faults: readonly SimulatedFault[], durationMs: number) =>
    new SimulatedRun(seed, program, options, faults).run(durationMs);
  let failure = await run(faults, durationMs);
  if (failure === null) return;
  // Setting both options replays an exact run, so do not shrink.
  const isReplay = options.faults !== undefined && options.durationMs !== undefined;
  if (isReplay) throw new SimulationError(seed, faults, durationMs, failure);
  let needed = faults;
  for (const fault of faults) {
    const fewer = needed.filter((other) => other !== fault);
    const still = await run(fewer, durationMs);
    if (still === null) continue;
    failure = still;
    needed = fewer;
  }
  let neededMs = durationMs;
  for (let passingMs = 0; neededMs - passingMs > PRECISION_MS;) {
    const lessMs = Math.ceil((passingMs + neededMs) / 2);
    const still = await run(needed, lessMs);
    if (still === null) passingMs = lessMs;
    else [failure, neededMs] = [still, lessMs];
  }
  throw new SimulationError(seed, needed, neededMs, failure);
}
