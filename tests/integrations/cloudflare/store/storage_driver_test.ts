/** Local workerd cannot delay or fail a sync, so these tests give the driver a storage that can. */
import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  DatabaseRejectedError,
  StoreDataError,
} from "../../../../src/backend/serverless/errors.ts";
import {
  isStorageFull,
  SqlCorruptionError,
} from "../../../../src/backend/serverless/adapters/sql_driver.ts";
import { CatchUpTurn } from "../../../../src/integrations/cloudflare/store/catch_up_turn.ts";
import {
  fencedDriver,
  storageDriver,
} from "../../../../src/integrations/cloudflare/store/storage_driver.ts";
import { sleep } from "../../../support/sleep.ts";
import { settle, track } from "../../../support/virtual_time.ts";

function driverWith(sync: () => Promise<void>) {
  return storageDriver({ transactionSync: (work) => work(), sync } as never);
}

Deno.test("storageDriver() returns a result only after the storage has synced", async () => {
  for (const mode of ["read", "write"] as const) {
    const synced = Promise.withResolvers<void>();
    const result = driverWith(() => synced.promise).transaction(mode, () => "result");
    assertEquals(await Promise.race([result, sleep(1).then(() => "waiting")]), "waiting");
    synced.resolve();
    assertEquals(await result, "result");
  }
});

Deno.test("fencedDriver() lets no other event run while it creates the store", async () => {
  const storage = { transactionSync: (work) => work(), sync: () => new Promise(() => {}) };
  const driver = fencedDriver(storage, { ended: null }, new AbortController().signal, () => null);
  const result = track(driver.transaction("write", () => "result"));
  await settle();
  assertEquals(result.value, "result");
});

Deno.test("fencedDriver() waits for a sync, unless a catch-up turn begins", async () => {
  const storage = { transactionSync: (work) => work(), sync: () => new Promise(() => {}) };
  const turn = new CatchUpTurn({ storage, blockConcurrencyWhile() {} });
  const driver = fencedDriver(
    storage,
    { ended: null },
    new AbortController().signal,
    () => turn.sync(),
  );
  const writing = driver.transaction("write", () => "result");
  const [forStore, forSubclass] = [track(writing), track(turn.deliver(writing))];
  await settle();
  assertEquals(forStore.value, undefined);
  turn.begin();
  await settle();
  assertEquals([forStore.value, forSubclass.value], ["result", undefined]);
});

Deno.test("storageDriver() leaves the outcome of a failed sync open", async () => {
  const driver = driverWith(() => Promise.reject(new Error("connection lost")));
  const error = await assertRejects(() => driver.transaction("write", () => {}), Error, "lost");
  assertEquals(error instanceof DatabaseRejectedError, false);
});

Deno.test("storageDriver() calls a write rejected only if its error proves that it had no effect", async () => {
  const limit = "Exceeded allowed rows written in Durable Objects free tier.";
  const cases = [
    [limit, DatabaseRejectedError],
    ["SQL is not enabled for this class", DatabaseRejectedError],
    ["This object is not backed by SQLite", DatabaseRejectedError],
    ["SQLITE_FULL", DatabaseRejectedError],
    ["SQLITE_CORRUPT", SqlCorruptionError],
    ["no such table: t", StoreDataError],
    ["SQLITE_IOERR", Error],
  ];
  for (const [message, type] of cases) {
    const exec = () => {
      throw new Error(message);
    };
    const driver = storageDriver({ transactionSync: (work) => work(), sql: { exec } });
    const errors = [
      await assertRejects(() => driver.transaction("write", (query) => query(""))),
      assertThrows(() => driver.runNow("write", (query) => query(""))),
    ];
    for (const error of errors) {
      assertEquals([error.constructor, isStorageFull(error)], [type, message === "SQLITE_FULL"]);
    }
  }
  const late = driverWith(() => Promise.reject(new Error(limit))).transaction("write", () => {});
  assertEquals((await assertRejects(() => late)).constructor, Error);
});

Deno.test("storageDriver() runs every write in a transaction", async () => {
  const driver = storageDriver({ transactionSync: (work) => `atomic ${work()}`, sync() {} });
  assertEquals(driver.runNow("write", () => "write"), "atomic write");
  assertEquals(await driver.transaction("write", () => "write"), "atomic write");
});
