import { assertEquals } from "@std/assert";
import { connect } from "../../src/client/mod.ts";
import { LINKS } from "../support/link_grid.ts";
import { KVORUM } from "../support/local_cluster.ts";
import { RegionalCluster } from "../support/regional_cluster.ts";
import { sleep } from "../support/sleep.ts";
import { until } from "../support/until.ts";
import { cachedRelease, hasHistory, PREVIOUS, RELEASES } from "./releases.ts";
import { hashOf, replace } from "./rolling.ts";

/** Low enough that restarted members receive snapshots from the other release. */
const FLAGS = ["--snapshot-count", "20", "--snapshot-catchup-entries", "5"];
/** The large value travels in parts, but is too small to cause an election. */
const WRITERS = [{ valueBytes: 10, pauseMs: 0 }, { valueBytes: 100_000, pauseMs: 1_500 }];

Deno.test({
  name: `Members on slow links upgrade from ${PREVIOUS} and roll back under writes`,
  ignore: !hasHistory || Deno.build.os !== "linux",
  fn: async () => {
    const before = await cachedRelease(RELEASES[PREVIOUS]);
    await using cluster = new RegionalCluster(before.program, FLAGS);
    await cluster.local.start();
    cluster.shape(LINKS.branchOffice);
    const { members } = cluster.local;
    const urls = members.map(({ clientUrl }) => clientUrl);
    await using client = connect(urls, { deadlineMs: 120_000 });
    await using clients = new AsyncDisposableStack();
    const readers = urls.map((url) => clients.use(connect([url], { deadlineMs: 120_000 })));
    const acknowledged = WRITERS.map(() => 0);
    let isOver = false;
    const writers = WRITERS.map(async ({ valueBytes, pauseMs }, i) => {
      for (; !isOver; await sleep(pauseMs)) {
        await client.put(`${i}`, new Uint8Array(valueBytes));
        acknowledged[i]++;
      }
    });
    const roll = async () => {
      let step = 0;
      for (const program of [KVORUM, before.program]) {
        for (const member of members) {
          await replace(member, program);
          const counts = [...acknowledged];
          await until(() => acknowledged.every((count, i) => count > counts[i]));
          // In this mix of releases, every member takes a write that the next one then sees.
          for (const [i, writer] of readers.entries()) {
            await writer.put("step", new Uint8Array(70_000));
            assertEquals((await readers[(i + 1) % readers.length].get("step"))?.version, ++step);
          }
        }
      }
    };
    await Promise.all([...writers, roll().finally(() => isOver = true)]);

    const { revision } = await client.put("last", "");
    for (const reader of readers) {
      const stored = await Promise.all(WRITERS.map((_, i) => reader.get(`${i}`)));
      assertEquals(stored.map((it) => it?.version), acknowledged);
    }
    const hashes = await Promise.all(members.map((member) => hashOf(member, revision)));
    assertEquals([new Set(hashes).size, typeof hashes[0]], [1, "number"]);
  },
});
