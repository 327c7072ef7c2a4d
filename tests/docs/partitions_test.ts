/** The guide's sharded service, as three processes. */
import { assertEquals } from "@std/assert";
import { connect, liveOwners } from "../../src/client/mod.ts";
import { blocksOf } from "../integrations/cloudflare/guide.ts";
import { LocalCluster, ServerProcess } from "../support/local_cluster.ts";
import { until } from "../support/until.ts";
import { DENO } from "./run_page.ts";

const ROOMS = Array.from({ length: 24 }, (_, at) => `/room-${at}`);

/** Counts a visit, and retries while the room's partition moves. */
async function visit(url: string): Promise<number> {
  let count = 0;
  await until(async () => {
    // A worker whose view lags may redirect to one that has just exited.
    const response = await fetch(url).catch(() => Response.error());
    count = Number(await response.text());
    return response.ok;
  });
  return count;
}

Deno.test("the guide's three workers keep every count while they join and stop", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(new LocalCluster(1));
  await cluster.start();
  const { clientUrl } = cluster.members[0];
  const file = stack.adopt(await Deno.makeTempFile({ suffix: ".mts" }), (it) => Deno.remove(it));
  const [program] = blocksOf("build/partitions.md", "ts");
  await Deno.writeTextFile(file, program.replace("http://127.0.0.1:2379", clientUrl));
  const owners = stack.use(await liveOwners(stack.use(connect(clientUrl)), "rooms"));

  let visitCount = 0;
  const visitAll = async (shares: number[]) => {
    const sharesIn = (all) => Object.values(Object.groupBy(all, String)).map((it) => it.length);
    await owners.until((all) => !all.includes(null) && `${sharesIn(all).sort()}` === `${shares}`);
    const counts = await Promise.all(ROOMS.map((room) => visit(owners.value[0] + room)));
    assertEquals(new Set(counts), new Set([++visitCount]));
  };
  const workers: ServerProcess[] = [];
  for (const shares of [[256], [128, 128], [85, 85, 86]]) {
    const worker = new ServerProcess("worker", "", [], [...DENO.command, file]);
    worker.start();
    workers.push(stack.use(worker));
    await visitAll(shares);
  }
  for (const shares of [[128, 128], [256]]) {
    await workers.shift()!.end("SIGTERM");
    await visitAll(shares);
  }
});
