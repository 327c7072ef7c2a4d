import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  loadSnapshot,
  saveCheckpoint,
} from "../../../../src/backend/serverless/snapshots/snapshots.ts";
import { SeededPrng } from "../../../../src/base/prng.ts";
import { defragment, StoreDataError } from "../../../../src/entries/serverless.ts";
import { putHundred, testObject } from "./paged_object.ts";

testObject("a corrupt checkpoint that looks like a snapshot costs no page", async (it) => {
  const client = await it.wake();
  await putHundred(client, 0);
  await defragment(client);
  const { database } = it.restart();
  const checkpoint = await loadSnapshot(database);
  // The first byte is the feature level, and this one has no pages.
  const header = checkpoint.header.with(0, 3);
  await saveCheckpoint(database, { ...checkpoint, header }, new SeededPrng(1), () => {});
  const pageIds = it.storage.pageIds();
  assert(pageIds.length > 0);
  await assertRejects(() => it.wake(), StoreDataError);
  assertEquals(it.storage.pageIds(), pageIds);
});
