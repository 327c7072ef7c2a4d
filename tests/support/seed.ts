/**
 * Seeds all randomized tests. The seed is fixed, so that a commit has one result on every machine.
 * `KVORUM_SEED=N` selects another, and `deno task sweep` searches new ones. `deno task test`
 * preloads this file.
 */
import fc from "./packages/fast_check.ts";

const FIXED_SEED = 20_261_223;

/** The seed of this run. */
export const SEED = seedOf(Deno.env.get("KVORUM_SEED"));

fc.configureGlobal({ ...fc.readConfigureGlobal(), seed: SEED });

function seedOf(wanted: string | undefined): number {
  if (wanted === undefined) return FIXED_SEED;
  const seed = Number(wanted);
  if (!Number.isSafeInteger(seed)) throw new Error(`KVORUM_SEED must be an integer: "${wanted}"`);
  return seed;
}
