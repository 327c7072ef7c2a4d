import type { ChromiumPage } from "../../tests/support/chromium.ts";

/** Returns a function that reads the CPU time (ms) that a page's main thread has spent in tasks. */
export async function meterMainThread({ page }: ChromiumPage): Promise<() => Promise<number>> {
  const protocol = await page.context().newCDPSession(page);
  await protocol.send("Performance.enable", { timeDomain: "threadTicks" });
  return async () => {
    const { metrics } = await protocol.send("Performance.getMetrics");
    return 1_000 * metrics.find(({ name }) => name === "TaskDuration")!.value;
  };
}
