import { assertEquals, assertRejects } from "@std/assert";
import { decodeIdentity } from "../../../src/backend/member/membership/identity.ts";
import { forceNewCluster, InProcessMember } from "../../../src/host/embedded/mod.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";

async function stateOf(disk: MemoryDisk) {
  const storage = memoryLogStore(disk);
  const { identity, hardState, snapshot } = await storage.open();
  await storage.close();
  const history = `${hardState.term} ${snapshot.manifest.index}`;
  return { clusterId: decodeIdentity(identity).clusterId, history };
}

Deno.test("an interrupted forceNewCluster() leaves no new history under the old cluster ID", async () => {
  for (const step of ["saveIdentity", "append", "saveSnapshot"]) {
    const disk = new MemoryDisk();
    {
      await using member = await InProcessMember.open({ storage: memoryLogStore(disk) });
      await using client = member.connect();
      await client.put("k", "v");
    }
    const before = await stateOf(disk);
    const storage = memoryLogStore(disk);
    storage[step] = () => Promise.reject(new Error("killed"));
    await assertRejects(
      () => forceNewCluster({ storage, peerUrls: ["http://127.0.0.1:2390"] }),
      Error,
      "killed",
    );
    const after = await stateOf(disk);
    if (after.clusterId === before.clusterId) assertEquals(after.history, before.history, step);
  }
});
