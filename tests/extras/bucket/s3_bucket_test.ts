/** S3's conventions, and the responses of Amazon's service that SeaweedFS does not give. */
import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { BusyKeyError } from "../../../src/extras/bucket/bucket.ts";
import { bucketDatabase } from "../../../src/extras/bucket/mod.ts";
import { S3Bucket } from "../../../src/extras/bucket/s3_bucket.ts";
import { s3SettingsOf } from "../../../src/extras/bucket/s3_settings.ts";
import { DatabaseRejectedError, StoreDataError } from "../../../src/host/serverless/mod.ts";

const credentials = { accessKeyId: "id", secretAccessKey: "secret" };
const BYTES = Uint8Array.of(1);
const OBJECT_HEADERS = { "content-type": "application/octet-stream" };

/** Replaces the AWS variables until the result is disposed. */
function withVariables(variables) {
  const isAws = ([name]) => name.startsWith("AWS_");
  const replace = (entries) => {
    for (const [name] of Object.entries(Deno.env.toObject()).filter(isAws)) Deno.env.delete(name);
    for (const [name, value] of entries) Deno.env.set(name, value);
  };
  const before = Object.entries(Deno.env.toObject()).filter(isAws);
  replace(Object.entries(variables));
  return { [Symbol.dispose]: () => replace(before) };
}

/** A bucket on a server that gives the responses of `respond`. */
function served(respond, options = {}) {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
    await request.arrayBuffer();
    return respond(request);
  });
  const endpoint = `http://127.0.0.1:${server.addr.port}`;
  const bucket = new S3Bucket(s3SettingsOf("s3://b", { endpoint, credentials, ...options }), "n/");
  return Object.assign(bucket, { [Symbol.asyncDispose]: () => server.shutdown() });
}

function failure(status, code, headers = {}) {
  const body =
    `<Error><Code>${code}</Code><Message>token</Message><Token-0>token</Token-0></Error>`;
  return new Response(body, { status, headers });
}

Deno.test("s3SettingsOf() addresses a bucket as AWS's tools do", () => {
  using _ = withVariables({});
  const urlOf = (url, options) => s3SettingsOf(url, { credentials, ...options }).url;
  const endpoint = "http://127.0.0.1:9000/base/";
  assertEquals(urlOf("s3://b"), "https://b.s3.us-east-1.amazonaws.com");
  assertEquals(
    urlOf("s3://a.b", { region: "eu-west-1" }),
    "https://s3.eu-west-1.amazonaws.com/a.b",
  );
  assertEquals(
    urlOf("s3://b", { region: "cn-north-1" }),
    "https://b.s3.cn-north-1.amazonaws.com.cn",
  );
  assertEquals(
    urlOf("s3://b", { region: "eusc-de-east-1" }),
    "https://b.s3.eusc-de-east-1.amazonaws.eu",
  );
  assertEquals(urlOf("s3://b?addressing_style=path"), "https://s3.us-east-1.amazonaws.com/b");
  assertEquals(urlOf("s3://b", { endpoint }), "http://127.0.0.1:9000/base/b");
  assertEquals(
    urlOf("s3://b/p?addressing_style=virtual", { endpoint: "https://s3.example" }),
    "https://b.s3.example",
  );
  const prefixes = ["s3://b", "s3://b/", "s3://b/x/y", "s3://b/x/y/"]
    .map((url) => s3SettingsOf(url, { credentials }).prefix);
  assertEquals(prefixes, ["", "", "x/y/", "x/y/"]);
});

Deno.test("s3SettingsOf() reads AWS's variables, the specific ones first", async () => {
  const general = {
    AWS_ACCESS_KEY_ID: "id",
    AWS_SECRET_ACCESS_KEY: "secret\n",
    AWS_SESSION_TOKEN: "token",
    AWS_DEFAULT_REGION: "eu-west-1",
    AWS_ENDPOINT_URL: "https://general.example",
  };
  const read = async (variables) => {
    using _ = withVariables(variables);
    const { url, region, credentials } = s3SettingsOf("s3://b", {});
    return [url, region, await credentials()];
  };
  const keys = { ...credentials, sessionToken: "token" };
  assertEquals(await read({ ...general, AWS_REGION: "" }), [
    "https://general.example/b",
    "eu-west-1",
    keys,
  ]);
  assertEquals(
    await read({ ...general, AWS_REGION: "auto", AWS_ENDPOINT_URL_S3: "https://s3.example" }),
    ["https://s3.example/b", "auto", keys],
  );
});

