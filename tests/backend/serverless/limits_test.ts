/** What a shared log does at the limits of its memory, quota and feature level, in virtual time. */
import { assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { encodeCommands, encodeEntry } from "../../../src/backend/serverless/entry.ts";
import { MemoryEngine } from "../../../src/backend/serverless/memory_engine.ts";
import { LogState } from "../../../src/backend/serverless/log/log_state.ts";
import { loadSnapshot } from "../../../src/backend/serverless/snapshots/snapshots.ts";
import { UNCOMMITTED_BYTES_MAX } from "../../../src/base/limits.ts";
import { KvorumError } from "../../../src/client/mod.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { Deployment, NEAR } from "./deployment.ts";

function simulated(name: string, scenario: (it: Deployment) => Promise<void>) {
  Deno.test(name, () => new Deployment(1, true).run(scenario));
}

simulated("LogState never reports a batch that it has forgotten as absent", async (it) => {
  await it.start();
  const snapshot = (await loadSnapshot(it.database))!;
  const state = new LogState(new MemoryEngine(snapshot, { prng: it.world.prng }), snapshot);
  const commands = encodeCommands([]);
  for (let index = 1; index <= 20; index++) {
    const batches = Array.from({ length: 1_000 }, (_, at) => {
      return { id: BigInt(index * 1_000 + at), commands };
    });
    const entry = { id: `${index}`, previousId: state.entryId, timeMs: 0, offsetMs: 0, batches };
    state.apply({ index, bytes: encodeEntry(entry) });
  }
  for (let id = 1_000; id < 21_000; id++) {
    assertNotEquals(state.contains(BigInt(id), Math.floor(id / 1_000) - 1), false, `batch ${id}`);
  }
  assertEquals([state.contains(1_000n, 0), state.contains(1n, 19)], [null, false]);
});

simulated(
  "SharedLog rejects writes beyond its queue's limit while the database hangs",
  async (it) => {
    const a = await it.start({
      quotaBytes: 4 * UNCOMMITTED_BYTES_MAX,
      fate: (method) => method === "append" ? { ...NEAR, requestMs: 60_000 } : NEAR,
    });
    const value = new Uint8Array(524_288);
    const errors: string[] = [];
    for (let i = 0; i < UNCOMMITTED_BYTES_MAX / value.length + 2; i++) {
      a.put("k", value).catch((error) => errors.push(error.message));
    }
    await it.sleep(10);
    assertEquals(errors.map((message) => /are already waiting/.test(message)), [true, true]);
  },
);

simulated("a full store drops history only if retainedRevisions is unset", async (it) => {
  const value = new Uint8Array(30_000);
  const { store: { client } } = await it.open({ quotaBytes: 100_000, retainedRevisions: 100 });
  for (let i = 0; i < 3; i++) await client.put("k", value);
  await assertRejects(() => client.put("k", value), KvorumError, "the quota is 100000");
  assertEquals((await client.get("k", { revision: 2 }))?.version, 1);
  const { store: byDefault } = await it.open({ quotaBytes: 100_000 });
  assertEquals((await byDefault.client.put("k", value)).revision, 5);
});

simulated("no request raises a store above its instance's pin", async (it) => {
  const { log } = await it.start({ featureLevel: 5 });
  const keepJournal = () => log.propose(CommandKind.KeepJournal, new Uint8Array());
  await assertRejects(keepJournal, Error, "requires feature level 7, and the store is at level 5");
  assertEquals(log.machine.level, 5);
});
