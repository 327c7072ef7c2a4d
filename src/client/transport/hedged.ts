import type { Clock } from "../../base/clock.ts";

/**
 * Calls `attempt`, and once more if it is still pending after `delayMs`. The first attempt goes on,
 * since its server may only be slow. The caller cancels whichever is left.
 *
 * @throws the first attempt's error, if every attempt fails
 */
export async function hedged<T>(
  clock: Clock,
  delayMs: number,
  attempt: () => Promise<T>,
): Promise<T> {
  const first = attempt();
  const late = Promise.withResolvers<null>();
  const timer = clock.after(delayMs, () => late.resolve(null));
  const early = await Promise.race([first.then((result) => ({ result })), late.promise])
    .finally(() => timer.stop());
  return early ? early.result : await Promise.any([first, attempt()]).catch(() => first);
}
