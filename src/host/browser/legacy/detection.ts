/** Detects tabs and cached worker scripts of release 0.2.0 or earlier. */
import { heldLocks } from "../../../platform/page.ts";
import { nameOf } from "../names.ts";

/** Tabs of 0.2.0 and earlier ignore a sign-out, and store their copy again after a deletion. */
export async function isOpenInLegacyTab(name: string): Promise<boolean> {
  return (await heldLocks()).some((lock) => lock.name === nameOf(name));
}

/** The error for a worker script of a release whose messages this page cannot read. */
export function outdatedWorkerError(url: string | URL): Error {
  return new Error(
    `The worker ${url} is from Kvorum 0.2.0 or earlier. Build it from the page's release, and ` +
      "change its URL or update the service worker so that the cached script is replaced",
  );
}

/**
 * Probes a worker. `outdated` rejects if the worker's script is from release 0.2.0, and otherwise
 * never settles.
 */
export function probeLegacyWorker(
  worker: Worker,
  url: string | URL,
): { readonly outdated: Promise<never>; close(): void } {
  // Only a worker of 0.2.0, which does not use comlink, replies to this message. It has no effect.
  const { port1, port2 } = new MessageChannel();
  worker.postMessage({ question: { type: "close" }, reply: port2 }, [port2]);
  const outdated = new Promise<never>((_, reject) => {
    port1.onmessage = () => reject(outdatedWorkerError(url));
  });
  return { outdated, close: () => port1.close() };
}
