import { KvorumError } from "@kvorum/kvorum";

/**
 * Ignores the failure of a request that is retried anyway, during an outage or a reset. Rethrows
 * any other error, which is a bug in the page.
 */
export function ignoreOutage(error: unknown): void {
  if (!(error instanceof KvorumError)) throw error;
}
