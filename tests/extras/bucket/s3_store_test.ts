/** A store on servers that send false successes, or have rules of their own. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { RetryingBucket } from "../../../src/extras/bucket/retrying_bucket.ts";
import { DatabaseRejectedError } from "../../../src/host/serverless/mod.ts";
import { PLATFORM_CLOCK as clock } from "../../../src/platform/clock.ts";
import { PLATFORM_PRNG as prng } from "../../../src/platform/prng.ts";
import { FAKE_URL, FakeS3, md5Of, s3Error } from "./fake_s3.ts";

const BYTES = Uint8Array.of(1);

/** Writes through one instance and then another, and returns the key's version. */
async function writeTwice(server, url = FAKE_URL) {
  for (const value of ["1", "2"]) {
    await using store = await server.open(url);
    await store.client.put("k", value);
  }
  await using store = await server.open(url);
  return (await store.client.get("k"))?.version;
}

const FALSE_SUCCESSES = {
  "an error document": () => s3Error(200, "InternalError"),
  "an error document with an ETag": () => s3Error(200, "InternalError", { etag: '"page"' }),
  "a web page with an ETag": () =>
    new Response("<!DOCTYPE html><p>Back soon", { headers: { etag: '"page"' } }),
  "nothing": () => new Response(null),
};
for (const [name, response] of Object.entries(FALSE_SUCCESSES)) {
  Deno.test(`a store retries each request that gets status 200 and ${name}`, async () => {
    await using server = new FakeS3();
    await using running = await server.open();
    const seen = new Set();
    server.intercept = ({ method, key }) => {
      if (!seen.has(method + key) && seen.add(method + key)) return response();
    };
    await running.client.put("k", "0");
    assertEquals(await writeTwice(server), 3);
    assertEquals((await running.client.get("k")).text(), "2");
  });
}

Deno.test("S3Bucket takes no response for a result that its request cannot have", async () => {
  await using server = new FakeS3();
  const bucket = server.bucket();
  const cases = [
    [() => bucket.put("k", BYTES), s3Error(412, "PreconditionFailed")],
    [() => bucket.put("k", BYTES), s3Error(404, "NoSuchKey")],
    [() => bucket.put("k", BYTES, null), s3Error(404, "NoSuchKey")],
    [() => bucket.get("k"), new Response(null, { status: 304 })],
    [() => bucket.get("k"), s3Error(412, "PreconditionFailed")],
    [() => bucket.delete("k"), s3Error(200, "InternalError")],
    [() => bucket.list("log/"), s3Error(200, "InternalError")],
  ];
  for (const [call, response] of cases) {
    server.intercept = () => response;
    await assertRejects(call, Error, "failed with status");
  }
});

Deno.test("RetryingBucket does not report a write as rejected after an attempt stored it", async () => {
  await using server = new FakeS3();
  const bucket = new RetryingBucket({ bucket: server.bucket(), clock, prng });
  server.intercept = (request) => {
    if (server.objects.size > 0) return s3Error(403, "AccessDenied");
    server.respond(request);
    return s3Error(500, "InternalError");
  };
  const error = await assertRejects(() => bucket.put("k", BYTES, null), Error, "s3:PutObject");
  assert(!(error instanceof DatabaseRejectedError));
  await assertRejects(() => bucket.put("k", BYTES, null), DatabaseRejectedError);
});

Deno.test("a store works in a bucket whose Object Lock requires a checksum", async () => {
  await using server = new FakeS3();
  server.intercept = ({ method, headers, body }) => {
    const isChecked = headers.get("content-md5") === md5Of(body, "base64");
    const xml = "<Error><Code>InvalidRequest</Code><Message>Needs Content-MD5</Message></Error>";
    if (method === "PUT" && !isChecked) return new Response(xml, { status: 400 });
  };
  assertEquals(await writeTwice(server), 2);
});

Deno.test("a store sends an ordinary bucket only the headers that existing CORS rules allow", async () => {
  await using server = new FakeS3();
  const names = new Set();
  server.intercept = ({ headers }) => headers.forEach((_, name) => names.add(name));
  await writeTwice(server);
  const addedByFetch = /^(accept.*|cache-control|content-length|host|pragma|user-agent)$/;
  assertEquals([...names].filter((name) => !addedByFetch.test(name)).sort(), [
    "authorization",
    "content-type",
    "if-match",
    "if-none-match",
    "x-amz-content-sha256",
    "x-amz-date",
  ]);
});

Deno.test("a store sends the encryption headers that a bucket's policy requires", async () => {
  const arn = "arn:aws:kms:eu-west-1:111122223333:key/1234abcd-12ab";
  const policies = [["sse=AES256", "AES256", null], [`sse_kms_key_id=${arn}`, "aws:kms", arn]];
  for (const [query, encryption, keyId] of policies) {
    await using server = new FakeS3();
    server.intercept = ({ method, headers }) => {
      const isEncrypted = headers.get("x-amz-server-side-encryption") === encryption &&
        headers.get("x-amz-server-side-encryption-aws-kms-key-id") === keyId;
      // S3 also refuses these headers in a read.
      if (isEncrypted !== (method === "PUT")) return s3Error(403, "AccessDenied");
    };
    await assertRejects(() => server.open(), Error, "add ?sse=AES256");
    assertEquals(await writeTwice(server, `${FAKE_URL}?${query}`), 2);
  }
});

Deno.test("a store works on a server that matches only ETags without quotes", async () => {
  await using server = new FakeS3();
  server.intercept = ({ headers }) => {
    if (headers.has("if-match")) headers.set("if-match", `"${headers.get("if-match")}"`);
  };
  assertEquals(await writeTwice(server), 2);
});

Deno.test("S3Bucket keeps the quotes after a lost race, since a server may ignore other ETags", async () => {
  await using server = new FakeS3();
  server.intercept = ({ headers }) => {
    if (!headers.get("if-match")?.startsWith('"')) headers.delete("if-match");
  };
  const etag = await server.bucket().put("k", BYTES);
  await server.bucket().put("k", Uint8Array.of(2), etag);
  assertEquals(await server.bucket().put("k", Uint8Array.of(3), etag), null);
});

Deno.test("S3Bucket keeps the quotes after a server has refused a valid write", async () => {
  await using server = new FakeS3();
  const bucket = server.bucket();
  const etag = await bucket.put("k", BYTES);
  server.intercept = ({ method }) =>
    method === "PUT" ? s3Error(412, "PreconditionFailed") : undefined;
  assertEquals(await bucket.put("k", Uint8Array.of(2), etag), null);
  server.intercept = () => {};
  assert(await bucket.put("k", Uint8Array.of(2), etag) !== null);
});

Deno.test("S3Bucket signs with the server's time if that is an hour away", async () => {
  await using server = new FakeS3();
  server.aheadMs = 3_600_000;
  server.intercept = ({ headers }) => {
    const [, ...parts] = /(....)(..)(..)T(..)(..)(..)/.exec(headers.get("x-amz-date"));
    const signedMs = Date.UTC(parts[0], parts[1] - 1, ...parts.slice(2));
    const isSkewed = Math.abs(Date.now() + server.aheadMs - signedMs) > 900_000;
    if (isSkewed) return s3Error(403, "RequestTimeTooSkewed");
  };
  assertEquals(await writeTwice(server), 2);
});

Deno.test("S3Bucket names the server and the cause if it cannot connect", async () => {
  const server = new FakeS3();
  await server[Symbol.asyncDispose]();
  const { message } = await assertRejects(() => server.bucket().get("k"));
  assert(message.startsWith(server.endpoint), message);
  assertMatch(message, /refused/i);
});
