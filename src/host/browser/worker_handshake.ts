/** Detects a worker script that cannot serve this page, such as a cached one of an old release. */
import { pause } from "../../platform/wait.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { probeLegacyWorker } from "./legacy/detection.ts";

/** How long a worker script may take to load and respond. */
const START_TIMEOUT_MS = 30_000;

/** The worker's script could not be loaded or run. */
export class WorkerStartError extends Error {}

/** Thrown if the worker's script neither responds nor fails before the timeout. */
export class WorkerTimeoutError extends WorkerStartError {}

/**
 * Resolves when the worker has responded to a first comlink call, or `signal` has aborted.
 * @throws if the script is from 0.2.0 or does not respond
 */
export async function handshake(
  worker: Worker,
  url: string | URL,
  firstCall: PromiseLike<unknown>,
  signal: AbortSignal,
  timeoutMs: number = START_TIMEOUT_MS,
): Promise<void> {
  const probe = probeLegacyWorker(worker, url);
  const done = new AbortController();
  const timeout = pause(PLATFORM_CLOCK, timeoutMs, AbortSignal.any([signal, done.signal]));
  try {
    const hasResponded = await Promise.race([firstCall.then(() => true), probe.outdated, timeout]);
    if (hasResponded || signal.aborted) return;
    throw new WorkerTimeoutError(
      `The worker ${url} did not respond within ${timeoutMs / 1_000} s: check that this ` +
        "URL is reachable and serves the bundled browser/worker",
    );
  } finally {
    done.abort();
    probe.close();
  }
}
