/** Members with `peers` and `backup` whose disks are lost, in virtual time. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { createPlan } from "../../../src/host/backups/create_plan.ts";
import { backupAt } from "../backups/snapshots.ts";
import { form, read, startAll, test, untilReady, urlsOf } from "./peers_scenario.ts";

/** Lists the files that `list` returns, and takes no further backup. A disk needs real time. */
function listing(list) {
  const checkWritable = () => Promise.reject(new Error("read-only"));
  return createPlan("backups", () => ({ list, checkWritable, [Symbol.dispose]() {} }), {});
}

const OLD = backupAt(1, 9);

test("emptied members form no cluster beside their backups", async (all, a, b, c) => {
  const backup = listing(() => Promise.resolve([OLD]));
  const programs = [a, b, c];
  await startAll(programs, { peers: urlsOf(a, b, c), backup });
  await all.sleep(30_000);
  assertStringIncludes(programs.map(({ failure }) => failure).join(), "Restore a backup");
  assertEquals(programs.map(({ member }) => member.status.clusterId), [0n, 0n, 0n]);
});

test("an emptied member joins its cluster beside that cluster's backups", async (all, a, b, c) => {
  const peers = await form(all, [a, b, c]);
  c.loseDisk();
  await c.start({ peers, backup: listing(() => Promise.resolve([OLD])) });
  await untilReady(all, c);
  assertEquals(await read(all, c), "v");
});

test("a failed listing stops a member, whose next start forms the cluster", async (all, a, b) => {
  const peers = urlsOf(a, b);
  await a.start({ peers });
  await b.start({ peers, backup: listing(() => Promise.reject(new Error("no route"))) });
  assertStringIncludes(await b.stopped(), "Cannot list the backups in backups: no route");
  await b.start({ peers, backup: listing(() => Promise.resolve([])) });
  await untilReady(all, a, b);
});
