import { type KvorumClient, KvorumError, lock, queryLock } from "@kvorum/kvorum";

/** Several elections at the playground's pace fit into this time. */
const TTL_SECONDS = 15;

/** The state of the application's lock. */
export interface ApplicationView {
  /** It is "kept" once a new leader has confirmed it. */
  readonly state: "awaited" | "held" | "kept" | "lost";
  readonly text: string;
}

/** The view before the application has reached the cluster. */
export const STARTING: ApplicationView = { state: "awaited", text: "not acquired yet" };

/** Options of {@linkcode runApplication}. */
export interface ApplicationOptions {
  /** Resolves when the cluster has a new leader. */
  readonly failover: Promise<void>;
  /** Releases the lock. */
  readonly signal: AbortSignal;
  readonly onChange: (view: ApplicationView) => void;
}

/** Holds a lock until the signal aborts, and has the new leader confirm it after a failover. */
export async function runApplication(
  client: KvorumClient,
  { failover, signal, onChange }: ApplicationOptions,
): Promise<void> {
  try {
    if ((await queryLock(client, "billing", { signal })).holders.length > 0) {
      const text = `awaited: the previous holder's lease expires within ${TTL_SECONDS} s`;
      onChange({ state: "awaited", text });
    }
    await lock(client, "billing", { signal, ttlSeconds: TTL_SECONDS }, async (held) => {
      const ended = new Promise((resolve) => held.signal.addEventListener("abort", resolve));
      onChange({ state: "held", text: `held, with fencing token ${held.token}` });
      await Promise.race([failover, ended]);
      if (await client.get(held.key, { signal: held.signal }) !== null) {
        onChange({ state: "kept", text: `still held, with fencing token ${held.token}` });
      }
      await ended;
      throw held.signal.reason;
    });
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof KvorumError)) throw error;
    onChange({ state: "lost", text: `lost: ${error.message}` });
  }
}
