import { assert, assertEquals, assertRejects } from "@std/assert";
import { InProcessMember, op } from "../../src/entries/embedded.ts";
import { openStore } from "../../src/host/serverless/mod.ts";
import { MemoryDisk } from "../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../src/storage/memory/memory_log_store.ts";

const HOSTS = {
  "an embedded member": (options) =>
    InProcessMember.open({
      storage: memoryLogStore(new MemoryDisk()),
      timing: { electionTimeoutMs: 150 },
      ...options,
    }),
  "a serverless store": (options, kv) => openStore({ kv, ...options }),
};

for (const [name, open] of Object.entries(HOSTS)) {
  Deno.test(`${name} takes its limit of operations from maxTxnOps`, async () => {
    using kv = await Deno.openKv(":memory:");
    for (const maxTxnOps of [0, 1.5, "200", 10_001]) {
      await assertRejects(() => open({ maxTxnOps }, kv), TypeError, "Invalid option maxTxnOps");
    }
    for (const [maxTxnOps, limit] of [[undefined, 128], [300, 300]]) {
      await using host = await open({ maxTxnOps }, kv);
      await using client = host.connect();
      const putAll = (length: number) =>
        client.txn().do(...Array.from({ length }, (_, at) => op.put(`k/${at}`, ""))).commit();
      await putAll(limit);
      const { message } = await assertRejects(() => putAll(limit + 1), Error, "maxTxnOps");
      assert(!message.includes("--"), message);
      assertEquals((await client.range({ prefix: "k/" })).count, limit);
    }
  });
}
