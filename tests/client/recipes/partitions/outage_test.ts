/** A worker whose store is unreachable. */
import { assertEquals, assertMatch } from "@std/assert";
import { KvorumError } from "../../../../src/client/mod.ts";
import { captureWarnings } from "../../../support/warnings.ts";
import { intercept } from "../intercept.ts";
import { type Group, test, TTL_MS, untilAborted } from "./group.ts";

const unreachable = () => Promise.reject(new KvorumError("UNAVAILABLE", "no response"));

/** Cuts a worker off until its session is lost. Its renewals arrive, so its lease lives on. */
async function loseSession(it: Group, client): Promise<void> {
  const other = await it.client();
  const { renew } = client.leases;
  client.leases.renew = (id) => other.leases.renew(id).then(unreachable);
  const heal = intercept(client, unreachable);
  await it.sleep(TTL_MS);
  client.leases.renew = renew;
  heal();
}

test("a worker does not wait for the lease of its lost session", async (it) => {
  const { client } = await it.join("a");
  await loseSession(it, client);
  assertEquals(it.counts(), {});
  await it.settle();
  assertEquals([it.counts(), (await client.leases.list()).length], [{ a: 6 }, 1]);
});

test("a worker keeps the lease of its lost session while a function runs", async (it) => {
  const stuck = Promise.withResolvers<void>();
  const run = (owned) => untilAborted(owned).then(() => stuck.promise);
  const { client } = await it.join("a", { run });
  await loseSession(it, client);
  await it.settle();
  assertEquals((await client.get(it.runs[0].key))?.createRevision, it.runs[0].token);
  stuck.resolve();
  await it.settle();
  assertEquals([it.counts(), (await client.leases.list()).length], [{ a: 6 }, 1]);
});

test("a worker that cannot reach its store warns once", async (it) => {
  using warnings = captureWarnings();
  const { call } = await it.join("a", { prepare: (client) => intercept(client, unreachable) });
  await it.sleep(60_000);
  assertEquals([call.state, warnings.lines.length], ["pending", 1]);
  assertMatch(warnings.lines[0], /ownPartitions is waiting for the store: ./);
});
