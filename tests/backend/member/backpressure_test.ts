/** Writers that are faster than snapshots. */
import { assert, assertEquals } from "@std/assert";
import { sleep } from "../../../src/base/sleep.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { CommandKind } from "../../../src/proto/command.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { VirtualCluster } from "./virtual_cluster.ts";
import { fullSizeTest } from "../../support/size.ts";

const put = (byteLength: number) =>
  encodeToBytes(
    PutRequest,
    create(PutRequest, { key: Uint8Array.of(1), value: new Uint8Array(byteLength) }),
  );

fullSizeTest(
  "Member slows large writes to the pace of its snapshots, and serves small ones",
  async () => {
    const storage = memoryLogStore();
    await using cluster = await VirtualCluster.start(1, { storage });
    const [node] = cluster.nodes;
    const save = storage.saveSnapshot.bind(storage);
    let savedIndex = 0;
    storage.saveSnapshot = async (manifest, segments) => {
      await sleep(cluster.clock, 3_000);
      await save(manifest, segments);
      savedIndex = manifest.index;
    };
    const large = put(1_048_576);
    const { term } = node.member;
    for (let i = 0; i < 60; i++) {
      await cluster.propose(node, CommandKind.Put, large);
      const startMs = cluster.clock.nowMs();
      await cluster.propose(node, CommandKind.Put, put(10));
      assert(cluster.clock.nowMs() - startMs < 100, "a small write was delayed");
      // Two entries per MiB. The save in progress and the entries after it each settle near 23 MiB.
      const unsavedMiB = (node.member.status().appliedIndex - savedIndex) / 2;
      assert(unsavedMiB < 48, `${unsavedMiB} MiB of entries are not in a snapshot`);
    }
    assertEquals([node.member.term, node.member.machine.store.revision], [term, 121]);
    await cluster.run(7_000);
  },
);
