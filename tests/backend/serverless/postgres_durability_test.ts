/** Commits that PostgreSQL shows although its synchronous standby does not have them. */
import { assertEquals, assertRejects } from "@std/assert";
import { KvorumError, OutcomeUnknownError } from "../../../src/entries/serverless.ts";
import { until } from "../../support/until.ts";
import { postgresIgnored as ignore, PostgresServer } from "./postgres_server.ts";
import { openOnPostgres as open } from "./postgres_store.ts";

const LONG = { deadlineMs: 60_000 };
const SHORT = { deadlineMs: 3_000 };

async function check(t: Deno.TestContext, kind: string): Promise<void> {
  // The server would suppress the warning of a cancelled wait, unless the adapter asks for it.
  await using primary = await PostgresServer.create("fsync=off", "client_min_messages=error");
  await using standby = await primary.createSynchronousStandby();
  const url = `postgres://kvorum@127.0.0.1:${primary.port},127.0.0.1:${standby.port}/postgres`;
  await using writer = await open(url);
  await using reader = await open(url);
  /** Starts a put whose commit waits for the standby. */
  const startPut = async () => {
    await standby.start("fsync=off");
    // An instance orders its appends only if it has seen another writer.
    const writers = kind === "ordered" ? [reader, writer] : [writer];
    for (const { client } of writers) await client.put("k", "replicated", LONG);
    await standby.crash();
    const failure = assertRejects(
      () => writer.client.put("k", "unreplicated", SHORT),
      OutcomeUnknownError,
    );
    return { failure, pid: await primary.waitingCommit() };
  };
  const isUp = () => primary.sql("SELECT 1").then(() => true, () => false);
  await standby.crash();

  await t.step("holds no lock that the application's notifications need", async () => {
    const { failure } = await startPut();
    await primary.sql("SET lock_timeout = '1s'; NOTIFY application");
    await failure;
  });

  for (const signal of ["cancel", "terminate"]) {
    await t.step(`does not acknowledge it after pg_${signal}_backend()`, async () => {
      const { failure, pid } = await startPut();
      await primary.sql(`SELECT pg_${signal}_backend(${pid})`);
      await failure;
    });
  }

  await t.step("neither acknowledges nor reads it after a backend's crash", async () => {
    const { failure, pid } = await startPut();
    Deno.kill(pid, "SIGKILL");
    await failure;
    await until(isUp);
    await assertRejects(() => reader.client.get("k", SHORT), KvorumError);
  });

  await t.step("neither acknowledges nor reads it after a restart, and fails over", async () => {
    const { failure } = await startPut();
    await primary.crash();
    await primary.start("fsync=off");
    await Promise.all([
      failure,
      assertRejects(() => reader.client.get("k", SHORT), KvorumError),
      assertRejects(() => open(url, {}, { openTimeoutMs: 0 }), KvorumError, "unavailable"),
    ]);
    await primary.crash();
    await standby.start("fsync=off");
    await standby.promote();
    await writer.client.put("k", "after the failover", LONG);
    assertEquals((await reader.client.get("k", LONG))?.text(), "after the failover");
  });
}

for (const kind of ["conditional", "ordered"]) {
  Deno.test(
    `postgresDatabase() with an unreplicated commit of ${kind} appends`,
    { ignore },
    (t) => check(t, kind),
  );
}
