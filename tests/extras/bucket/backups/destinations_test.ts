import { assert, assertEquals, assertRejects } from "@std/assert";
import fs from "node:fs";
import { concatBytes, equalBytes } from "../../../../src/base/bytes.ts";
import { encodeUtf8 } from "../../../../src/base/utf8.ts";
import { s3SettingsOf } from "../../../../src/extras/bucket/s3_settings.ts";
import { s3Destination } from "../../../../src/extras/bucket/backups/bucket_destination.ts";
import type { Destination } from "../../../../src/host/backups/destination.ts";
import { DirectoryDestination } from "../../../../src/server/serve/backups/directory_destination.ts";
import { PART_BYTES } from "../../../../src/extras/bucket/backups/transfers.ts";
import { FAKE_KEYS, FakeS3, s3Error } from "../fake_s3.ts";
import { fullSizeTest } from "../../../support/size.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";
import { add, snapshotPieces } from "../../../host/backups/snapshots.ts";

const URL = "s3://ci/prod";
const NEVER = new AbortController().signal;
const at = (timeMs: number) => ({ wallMs: () => timeMs });

function open(s3: FakeS3, signal = NEVER): Destination {
  const settings = s3SettingsOf(URL, { endpoint: s3.endpoint, credentials: FAKE_KEYS });
  return s3Destination(URL, settings, signal);
}

const namesIn = (s3: FakeS3) => [...s3.objects.keys()].map((key) => key.slice("prod/".length));

Deno.test("addBackup() uploads in parts, retries one, and reads any bytes back in ranges", async () => {
  await using s3 = new FakeS3();
  using bucket = open(s3);
  const padding = new Uint8Array(PART_BYTES);
  padding.set(encodeUtf8("<html>"), PART_BYTES - snapshotPieces()[0].length);
  const pieces = snapshotPieces(padding);
  const parts: string[] = [];
  s3.intercept = ({ query }) => {
    if (!query.has("partNumber")) return;
    if (parts.push(query.get("partNumber")) === 2) return s3Error(503, "SlowDown");
  };
  const { file } = await add(bucket, ReadableStream.from(pieces));
  assertEquals([parts, namesIn(s3), await bucket.list()], [["1", "2", "2"], [file.name], [file]]);
  assert(equalBytes(s3.objects.get(`prod/${file.name}`).bytes, concatBytes(pieces)));
});

fullSizeTest("a bucket's probe and listing outlast four seconds of 503", async () => {
  await using s3 = new FakeS3();
  using bucket = open(s3);
  const endMs = performance.now() + 4_000;
  s3.intercept = () => performance.now() < endMs ? s3Error(503, "SlowDown") : undefined;
  const [traits, listed] = await Promise.all([bucket.checkWritable(), bucket.list()]);
  assertEquals({ traits, listed }, { traits: { refusesDeletes: false }, listed: [] });
});

Deno.test("addBackup() keeps the old backup, and not the new, if the stored bytes differ", async () => {
  await using s3 = new FakeS3();
  using bucket = open(s3);
  const { file } = await add(bucket, undefined, at(1));
  s3.intercept = ({ query, body }) => void (query.has("partNumber") && body[200]++);
  await assertRejects(() => add(bucket, undefined, at(2)), Error, "SHA-256 mismatch");
  assertEquals([namesIn(s3), s3.uploads.size], [[file.name], 0]);
});

Deno.test("addBackup() keeps no snapshot that is cut short, or that a restore refuses", async () => {
  await using s3 = new FakeS3();
  using bucket = open(s3);
  const dir = tempDirectory();
  for (const destination of [bucket, new DirectoryDestination(dir)]) {
    const { file } = await add(destination, undefined, at(1));
    const cut = ReadableStream.from(snapshotPieces().slice(0, 1));
    await assertRejects(() => add(destination, cut), Error, "incomplete or corrupted");
    const inspect = () => Promise.reject(new Error("cannot load"));
    await assertRejects(() => add(destination, undefined, { inspect }), Error, "cannot load");
    assertEquals(destination === bucket ? namesIn(s3) : fs.readdirSync(dir), [file.name]);
  }
  assertEquals(s3.uploads.size, 0);
});

for (const step of ["upload", "verification"]) {
  Deno.test(`a writer that dies in its ${step} leaves no backup, and later ones clean up`, async () => {
    await using s3 = new FakeS3();
    using bucket = open(s3);
    let isDead = false;
    s3.intercept = ({ query, headers }) => {
      isDead ||= step === "upload" ? query.has("partNumber") : headers.has("range");
      if (isDead) return s3Error(403, "AccessDenied");
    };
    await assertRejects(() => add(bucket, undefined, at(1)), Error, "clean-up failed too");
    s3.intercept = () => {};
    assertEquals(await bucket.list(), []);
    const marker = namesIn(s3).find((name) => name.endsWith(".unverified"));
    // The writer may only be slow.
    assertEquals((await add(bucket, undefined, at(2))).deleted, []);
    const { file, deleted } = await add(bucket, undefined, at(3));
    assertEquals([deleted[1], namesIn(s3), s3.uploads.size], [marker, [file.name], 0]);
  });
}

