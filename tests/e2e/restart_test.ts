/** The short form of `deno task bench restarts`. */
import { assert, assertEquals } from "@std/assert";
import { buildPython } from "../clients/programs.ts";
import { Writers } from "../clients/writers.ts";
import { LocalCluster, type ServerProcess } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";

const WRITERS = 12;

/**
 * Waits until all writers have reconnected. gRPC backs off for a second or more, and an operator
 * would wait at least as long before restarting the next member.
 */
async function untilConnected({ clientUrl }: ServerProcess): Promise<void> {
  await until(async () => {
    const metrics = await (await fetch(`${clientUrl}/metrics`)).text();
    // This request has a connection, too.
    return Number(/^kvorum_client_connections (\d+)$/m.exec(metrics)?.[1]) > WRITERS;
  }, 100);
}

Deno.test({
  name: "No write is refused during a rolling restart",
  ignore: lacks("python"),
  fn: async () => {
    const program = await buildPython("writers", tempDirectory());
    await using cluster = new LocalCluster(3);
    await cluster.start();
    const writers = new Writers(program, cluster.members.map((each) => each.clientUrl), WRITERS);
    await Promise.all(cluster.members.map(untilConnected));
    for (const member of cluster.members) {
      const seen = member.lines.length;
      assertEquals((await member.end("SIGTERM")).code, 0);
      member.start();
      await member.line("serving client traffic", seen);
      await untilConnected(member);
    }
    const puts = Number(/^puts (\d+)$/.exec(await writers.end())?.[1]);
    assertEquals(writers.take(), []);
    assert(puts > WRITERS, `${puts} puts`);
  },
});
