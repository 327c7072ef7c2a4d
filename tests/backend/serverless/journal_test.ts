/** Journals on a store whose instances learn of them late, in virtual time. */
import { assertEquals, assertRejects } from "@std/assert";
import {
  CompactedError,
  keepChanges,
  listChanges,
  Lock,
  openStore,
  restoreStore,
  revert,
  Session,
  snapshot,
} from "../../../src/entries/serverless.ts";
import { Deployment, OrderedDeployment } from "./deployment.ts";

const FLAGS = { prefix: "f/" };

for (
  const [name, Kind] of Object.entries({ conditional: Deployment, ordered: OrderedDeployment })
) {
  Deno.test(`an instance that has missed the first journal stamps its ${name} append`, () =>
    new Kind().run(async (deployment) => {
      await using admin = (await deployment.open()).store;
      await using other = (await deployment.open()).store;
      for (const { client } of [other, admin, other, admin, other]) await client.put("warm", "");
      await keepChanges(admin.client, "f/");
      const beforeMs = deployment.clock.wallMs();
      await other.client.put("f/a", "1");
      const { changes } = await listChanges(admin.client, FLAGS);
      assertEquals(changes.map(({ at }) => at !== null && +at >= Math.floor(beforeMs)), [true]);
    }));
}

Deno.test("a journal records the expiry of a key and of a lock, on any instance", () =>
  new Deployment().run(async (deployment) => {
    const { store: holder, clock } = await deployment.open();
    await keepChanges(holder.client, "f/");
    await holder.client.put("f/key", "", { ttlSeconds: 5 });
    await Lock.acquire(await Session.open(holder.client, { ttlSeconds: 5 }), "f/lock");
    clock.kill();
    await using store = (await deployment.open()).store;
    await deployment.sleep(20_000);
    const { changes } = await listChanges(store.client, FLAGS);
    const rows = changes.map(({ cause, at }) => [cause, at !== null]);
    assertEquals(rows, [["expiry", true], ["expiry", true], ["put", true], ["put", true]]);
  }));

Deno.test("a full journal survives a restart and a restore on Deno KV", async () => {
  using kv = await Deno.openKv(":memory:");
  const valueOf = (i: number) => new Uint8Array(200_000).fill(i);
  const revisions: number[] = [];
  {
    await using store = await openStore({ kv });
    await keepChanges(store.client, "f/", { bytes: 4 * 2 ** 20 });
    for (let i = 0; i < 30; i++) {
      revisions.push((await store.client.put("f/a", valueOf(i))).revision);
    }
    await store.client.compact(revisions[29]);
  }
  await using reopened = await openStore({ kv });
  const backup = await new Response(snapshot(reopened.client)).bytes();
  const lost = await reopened.client.put("f/a", "lost");
  await restoreStore(backup, { kv, name: "restored" });
  await using restored = await openStore({ kv, name: "restored" });
  const { client } = restored;
  await client.compact((await client.put("other", "")).revision);
  const { changes, since } = await listChanges(client, FLAGS);
  assertEquals([changes.length, since], [20, revisions[9]]);
  await assertRejects(
    () => revert(client, FLAGS, { to: lost.revision }),
    CompactedError,
    "a restore",
  );
  await revert(client, FLAGS, { to: since });
  assertEquals((await client.get("f/a"))?.value, valueOf(9));
});
