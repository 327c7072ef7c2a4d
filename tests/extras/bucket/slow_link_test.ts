/** The timeouts of a store's calls to S3, over a slow link in virtual time. */
import { assertEquals } from "@std/assert";
import { BucketDatabase } from "../../../src/extras/bucket/bucket_database.ts";
import { S3Bucket } from "../../../src/extras/bucket/s3_bucket.ts";
import { s3SettingsOf } from "../../../src/extras/bucket/s3_settings.ts";
import { GuardedDatabase } from "../../../src/backend/serverless/log/guarded_database.ts";
import { PLATFORM_PRNG as prng } from "../../../src/platform/prng.ts";
import { replaceTimers, track } from "../../support/virtual_time.ts";

const OPTIONS = {
  endpoint: "http://127.0.0.1:1",
  credentials: { accessKeyId: "id", secretAccessKey: "secret" },
};
const HEADERS = { etag: '"1"' };

/** Starts a call, and resolves once it has sent its request. The test gives the response. */
async function start(clock, call) {
  const [sent, response] = [Promise.withResolvers(), Promise.withResolvers()];
  const fetch = (_url, { signal }) => (sent.resolve(signal), response.promise);
  const bucket = new S3Bucket({ ...s3SettingsOf("s3://b", OPTIONS), fetch }, "n/");
  const database = new GuardedDatabase(
    new BucketDatabase({ bucket, clock, prng }),
    clock,
    () => {},
  );
  const outcome = track(call(database));
  return { outcome, signal: await sent.promise, respond: response.resolve };
}

/** Starts a download, and gives it one byte a second for a minute. */
async function downloadSlowly(clock) {
  const { outcome, signal, respond } = await start(clock, (it) => it.getObjects(["a"]));
  let body;
  respond(new Response(new ReadableStream({ start: (it) => body = it }), { headers: HEADERS }));
  for (let second = 0; second < 60; second++) {
    body.enqueue(Uint8Array.of(second));
    await clock.pass(1_000);
  }
  assertEquals([outcome.state, signal.aborted], ["pending", false]);
  return { outcome, signal, body };
}

Deno.test("a download from S3 may take longer than every timeout", async () => {
  using clock = replaceTimers();
  const { outcome, body } = await downloadSlowly(clock);
  body.close();
  await clock.pass(0);
  assertEquals(outcome.value, [Uint8Array.from({ length: 60 }, (_, second) => second)]);
});

Deno.test("a download from S3 times out when it stalls", async () => {
  using clock = replaceTimers();
  const { outcome, signal } = await downloadSlowly(clock);
  await clock.pass(6_000);
  assertEquals(outcome.state, "rejected");
  await clock.pass(24_000);
  assertEquals(signal.aborted, true);
});

for (const [byteLength, timeoutMs] of [[1_000, 4_000], [1_400_000, 12_000]]) {
  Deno.test(`an upload of ${byteLength} bytes to S3 times out after ${timeoutMs} ms`, async () => {
    using clock = replaceTimers();
    const mail = { id: "a", bytes: new Uint8Array(byteLength) };
    const { outcome } = await start(clock, (it) => it.post(mail));
    await clock.pass(timeoutMs - 1);
    assertEquals(outcome.state, "pending");
    await clock.pass(1);
    assertEquals(outcome.state, "rejected");
  });
}
