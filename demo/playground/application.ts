import { type KvorumClient, KvorumError, lock, Queue, work } from "@kvorum/kvorum";

/** Several elections at the playground's pace fit into this time. */
const TTL_SECONDS = 15;

/** What the application has, in words. */
export interface ApplicationView {
  readonly lock: string;
  readonly job: string;
}

/** The view before the application has reached the cluster. */
export const STARTING: ApplicationView = { lock: "not acquired yet", job: "not queued yet" };

/** Options of {@linkcode runApplication}. */
export interface ApplicationOptions {
  /** The job runs until this resolves. */
  readonly jobEnds: Promise<void>;
  /** Releases the lock and stops the worker. */
  readonly signal: AbortSignal;
  readonly onChange: (change: Partial<ApplicationView>) => void;
}

/** Holds a lock and runs one job, as an application would, until the signal aborts. */
export async function runApplication(
  client: KvorumClient,
  { jobEnds, signal, onChange }: ApplicationOptions,
): Promise<void> {
  const stopped = new Promise((resolve) => signal.addEventListener("abort", resolve));
  const options = { signal, ttlSeconds: TTL_SECONDS };
  try {
    await lock(client, "billing", options, async ({ token }) => {
      onChange({ lock: `held, with fencing token ${token}` });
      const invoices = new Queue(client, "invoices");
      await invoices.enqueue("ann", { jobId: "ann", signal });
      let attempts = 0;
      await work(invoices, { ...options, untilEmpty: true }, async ({ attempt }) => {
        attempts = attempt;
        onChange({ job: `running, attempt ${attempt}` });
        await Promise.race([jobEnds, stopped]);
      });
      onChange({
        lock: `still held, with fencing token ${token}`,
        job: `done in attempt ${attempts}`,
      });
      await stopped;
    });
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof KvorumError)) throw error;
    onChange({ lock: `lost: ${error.message}` });
  }
}
