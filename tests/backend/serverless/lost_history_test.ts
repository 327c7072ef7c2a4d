/** Failovers to an asynchronous standby, in virtual time. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { type Instance, NEAR, OrderedDeployment } from "./deployment.ts";

/** A snapshot every five small entries. */
const snapshotBytes = 5 * 2_560;

function test(name: string, scenario: (it: OrderedDeployment) => Promise<void>) {
  Deno.test(name, () => new OrderedDeployment().run(scenario));
}

async function writeSnapshot(it: OrderedDeployment, instance: Instance): Promise<void> {
  for (let i = 0; i < 5; i++) await instance.put("filler", "v");
  await it.sleep(1_000);
}

/** Starts an instance that runs each of `faults` once, before its next call of that name. */
function startWith(it: OrderedDeployment, faults: Map<string, () => void>): Promise<Instance> {
  return it.start({
    snapshotBytes,
    fate(method) {
      faults.get(method)?.();
      faults.delete(method);
      return NEAR;
    },
  });
}

test("a snapshot whose uploads a failover has lost is not published", async (it) => {
  const faults = new Map();
  const writer = await startWith(it, faults);
  faults.set("putObject", () => faults.set("publishSnapshot", it.database.detachStandby()));
  await writeSnapshot(it, writer);
  assertEquals(await (await it.start()).get("filler"), "v");
  assertEquals(writer.events.map(({ type }) => type), ["snapshotFailed"]);
});

test("a snapshot of acknowledged entries that a failover has lost is not published", async (it) => {
  const faults = new Map();
  const writer = await startWith(it, faults);
  faults.set("putObject", it.database.detachStandby());
  await writeSnapshot(it, writer);
  assertEquals(await (await it.start()).get("filler"), null);
});

test("the cleanup after a snapshot that a failover has lost deletes nothing", async (it) => {
  const faults = new Map();
  const writer = await startWith(it, faults);
  await writer.put("replicated", "v");
  const promote = it.database.detachStandby();
  await writeSnapshot(it, writer);
  faults.set("trim", promote);
  await writeSnapshot(it, writer);
  assertEquals([faults.size, await (await it.start()).get("replicated")], [0, "v"]);
});

for (const [part, pattern] of Object.entries({ manifest: /manifest/, segment: /\/\d/ })) {
  test(`a running instance replaces a snapshot that lacks a ${part}`, async (it) => {
    const writer = await it.start({ snapshotBytes });
    for (const key of ["a", "b", "c"]) await writer.put(key, new Uint8Array(600_000));
    await it.sleep(1_000);
    const { objects } = it.database;
    for (const name of objects.keys()) if (pattern.test(name)) objects.delete(name);
    await assertRejects(() => it.start(), Error, "missing from the database");
    await writeSnapshot(it, writer);
    assertEquals((await it.start()).log.machine.hash(), writer.log.machine.hash());
  });
}

test("no instance takes the mail of a lost history", async (it) => {
  const stale = await it.start();
  await stale.put("stock", "100");
  const promote = it.database.detachStandby();
  await stale.put("stock", "99");
  promote();
  const fresh = await it.start();
  await fresh.put("stock", "0");
  await assertRejects(() => stale.put("stock", "98"));
  assert(it.database.mail.size > 0);
  await fresh.get("other");
  await fresh.put("other", "v");
  assertEquals(await fresh.get("stock"), "0");
});
