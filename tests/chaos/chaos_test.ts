import { assert, assertEquals } from "@std/assert";
import { sized } from "../support/size.ts";
import { assertPasses, suiteSeeds } from "../sweep/simulator.ts";
import { PROBED } from "./job_probes.ts";
import { REMINDED } from "./reminders.ts";
import { LATE_REQUESTS, simulateChaos } from "./simulated_environment.ts";

/** The number of simulated minutes, each with its own seed. */
const MINUTES = sized(1, 5);

Deno.test("clients lose no write, event, lock or job under simulated network faults", async () => {
  const counts = new Map<string, number>();
  for (let seed = 1; seed <= MINUTES; seed++) {
    const findings = await simulateChaos(seed, 60_000);
    assertEquals(findings.violations, [], `seed ${seed}`);
    for (const [what, count] of findings.counts) counts.set(what, (counts.get(what) ?? 0) + count);
  }
  for (
    const what of [
      "writes",
      "watched revisions",
      "locks held",
      "cuts",
      "cuts in a frame",
      "priority jobs done",
      "dead letters",
      "permits",
      "refused permits",
      "transactions",
      "leaderships",
      "delayed jobs enqueued",
      "deduplicated jobs enqueued",
      "deduplicated jobs rejected",
      "transactional jobs enqueued",
      "jobs not retried",
      "worker crashes",
      "graceful stops",
      "tryLock acquired",
      ...REMINDED,
    ]
  ) {
    assert((counts.get(what) ?? 0) > MINUTES, `${what}: ${counts.get(what)}`);
  }
  assertEquals(PROBED.filter((what) => !counts.has(what)), []);
});

Deno.test("no failed write lands late, and a burst outlasts a failover", async () => {
  await assertPasses(LATE_REQUESTS, suiteSeeds(4));
});
