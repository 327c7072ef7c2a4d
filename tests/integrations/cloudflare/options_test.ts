import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { KvorumError } from "../../../src/client/errors.ts";
import {
  logSettingsOf,
  objectDatabase,
  whileRestoring,
} from "../../../src/integrations/cloudflare/store/object_database.ts";
import {
  restoreIntoStorage,
  withinQuota,
} from "../../../src/integrations/cloudflare/store/object_restore.ts";
import { storeOptionsOf } from "../../../src/integrations/cloudflare/options.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const MIB = 1_048_576;
const policyOf = (options, storage = {}) => objectDatabase(storage, options).pages.policy;

Deno.test("storeOptionsOf() accepts options up to their limits, and names an invalid one", () => {
  const largest = {
    quotaBytes: 8_192 * MIB,
    cacheBytes: 65_536,
    rootPassword: "given",
    rootPasswordVersion: 3,
  };
  const env = { KVORUM_ROOT_PASSWORD: "secret", KVORUM_ROOT_PASSWORD_VERSION: "2" };
  assertEquals(storeOptionsOf(largest, env), largest);
  assertEquals(storeOptionsOf({}, env), {
    quotaBytes: 1_024 * MIB,
    rootPassword: "secret",
    rootPasswordVersion: 2,
  });
  const misspelt = { KVORUM_ROOT_PASSWORD_VERSION: "v2" };
  assertThrows(() => storeOptionsOf({}, misspelt), TypeError, "KVORUM_ROOT_PASSWORD_VERSION");
  const invalid = [
    { quotaBytes: 8_192 * MIB + 1 },
    { cacheBytes: 65_535 },
    { cacheBytes: 65_536.5 },
    { tokensOnly: "false" },
    { tokensOnly: true, rootPassword: "" },
    { quota: 1 },
  ];
  for (const options of invalid) {
    assertThrows(() => storeOptionsOf(options, env), TypeError, Object.keys(options)[0]);
  }
});

Deno.test("objectDatabase() pages new stores unless the level is lower, and converts only on request", () => {
  const policies = [undefined, 3, 4].map((featureLevel) => policyOf({ featureLevel }));
  assertEquals(
    policies.map(({ isDefault, converts }) => [isDefault, converts]),
    [[true, false], [false, false], [true, true]],
  );
  assertEquals(policyOf({ cacheBytes: MIB }).cacheBytes, MIB);
});

Deno.test("objectDatabase() tries one conversion after a store outgrows its memory limit", () => {
  const storage = {};
  const limits = [{}, { quotaBytes: 64 * MIB }].map((it) => policyOf(it, storage).memoryLimit);
  assertEquals(limits.map(({ byteLength }) => byteLength / MIB), [16, 32]);
  limits[0].onReached();
  assertEquals([{}, storage, storage].map((it) => policyOf({}, it).converts), [false, true, false]);
});

Deno.test("logSettingsOf() allows for clocks that differ, since an object moves between machines", () => {
  assertEquals(logSettingsOf({}, objectDatabase({}, {}), new ManualClock()).clockSkewMs, 500);
});

Deno.test("whileRestoring() keeps other opens and restores out until it ends, even by failing", async () => {
  const storage = {};
  const { promise, reject } = Promise.withResolvers();
  const restoring = whileRestoring(storage, {}, () => promise);
  await assertRejects(() => whileRestoring(storage, {}, () => {}), KvorumError, "being restored");
  assertEquals(assertThrows(() => objectDatabase(storage, {}), KvorumError).retryable, true);
  reject(new Error("failed"));
  await assertRejects(() => restoring, Error, "failed");
  objectDatabase(storage, {});
});

Deno.test("restoreIntoStorage() refuses at once only a backup that no full store can have written", async () => {
  const storage = {
    sql: {
      exec() {
        throw new Error("SQL is not enabled");
      },
    },
  };
  // The quota, its headroom and uncommitted writes, as many tombstones, and the tables.
  const bytesMax = (2 * (160 + 10 + 64) + 64) * MIB;
  const restore = (byteLength) =>
    restoreIntoStorage(storage, { quotaBytes: 160 * MIB }, new Uint8Array(), byteLength);
  await assertRejects(() => restore(bytesMax), Error, "no SQLite storage");
  await assertRejects(() => restore(bytesMax + 1), KvorumError, "quotaBytes");
});

Deno.test("withinQuota() applies the same limit to a stream of unknown length", async () => {
  const chunk = new Uint8Array(MIB);
  const chunksMax = 2 * (160 + 10 + 64) + 64;
  const pass = (count) =>
    Array.fromAsync(withinQuota(ReadableStream.from(new Array(count).fill(chunk)), 160 * MIB));
  assertEquals((await pass(chunksMax)).length, chunksMax);
  await assertRejects(() => pass(chunksMax + 1), KvorumError, "quotaBytes");
});
