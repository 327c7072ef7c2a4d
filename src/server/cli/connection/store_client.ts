/** Lets a command work on a serverless store through its database, without a running instance. */
import type { KvorumClient } from "../../../client/mod.ts";
import { parseBackend } from "../../flags/backend_flags.ts";
import type { Invocation } from "../command.ts";

/**
 * Calls `run` with a client of the store that `--backend` names, or else of the endpoints.
 * @param run Also receives the name of that source, for messages.
 */
export async function withClient<T>(
  invocation: Invocation,
  run: (client: KvorumClient, source: string) => Promise<T>,
  endpoints: readonly string[] = invocation.endpoints,
): Promise<T> {
  const backend = parseBackend(invocation.flags, []);
  if (backend === null) return await run(invocation.client(endpoints), endpoints.join());
  const { openExisting, withStore } = await import("./backend_stores.ts");
  const source = `store "${backend.name}"`;
  return await withStore(invocation, backend, openExisting, (client) => run(client, source));
}

/** Like `withClient`, but creates a missing store. */
export async function withClientOfAnyStore<T>(
  invocation: Invocation,
  run: (client: KvorumClient) => Promise<T>,
): Promise<T> {
  const backend = parseBackend(invocation.flags, []);
  if (backend === null) return await run(invocation.client());
  const { openOrCreate, withStore } = await import("./backend_stores.ts");
  return await withStore(invocation, backend, openOrCreate, run);
}
