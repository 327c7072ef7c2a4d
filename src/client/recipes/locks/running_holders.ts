/**
 * Reports a lock that may be waiting for its own caller, because another recipe holds a lock of the
 * same name while it runs the caller's code.
 */
import type { KvorumClient } from "../../client.ts";

/**
 * For each client, the names that such recipes hold now. Each name maps to a function that logs the
 * recipe's warning, which keeps its text out of bundles without that recipe.
 */
const running = /* @__PURE__ */ new WeakMap<KvorumClient, Map<string, () => void>>();

/** Runs a function under a recipe's lock. A `lock` of that name meanwhile calls `warn`. */
export async function runAsHolder(
  client: KvorumClient,
  name: string,
  warn: () => void,
  run: () => void | Promise<void>,
): Promise<void> {
  const names = running.get(client) ?? new Map();
  running.set(client, names.set(name, warn));
  try {
    await run();
  } finally {
    names.delete(name);
  }
}

/** It does not throw, because a caller outside that function gets the lock when it returns. */
export function warnIfHolderRuns(client: KvorumClient, name: string): void {
  running.get(client)?.get(name)?.();
}
