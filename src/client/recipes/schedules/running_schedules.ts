/**
 * Reports a lock that may be waiting for its own caller: a scheduled job holds the lock with its
 * name.
 */
import { warnOnce } from "../../../platform/warnings.ts";
import type { KvorumClient } from "../../client.ts";

/**
 * The names of the schedules whose job is running, for each client. Each name maps to a function
 * that logs a warning, which keeps the warning's text out of bundles without schedules.
 */
const running = /* @__PURE__ */ new WeakMap<KvorumClient, Map<string, () => void>>();

/** Runs a schedule's job. */
export async function runScheduledJob(
  client: KvorumClient,
  name: string,
  job: () => void | Promise<void>,
): Promise<void> {
  const names = running.get(client) ?? new Map();
  running.set(client, names.set(name, warnOfOwnLock));
  try {
    await job();
  } finally {
    names.delete(name);
  }
}

/** It does not throw, because a caller outside the job gets the lock when the job ends. */
export function warnIfScheduleRuns(client: KvorumClient, name: string): void {
  running.get(client)?.get(name)?.();
}

function warnOfOwnLock(): void {
  warnOnce(
    "lock() is waiting for a scheduled job of the same name. If that job called it, " +
      "it waits for ever: give the lock another name",
  );
}