Deno.test("bucketDatabase() rejects a mistake, and does not repeat a secret", () => {
  using _ = withVariables({});
  const cases = [
    ["s3://id:hidden@b", { credentials }, "bucket URL"],
    ["s3://b/../other", { credentials }, "bucket URL"],
    ["s3://b?sse=hidden", { credentials }, "bucket URL"],
    ["s3://b?secret=hidden", { credentials }, "bucket URL"],
    ["s3://b/a b", { credentials }, "bucket URL"],
    ["s3://b", {}, "AWS_ACCESS_KEY_ID"],
    ["s3://b", { credentials: { ...credentials, sessionToken: "hidden\nx" } }, "line break"],
    ["s3://b", { credentials, endpoint: "https://id:hidden@s3.example" }, "endpoint"],
    ["s3://b", { credentials, endpoint: "s3.example" }, "endpoint"],
    ["s3://b", { credentials, region: "a/b" }, "region"],
    ["s3://b", { credentials, name: ".." }, "named"],
    ["s3://b", { credentials, prefix: "p" }, "prefix"],
    [undefined, {}, "R2 binding"],
  ];
  for (const [url, options, cause] of cases) {
    const { message } = assertThrows(() => bucketDatabase(url, options), TypeError, cause);
    assert(!message.includes("hidden"), message);
  }
});

Deno.test("S3Bucket names the cause of a permanent failure, and only of that", async () => {
  let response;
  const current = () => new Response("", { headers: { etag: "another" } });
  await using bucket = served(({ method }) => method === "GET" ? current() : response());
  const errorOf = (...args) => {
    response = () => failure(...args);
    return assertRejects(() => bucket.put("k", BYTES, "etag"));
  };
  const permanent = [
    [[301, "PermanentRedirect", { "x-amz-bucket-region": "eu-west-1" }], /AWS_REGION.* eu-west-1/],
    [[400, "AuthorizationHeaderMalformed"], /another region/],
    [[403, "RequestTimeTooSkewed"], /clock/],
    [[400, "ExpiredToken"], /expired/],
    [[501, "NotImplemented"], /conditional writes/],
    [[401, "Unauthorized"], /AWS_ACCESS_KEY_ID/],
    [[403, "ObjectLockedByBucketPolicy"], /lock rule/],
    [[409, "ObjectLockedByBucketPolicy"], /lock rule/],
    [[307, "TemporaryRedirect"], /another region/],
    [[400, "TokenRefreshRequired"], /expired/],
    [[403, "InvalidObjectState"], /archive/],
    [[403, "NotEntitled"], /subscription/],
    [[404, "NoSuchBucket"], /does not exist/],
    [[404, "<html>"], /check the endpoint/],
  ];
  for (const [args, cause] of permanent) {
    const error = await errorOf(...args);
    assert(error instanceof DatabaseRejectedError && !error.message.includes("<"), String(error));
    assertMatch(error.message, cause);
  }
  const outages = [
    [503, "SlowDown"],
    [500, "InternalError"],
    [400, "RequestTimeout"],
    [400, "KMS.ThrottlingException"],
  ];
  for (const args of outages) {
    assertEquals((await errorOf(...args)).constructor, Error);
  }
  for (const args of [[409, "ConditionalRequestConflict"], [429, "TooManyRequests"]]) {
    assert(await errorOf(...args) instanceof BusyKeyError);
  }
  for (const args of [[412, "PreconditionFailed"], [404, "NoSuchKey"]]) {
    response = () => failure(...args);
    assertEquals(await bucket.put("k", BYTES, "etag"), null);
  }
  assert(await errorOf(404, "NoSuchBucket") instanceof StoreDataError);
});

Deno.test("S3Bucket signs with the current keys, and keeps them until they near expiry", async () => {
  const tokens = [];
  const lifetimes = [undefined, 60_000, 3_600_000, 0];
  let calls = 0;
  const rotating = () => {
    const expiration = lifetimes[calls] && new Date(Date.now() + lifetimes[calls]);
    return Promise.resolve({ ...credentials, sessionToken: `token-${++calls}`, expiration });
  };
  await using bucket = served(({ headers }) => {
    tokens.push(headers.get("x-amz-security-token"));
    return new Response("", { headers: { etag: 'W/"a"' } });
  }, { credentials: rotating });
  for (let i = 0; i < 4; i++) assertEquals((await bucket.get("k")).etag, '"a"');
  assertEquals(tokens, ["token-1", "token-2", "token-3", "token-3"]);
});

Deno.test("S3Bucket fetches new keys after the server has rejected the current ones", async () => {
  let calls = 0;
  const expiration = new Date(Date.now() + 3_600_000);
  const rotating = () => ({ ...credentials, sessionToken: `token-${++calls}`, expiration });
  await using bucket = served(
    ({ headers }) =>
      headers.get("x-amz-security-token") === "token-1"
        ? failure(400, "ExpiredToken")
        : new Response("content", { headers: { etag: "a" } }),
    { credentials: rotating },
  );
  assertEquals((await bucket.get("k")).bytes.length, "content".length);
});

