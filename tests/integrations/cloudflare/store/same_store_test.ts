/**
 * A store keeps its guarantees and options inside a transaction, and in its object's constructor.
 */
import { assertEquals, assertMatch } from "@std/assert";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { until } from "../../../support/until.ts";
import { startReporting } from "../reporting_worker.ts";

const CLASSES = ["Plain", "Level3", "Small", "TokensOnly", "WithRoot", "Working", "Reading"];
const OPERATIONS = "expiringPut priorityJob manyJobs transact rateLimit deleteAll purge".split(" ");

Deno.test("a transaction uses the same store", { ignore }, async (t) => {
  const { workerd, run, call, reports, failures } = await startReporting(
    new URL("./same_store_worker.js", import.meta.url),
    CLASSES,
  );
  await using _ = workerd;

  for (const className of ["Plain", "Level3"]) {
    await t.step(`an unawaited operation commits with its transaction: ${className}`, async () => {
      const changed = await call(`${className}/commit`, "abandon", "commit", [0]);
      assertEquals(changed, OPERATIONS.map((name) => `${name} done`));
    });

    await t.step(`no operation outlives a rollback: ${className}`, async () => {
      assertEquals(await call(`${className}/throw`, "abandon", "throw", [0, 40]), []);
      // Some of these fall between two requests of an operation.
      const turnCounts = Array.from({ length: 40 }, (_, at) => 2 * at);
      assertEquals(await call(`${className}/rollback`, "abandon", "rollback", turnCounts), []);
    });
  }

  await t.step("a slow transact fails at the end, and a lock is lost with a rollback", async () => {
    assertEquals(await call("Plain/slow", "outlast", "commit"), ["KvorumError", "done", null]);
    for (const ending of ["throw", "nested"]) {
      const outcomes = await call("Plain/slow", "outlast", ending);
      assertEquals(outcomes, ["KvorumError", "SessionLostError", null], ending);
    }
  });

  await t.step("a rollback aborts the signal of a lock whose session began outside", async () => {
    const lost = "SessionLostError";
    assertEquals(await call("Plain/inside", "acquireInside", "throw"), [lost, lost, null, true]);
    assertEquals(await call("Plain/inside", "acquireInside", "commit"), [null, null, null, true]);
  });

  await t.step("a write that begins after rollback() is kept", async () => {
    assertEquals(await call("Plain/after", "writeAfterRollback"), ["kept"]);
  });

  await t.step("the history of one key does not fill the quota", async () => {
    for (let at = 0; at < 60; at++) {
      assertEquals(await call("Small/history", "inside", "put", "key", 50_000), "done");
    }
  });

  await t.step("tokensOnly and rootPassword apply from the first call", async () => {
    assertMatch(await call("TokensOnly/a", "inside", "addUser"), /tokensOnly/);
    for (const object of ["TokensOnly/b", "WithRoot/b"]) {
      assertEquals(await call(object, "inside", "issueToken"), "done");
    }
    assertEquals(await call("WithRoot/b", "inside", "addUser"), "done");
  });

  await t.step("a store that outgrows memory in transactions converts to pages", async () => {
    const results = [];
    for (let at = 0; at < 19; at++) {
      results.push(await call("Level3/large", "inside", "put", `${at}`, 1e6));
    }
    assertEquals(results.filter((it) => it !== "done"), ["etcdserver: server stopped"]);
    assertEquals(results.at(-1), "done");
  });

  await t.step("a reset just after the commit leaves the alarm set", async () => {
    for (const name of ["open", "block"]) await run("put", `Working/${name}`, "before", "");
    await run("put", "Plain/lease", "before", "");
    const resets = [
      ["Working/open", "job"],
      ["Working/new", "job"],
      ["Working/block", "job", "block"],
      ["Working/schedule", "put"],
      ["Plain/lease", "lease"],
    ];
    for (const reset of resets) assertMatch(await run("reset", ...reset), /reset by the test/);
    assertEquals(await call("Plain/lease", "hasAlarm"), true);
    await until(() => new Set(reports("ran")).size === 4);
    await run("delete", "Working/schedule");
  });

  await t.step("a transaction that makes nothing due sets no alarm", async () => {
    await run("put", "Working/quiet", "before", "");
    assertEquals(await call("Working/quiet", "inside", "put", "key", 1), "done");
    assertEquals(await call("Working/quiet", "hasAlarm"), false);
  });

  await t.step("an alarm that a job sets and rolls back does not ring", async () => {
    await run("enqueue", "Working/ringing");
    await until(() => reports("ran ringing").length === 1);
    assertEquals(reports("onAlarm"), []);
  });

  await t.step("a constructor's reads create no store, so a backup restores", async () => {
    assertEquals(await call("Reading/fresh", "read"), [null, null, 0, null, 0, 9, 0]);
    assertEquals(await call("Reading/fresh", "tables"), []);
    assertEquals(await run("put", "Reading/source", "settings", "dark"), "done");
    await run("restoreFrom", "Reading/fresh", "source");
    await run("put", "Reading/deleted", "settings", "light");
    await run("delete", "Reading/deleted");
    assertEquals(await run("restoreCorrupt", "Reading/failed"), "StoreDataError");
    await workerd.restart();

    const response = await fetch(workerd.urlOf("Reading/deleted"));
    assertEquals([response.status, await response.text()], [410, "The store was deleted.\n"]);
    await run("delete", "Reading/deleted");
    for (const name of ["deleted", "failed"]) await run("restoreFrom", `Reading/${name}`, "source");
    await workerd.restart();
    for (const name of ["fresh", "deleted", "failed"]) {
      assertEquals(await call(`Reading/${name}`, "read"), ["dark", "dark", 0, null, 1, 9, 0]);
    }
  });

  const expected = /reset by the test|The option featureLevel is 3/;
  assertEquals(failures().filter((line) => !expected.test(line)), []);
});
