import { assertEquals, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { DenoKvDatabase } from "../../../src/backend/serverless/adapters/deno_kv_database.ts";
import {
  rejectCommit,
  rejectRead,
} from "../../../src/backend/serverless/adapters/deno_kv_errors.ts";
import {
  DatabaseRejectedError,
  DatabaseUnavailableError,
} from "../../../src/backend/serverless/errors.ts";
import { KvorumError, OutcomeUnknownError } from "../../../src/client/mod.ts";
import { openStore } from "../../../src/host/serverless/mod.ts";

Deno.test("openStore() names a closed Deno KV handle instead of retrying", async () => {
  const kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv, onEvent() {} });
  kv.close();
  const error = await assertRejects(() => store.client.get("k"), KvorumError, "closed its Deno KV");
  assertEquals(error.code, "FAILED_PRECONDITION");
});

Deno.test("A remote Deno KV's refusal rejects a read, and leaves a commit's outcome open", async () => {
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
    if (new URL(url).pathname !== "/") return new Response("over quota", { status: 403 });
    const id = crypto.randomUUID();
    const endpoints = [{ url: "/data", consistency: "strong" }];
    const expiresAt = new Date(Date.now() + 3_600_000);
    return Response.json({
      version: 2,
      databaseId: id,
      uuid: id,
      endpoints,
      token: "t",
      expiresAt,
    });
  });
  Deno.env.set("DENO_KV_ACCESS_TOKEN", Deno.env.get("DENO_KV_ACCESS_TOKEN") ?? "token");
  using kv = await Deno.openKv(`http://127.0.0.1:${server.addr.port}/`);
  await assertRejects(() => kv.get(["k"]).catch(rejectRead), DatabaseRejectedError, "status 403");
  await assertRejects(
    () => kv.set(["k"], 1).catch(rejectCommit),
    DatabaseUnavailableError,
    "status 403",
  );
});

Deno.test("rejectCommit() rejects a full or read-only file, and passes on any other error", () => {
  for (const message of ["database or disk is full", "attempt to write a readonly database"]) {
    assertThrows(() => rejectCommit(new Error(message)), DatabaseRejectedError, message);
  }
  const other = new Error("disk I/O error");
  assertEquals(assertThrows(() => rejectCommit(other)), other);
});

Deno.test("DenoKvDatabase takes a conflict of a commit without checks for a failure", async () => {
  const commit = { set: () => commit, commit: () => Promise.resolve({ ok: false }) };
  const database = new DenoKvDatabase({ atomic: () => commit });
  const bytes = Uint8Array.of(1);
  await assertRejects(() => database.putObject("1/a", bytes), Error, "conflict");
  await assertRejects(() => database.post({ id: "a", bytes, isBarrier: true }), Error, "conflict");
});

Deno.test("closing a Deno KV handle ends the store and its watches", async () => {
  const kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv, pollIntervalMs: 10, onEvent() {} });
  const watch = store.client.watch("k");
  await watch.opened();
  kv.close();
  await assertRejects(() => Array.fromAsync(watch), KvorumError, "closed its Deno KV");
  assertStringIncludes((await store.closed).message, "closed its Deno KV");
});

Deno.test("an exhausted write quota is a permanent failure until commits succeed again", async () => {
  using kv = await Deno.openKv(":memory:");
  await using store = await openStore({ kv, onEvent() {} });
  const { client } = store;
  await client.put("k", "1");
  const atomic = kv.atomic.bind(kv);
  const commit = () => Promise.reject(new TypeError("KV writes quota is exhausted."));
  kv.atomic = () => Object.assign(atomic(), { commit });
  await assertRejects(() => client.put("k", "2"), OutcomeUnknownError, "quota is exhausted");
  const error = await assertRejects(() => client.put("k", "3"), KvorumError, "quota is exhausted");
  assertEquals(
    [error.name, error.code, error.retryable],
    ["KvorumError", "FAILED_PRECONDITION", false],
  );
  kv.atomic = atomic;
  assertEquals((await client.put("k", "4", { previous: true })).previous.text(), "1");
});
