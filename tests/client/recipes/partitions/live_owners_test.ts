import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { crc32 } from "node:zlib";
import { KvorumError, liveOwners, namespaced, partitionOf } from "../../../../src/client/mod.ts";
import { track } from "../../../support/virtual_time.ts";
import { test } from "./group.ts";

Deno.test("partitionOf() is zlib's CRC-32 of the UTF-8 bytes, modulo the count", () => {
  assertEquals(partitionOf("123456789", 256), 38);
  for (const text of ["", "room-17", "Zürich 🏔", "x".repeat(100)]) {
    for (const count of [1, 7, 2_560]) assertEquals(partitionOf(text, count), crc32(text) % count);
  }
  assertThrows(() => partitionOf(17, 256), TypeError, "text");
  assertThrows(() => partitionOf("room-17"), TypeError, "count");
});

test("liveOwners() follows the owners, also across a change of the count", async (it) => {
  await using owners = await liveOwners(await it.client(), "rooms");
  assertEquals({ value: owners.value, owner: owners.of("room-17") }, { value: [], owner: null });
  const workers = [await it.join("a"), await it.join("b")];
  assertEquals(owners.value, ["a", "a", "a", "b", "b", "b"]);
  for (const text of ["room-1", "room-2", "room-3", "room-4"]) {
    assertEquals(owners.of(text), owners.value[partitionOf(text, 6)]);
  }
  for (const { drain } of workers) await drain();
  assertEquals(owners.of("room-17"), null);
  await it.join("c", { count: 2 });
  assertEquals(owners.value, ["c", "c"]);
});

test("waitFor() waits for an owner, and past one that is excepted", async (it) => {
  await using owners = await liveOwners(await it.client(), "rooms");
  const first = track(owners.waitFor("room-17"));
  const next = track(owners.waitFor("room-17", { except: "a" }));
  const a = await it.join("a", { count: 1 });
  await it.join("b", { count: 1 });
  assertEquals({ first: first.value, next: next.state }, { first: "a", next: "pending" });
  const late = () => owners.waitFor("room-17", { except: "a", deadlineMs: 100 });
  await assertRejects(late, KvorumError, "timed out");
  await a.drain();
  assertEquals(next.value, "b");
});

test("liveOwners() ignores other keys, and works in a namespace", async (it) => {
  await it.join("a", { count: 2 });
  const client = await it.client();
  for (const key of ["notes", "2/0/notes", "9/1/7"]) {
    await client.put(`rooms/.partitions/${key}`, "");
  }
  await using owners = await liveOwners(client, "rooms");
  await client.delete("rooms/.partitions/2/0/notes");
  await it.settle();
  assertEquals(owners.value, ["a", "a"]);
  await using elsewhere = await liveOwners(namespaced(client, "other/"), "rooms");
  assertEquals(elsewhere.value, []);
});
