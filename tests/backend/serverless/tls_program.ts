/**
 * Opens a store with each URL among the arguments, and prints "ok" or the error's code for each.
 */
import process from "node:process";
import { type KvorumError, openStore } from "../../../src/entries/serverless.ts";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";

const outcomes: string[] = [];
for (const url of process.argv.slice(2)) {
  try {
    const store = await openStore({ database: postgresDatabase(url), openTimeoutMs: 20_000 });
    await store.client.put("k", "v");
    await store.close();
    outcomes.push("ok");
  } catch (error) {
    outcomes.push((error as KvorumError).code);
  }
}
process.stdout.write(outcomes.join(" "), () => {
  // On a busy machine, Deno 2.5 sometimes keeps running after its last TLS socket has closed.
  if (navigator.userAgent.startsWith("Deno/2.5.")) process.exit(0);
});
