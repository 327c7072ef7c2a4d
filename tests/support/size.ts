/** What the current run changes in a test. tests/README.md describes the three runs. */

/**
 * `quick`, `gate` or `full`, and undefined for tests that were named by their path. On other
 * runtimes, the stand-in for `Deno` has no `env`, and tests have their full size.
 */
export const RUN: string | undefined = Deno.env === undefined ? "full" : Deno.env.get("KVORUM_RUN");

if (![undefined, "quick", "gate", "full"].includes(RUN)) {
  throw new Error(`KVORUM_RUN must be quick, gate or full: it is "${RUN}"`);
}

/** Whether tests have their full size, with every fault, workload and browser engine. */
export const IS_FULL: boolean = RUN === "full";

/** Whether test programs import the packed package. Otherwise they import the source. */
export const IS_PACKED: boolean = RUN === "gate" || IS_FULL;

/** The size of a costly test. The full size must check everything that the small one does. */
export function sized<T>(small: T, full: T): T {
  return IS_FULL ? full : small;
}

/** Defines a test that proves nothing at a smaller size, so that only the full run has it. */
export function fullSizeTest(name: string, run: () => void | Promise<void>): void {
  if (IS_FULL) Deno.test(name, run);
}