Deno.test("a backup whose completion arrives after its clean-up does not count", async () => {
  await using s3 = new FakeS3();
  using bucket = open(s3);
  let key = "";
  s3.intercept = (request) => {
    if (request.method !== "POST" || !request.query.has("uploadId")) return;
    key = request.key;
    return s3Error(400, "Refused");
  };
  await assertRejects(() => add(bucket));
  s3.objects.set(key, { bytes: snapshotPieces()[0], etag: '"late"', writtenAt: new Date() });
  assertEquals(await bucket.list(), []);
});

Deno.test("addBackup() aborts its upload and releases its snapshot when it is cancelled", async () => {
  await using s3 = new FakeS3();
  const stop = new AbortController();
  using bucket = open(s3, stop.signal);
  s3.intercept = ({ query }) => void (query.has("partNumber") && stop.abort());
  let isReleased = false;
  async function* endless() {
    try {
      yield snapshotPieces()[0];
      for (;;) yield new Uint8Array(1_048_576);
    } finally {
      isReleased = true;
    }
  }
  await assertRejects(() => add(bucket, endless()));
  assertEquals([isReleased, namesIn(s3), s3.uploads.size], [true, [], 0]);
});

Deno.test("two backups of one millisecond get their own objects", async () => {
  await using s3 = new FakeS3();
  using bucket = open(s3);
  await Promise.all([add(bucket, undefined, at(1)), add(bucket, undefined, at(1))]);
  assertEquals((await bucket.list()).length, 2);
});

Deno.test("a completion whose response is lost keeps its object, which then counts", async () => {
  await using s3 = new FakeS3();
  using bucket = open(s3);
  s3.intercept = (request) => {
    if (request.method !== "POST" || !s3.uploads.has(request.query.get("uploadId"))) return;
    s3.respond(request);
    return new Response("Bad Gateway", { status: 502 });
  };
  const { file } = await add(bucket);
  assertEquals([namesIn(s3), await bucket.list()], [[file.name], [file]]);
});

Deno.test("a completion whose outcome stays unknown deletes no object", async () => {
  await using s3 = new FakeS3();
  using bucket = open(s3);
  let isCompleted = false;
  s3.intercept = (request) => {
    if (request.method === "POST" && request.query.has("uploadId")) {
      isCompleted = s3.respond(request).ok;
    }
    if (isCompleted && request.method !== "DELETE") return s3Error(400, "Refused");
  };
  await assertRejects(() => add(bucket));
  assertEquals(namesIn(s3).map((name) => name.split(".").at(-1)), ["unverified", "snapshot"]);
});

/** The requests of a backup from its upload on, by what they are the first to do. */
const STEPS: Record<string, (request) => boolean> = {
  "a marker's write": ({ method, key }) => method === "PUT" && key.endsWith(".unverified"),
  "a part": ({ query }) => query.has("partNumber"),
  "the completion": ({ method, query }) => method === "POST" && query.has("uploadId"),
  "the verification": ({ headers }) => headers.has("range"),
  "a marker's deletion": ({ method }) => method === "DELETE",
};

fullSizeTest("addBackup() keeps its upload through seven 503s in a row at any step", async () => {
  await Promise.all(
    Object.entries(STEPS).map(async ([step, isStep]) => {
      await using s3 = new FakeS3();
      using bucket = open(s3);
      let refusals = 0;
      s3.intercept = (request) => {
        if (isStep(request) && refusals < 7) return refusals++, s3Error(503, "SlowDown");
      };
      const { file } = await add(bucket);
      assertEquals([refusals, namesIn(s3)], [7, [file.name]], step);
    }),
  );
});

/** As R2's bucket lock does, refuses to delete or replace the objects that `isLocked`. */
function lock(s3: FakeS3, isLocked: (key: string) => boolean = () => true): void {
  s3.intercept = ({ method, key, query }) => {
    const changes = ["PUT", "DELETE"].includes(method) && !query.has("uploadId");
    if (changes && s3.objects.has(key) && isLocked(key)) {
      return s3Error(409, "ObjectLockedByBucketPolicy");
    }
  };
}

Deno.test("a bucket with a lock lists its verified backups, and is pruned once the lock ends", async () => {
  await using s3 = new FakeS3();
  lock(s3);
  const addAt = async (timeMs: number, options = {}) => {
    using bucket = open(s3);
    assertEquals(await bucket.checkWritable(), { refusesDeletes: true });
    return await add(bucket, undefined, { ...at(timeMs), ...options });
  };
  const [first, second] = [await addAt(1), await addAt(2)];
  const inspect = () => Promise.reject(new Error("cannot load"));
  await assertRejects(() => addAt(3, { inspect }), Error, "cannot load");
  using reader = open(s3);
  assertEquals([await reader.list(), second.deleted], [[first.file, second.file], []]);
  lock(s3, (key) => !key.includes(first.file.name));
  const fourth = await addAt(4);
  assertEquals(
    [await reader.list(), fourth.deleted],
    [[second.file, fourth.file], [first.file.name]],
  );
  lock(s3, (key) => key.includes("probe") || key.includes("T000000005Z"));
  const { file: { name } } = await addAt(5);
  assertEquals(namesIn(s3).sort(), [
    name,
    `${name}.unverified`,
    `${name}.verified`,
    "kvorum.probe",
  ]);
});

Deno.test("checkWritable() rejects keys that cannot write", async () => {
  await using s3 = new FakeS3();
  using bucket = open(s3);
  s3.intercept = ({ method }) => method === "GET" ? undefined : s3Error(403, "AccessDenied");
  await assertRejects(() => bucket.checkWritable(), Error, "s3:PutObject");
});
