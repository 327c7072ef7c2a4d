import { assertEquals, assertNotEquals } from "@std/assert";
import { ByteReader } from "../../../src/base/byte_reader.ts";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { crc32 } from "../../../src/base/crc32.ts";
import { STORAGE_ID_BYTES, STORAGE_KEY_BYTES } from "../../../src/base/storage_identity.ts";
import { InProcessMember, memberList } from "../../../src/entries/embedded.ts";
import { decodeIdentity } from "../../../src/backend/member/membership/identity.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { PortNetwork } from "../../../src/testing/mod.ts";
import { until } from "../../support/until.ts";

const NAMES = ["a", "b", "c"];

/** Re-encodes an identity in the format of releases without storage keys. */
function withoutKeys(identity: Uint8Array): Uint8Array {
  const reader = new ByteReader(identity, 1, identity.length - 4);
  const writer = new ByteWriter();
  writer.byte(1);
  writer.raw(reader.raw(16 + STORAGE_ID_BYTES));
  reader.bytes();
  reader.skip(2 * STORAGE_KEY_BYTES);
  writer.raw(reader.raw(reader.remaining));
  writer.uint32(crc32(writer.view()));
  return writer.copy();
}

async function identityOn(disk: MemoryDisk, change?: (bytes: Uint8Array) => Uint8Array) {
  const store = memoryLogStore(disk);
  const { identity } = await store.open();
  if (change !== undefined) await store.saveIdentity(change(identity!));
  await store.close();
  return decodeIdentity(identity!);
}

Deno.test("InProcessMember opens a keyless storage and generates keys for it", async () => {
  const disks = new Map(NAMES.map((name) => [name, new MemoryDisk()]));
  const run = async (use: (running: InProcessMember[]) => Promise<void>) => {
    using network = new PortNetwork();
    const running = await Promise.all(NAMES.map(async (name) => {
      const member = await InProcessMember.open({
        storage: memoryLogStore(disks.get(name)!),
        name,
        members: NAMES.map((name) => ({ name })),
        clientUrls: [`http://${name}`],
        timing: { heartbeatIntervalMs: 20, electionTimeoutMs: 200 },
      });
      network.join(name, member);
      return member;
    }));
    await use(running);
    await Promise.all(running.map((member) => member.close()));
  };
  await run(async ([a]) => {
    await using client = a.connect();
    await client.put("before", "1");
    await until(async () =>
      (await memberList(client)).every(({ clientUrls }) => clientUrls.length > 0)
    );
  });
  const before = await Promise.all(
    [...disks.values()].map((disk) => identityOn(disk, withoutKeys)),
  );
  await run(async ([, b]) => {
    await using client = b.connect();
    assertEquals((await client.get("before"))?.text(), "1");
    await client.put("after", "2");
  });
  const after = await Promise.all([...disks.values()].map((disk) => identityOn(disk)));
  for (const [i, { memberId, storageIdentity }] of after.entries()) {
    assertEquals(
      [memberId, storageIdentity.formerId],
      [before[i].memberId, before[i].storageIdentity.id],
    );
    assertNotEquals(storageIdentity.id, before[i].storageIdentity.id);
  }
  // The keys survive the next restart.
  await run(async ([, , c]) => {
    await using client = c.connect();
    assertEquals((await client.get("after"))?.text(), "2");
  });
  const last = await Promise.all([...disks.values()].map((disk) => identityOn(disk)));
  assertEquals(
    last.map(({ storageIdentity }) => storageIdentity),
    after.map(({ storageIdentity }) => storageIdentity),
  );
});