Deno.test("S3Bucket does not keep keys that were revoked before their expiration", async () => {
  let sessionToken = "revoked";
  const expiration = new Date(Date.now() + 3_600_000);
  await using bucket = served(
    ({ headers }) =>
      headers.get("x-amz-security-token") === "revoked"
        ? failure(403, "AccessDenied")
        : failure(404, "NoSuchKey"),
    { credentials: () => ({ ...credentials, sessionToken, expiration }) },
  );
  await assertRejects(() => bucket.get("k"), Error, "AccessDenied");
  sessionToken = "new";
  assertEquals(await bucket.get("k"), null);
});

Deno.test("S3Bucket reads past a framework's cache of fetch", async () => {
  let version = 0;
  await using bucket = served(() =>
    new Response(Uint8Array.of(++version), { headers: OBJECT_HEADERS })
  );
  const uncached = globalThis.fetch;
  let cached;
  globalThis.fetch = async (url, init) => {
    if (init.cache === "no-store") return uncached(url, init);
    return new Response(cached ??= await (await uncached(url, init)).bytes(), {
      headers: OBJECT_HEADERS,
    });
  };
  try {
    await bucket.get("k");
    assertEquals((await bucket.get("k")).bytes, Uint8Array.of(2));
  } finally {
    globalThis.fetch = uncached;
  }
});

Deno.test("S3Bucket does not take status 304 for a successful write", async () => {
  await using bucket = served(() => new Response(null, { status: 304, headers: { etag: '"a"' } }));
  assertEquals(await bucket.put("k", BYTES, null), null);
});

Deno.test("S3Bucket takes an upload that R2 saw interrupted for an outage", async () => {
  await using bucket = served(() => failure(400, "ClientDisconnect"));
  assertEquals((await assertRejects(() => bucket.put("k", BYTES, "etag"))).constructor, Error);
});

Deno.test("S3Bucket overwrites nothing if a proxy removes the ETags", async () => {
  let hasWritten = false;
  await using bucket = served(({ method, headers }) => {
    // Many servers cannot tell an empty header from a missing one.
    if (headers.get("if-match")) return failure(412, "PreconditionFailed");
    hasWritten ||= method === "PUT";
    return new Response("", { headers: OBJECT_HEADERS });
  });
  const { etag } = await bucket.get("k");
  await assertRejects(() => bucket.put("k", BYTES, etag), DatabaseRejectedError, "ETag");
  assertEquals(hasWritten, false);
});

Deno.test("S3Bucket leaves the outcome of a write open if its response has no ETag", async () => {
  await using bucket = served(() => new Response(""));
  const error = await assertRejects(() => bucket.put("k", BYTES), Error, "no ETag");
  assert(!(error instanceof DatabaseRejectedError));
});

Deno.test("S3Bucket does not follow a redirect with its signed headers", async () => {
  const paths = [];
  await using bucket = served(({ url }) => {
    const isFirst = paths.push(new URL(url).pathname) === 1;
    return isFirst ? failure(307, "TemporaryRedirect", { location: "/other" }) : new Response("");
  });
  await Promise.allSettled([bucket.get("k")]);
  assertEquals(paths, ["/b/n/k"]);
});

function listing(names, isTruncated, token) {
  const items = names.map((name) => `<Contents><Key>n/mail/${name}</Key></Contents>`).join("");
  const next = token ? `<NextContinuationToken>${token}</NextContinuationToken>` : "";
  return new Response(
    `<ListBucketResult><IsTruncated>${isTruncated}</IsTruncated>${next}${items}</ListBucketResult>`,
  );
}

Deno.test("S3Bucket lists past a page without objects", async () => {
  const pages = new Map([
    [null, listing([], true, "a+/=")],
    ["a+/=", listing(["x"], true, "b")],
    ["b", listing(["y"], false)],
  ]);
  await using bucket = served(({ url }) => {
    const token = new URL(url).searchParams.get("continuation-token");
    const page = pages.get(token) ?? failure(400, "RepeatedRequest");
    pages.delete(token);
    return page;
  });
  assertEquals((await bucket.list("mail/")).map(({ name }) => name), ["x", "y"]);
});

Deno.test("S3Bucket rejects a truncated listing that it cannot continue", async () => {
  const pages = [listing(["x"], true)];
  await using bucket = served(() => pages.pop() ?? failure(500, "RepeatedRequest"));
  await assertRejects(() => bucket.list("mail/"), DatabaseRejectedError, "does not list");
});

Deno.test("S3Bucket takes a listing that breaks off for an outage", async () => {
  const xml = await listing(["x", "y"], false).text();
  await using bucket = served(() => new Response(xml.slice(0, xml.lastIndexOf("<Contents>"))));
  assertEquals((await assertRejects(() => bucket.list("mail/"))).constructor, Error);
});

Deno.test("S3Bucket does not list a server's directories", async () => {
  await using bucket = served(() => listing(["", "old/", "x"], false));
  assertEquals((await bucket.list("mail/")).map(({ name }) => name), ["x"]);
});
