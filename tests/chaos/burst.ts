import { type KvorumClient, KvorumError } from "@kvorum/kvorum";
import type { Findings } from "./environment.ts";

/** Over ten times the calls that the workloads have in flight, and more than the write window. */
const BURST_WRITES = 1_500;
/** Several times as long as the outage. */
const DEADLINE_MS = 40_000;

/** Starts many writes at once, on links that never fail. All must outlast an outage. */
export async function burst(client: KvorumClient, findings: Findings): Promise<void> {
  const failures = [];
  await Promise.all(
    Array.from(
      { length: BURST_WRITES },
      (_, i) =>
        client.put(`burst/${i % 10}`, "", { deadlineMs: DEADLINE_MS }).catch((error) => {
          if (!(error instanceof KvorumError)) {
            throw error;
          }
          failures.push(error);
        }),
    ),
  );
  await client.close();
  findings.count("bursts");
  if (failures.length > 0) findings.report(`${failures.length} of a burst failed: ${failures[0]}`);
}
