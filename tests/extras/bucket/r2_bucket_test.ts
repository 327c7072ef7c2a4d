/** The errors of R2's hosted service, which `wrangler dev` does not give. */
import { assertEquals, assertRejects } from "@std/assert";
import { BusyKeyError } from "../../../src/extras/bucket/bucket.ts";
import { bucketDatabase } from "../../../src/extras/bucket/mod.ts";
import { R2Bucket } from "../../../src/extras/bucket/r2_bucket.ts";
import { KvorumError } from "../../../src/client/mod.ts";
import {
  DatabaseRejectedError,
  openStore,
  StoreDataError,
} from "../../../src/host/serverless/mod.ts";

const CALLS = [
  (bucket) => bucket.get("k"),
  (bucket) => bucket.put("k", Uint8Array.of(1)),
  (bucket) => bucket.list("mail/"),
  (bucket) => bucket.delete("k"),
];

/** A binding whose every call fails with one of R2's codes. */
function failing(code) {
  const fail = () => Promise.reject(new Error(`call: The request failed. (${code})`));
  return { get: fail, put: fail, list: fail, delete: fail };
}

Deno.test("R2Bucket names the cause of a permanent failure of any call", async () => {
  const causes = [
    [10002, "credentials"],
    [10003, "permission"],
    [10005, "name is invalid"],
    [10006, "does not exist"],
    [10042, "subscription"],
    [10069, "lock rule"],
  ];
  for (const [code, cause] of causes) {
    const bucket = new R2Bucket(failing(code), "");
    for (const call of CALLS) await assertRejects(() => call(bucket), DatabaseRejectedError, cause);
  }
});

Deno.test("R2Bucket takes an interruption or an unknown code for an outage", async () => {
  for (const code of [10001, 10013, 10043, 10054, 100030, 0]) {
    const bucket = new R2Bucket(failing(code), "");
    for (const call of CALLS) assertEquals((await assertRejects(() => call(bucket))).name, "Error");
  }
});

Deno.test("R2Bucket takes R2's limit of one write a second for a busy key", async () => {
  await assertRejects(
    () => new R2Bucket(failing(10058), "").put("k", Uint8Array.of(1)),
    BusyKeyError,
  );
});

Deno.test("R2Bucket reports data loss if a bucket that has responded no longer exists", async () => {
  const bucket = new R2Bucket({ ...failing(10006), get: () => Promise.resolve(null) }, "");
  await bucket.get("k");
  await assertRejects(() => bucket.put("k", Uint8Array.of(1)), StoreDataError, "deleted");
});

Deno.test("openStore() does not wait for an R2 bucket that does not exist", async () => {
  const options = { database: bucketDatabase(failing(10006)), openTimeoutMs: 1_000, onEvent() {} };
  const error = await assertRejects(() => openStore(options), KvorumError, "does not exist");
  assertEquals(error.code, "FAILED_PRECONDITION");
});

Deno.test("R2Bucket takes no result for a success that does not prove one", async () => {
  const returning = (result) => {
    const call = () => Promise.resolve(result);
    return new R2Bucket({ get: call, put: call }, "");
  };
  await assertRejects(() => returning(null).put("k", Uint8Array.of(1)), Error, "did not confirm");
  await assertRejects(
    () => returning({ etag: "" }).put("k", Uint8Array.of(1), "a"),
    Error,
    "did not confirm",
  );
  await assertRejects(() => returning({ etag: "a" }).get("k"), Error, "without its content");
});

Deno.test("R2Bucket lists past a page without objects", async () => {
  const pages = {
    first: { objects: [], truncated: true, cursor: "last" },
    last: { objects: [{ key: "n/mail/x", uploaded: new Date(1) }], truncated: false },
  };
  const bucket = new R2Bucket(
    { list: ({ cursor = "first" }) => Promise.resolve(pages[cursor]) },
    "n/",
  );
  assertEquals(await bucket.list("mail/"), [{ name: "x", writtenMs: 1 }]);
});
