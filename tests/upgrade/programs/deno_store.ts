/** Runs a step on a store in Deno KV, SQLite or PostgreSQL. */
import { openStore } from "@kvorum/kvorum/serverless";
import { runStep } from "./store_steps.ts";

/** Opens the store at `location`, and returns the output of a step. */
export async function runOnStore(...args: string[]): Promise<string> {
  const [kind, location, step, rootPassword, version] = args;
  const versioned = version && { rootPasswordVersion: Number(version) };
  using kv = kind === "kv" ? await Deno.openKv(location) : null;
  const adapter = kv ? null : await import(`@kvorum/kvorum/serverless/${kind}`);
  const where = kv ? { kv } : { database: adapter[`${kind}Database`](location) };
  const store = await openStore({ ...where, rootPassword, ...versioned });
  try {
    return await runStep(store.client, store.fetch, step, rootPassword);
  } finally {
    await store.close();
  }
}

// deno-lint-ignore no-console -- the test reads the result
if (import.meta.main) console.log(await runOnStore(...Deno.args));
