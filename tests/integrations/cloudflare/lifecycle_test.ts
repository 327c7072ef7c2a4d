/** Background work that is slow or fails, and the beginning and end of a store. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  authStatus,
  connect,
  KvorumError,
  lock,
  logIn as tokenOf,
} from "../../../src/client/mod.ts";
import { runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { sleep } from "../../support/sleep.ts";
import { until } from "../../support/until.ts";
import { startReporting } from "./reporting_worker.ts";

const ROOT = { user: "root", password: "a long secret" };

const start = () =>
  startReporting(new URL("./lifecycle_worker.js", import.meta.url), [
    "Tenant",
    "Closed",
    "Secure",
    "Busy",
    "Worker",
    "Overriding",
  ]);

Deno.test("KvorumObject runs background work reliably", { ignore }, async (t) => {
  const { workerd, run, call, reports, failures } = await start();
  await using _ = workerd;

  for (const name of ["alone", "before", "after"]) {
    await t.step(`an override of alarm() runs once for each alarm: ${name}`, async () => {
      for (const count of [1, 2, 3]) {
        await call(`Overriding/${name}`, "arm");
        await until(async () =>
          reports(`${name} rang`).length >= count &&
          (await call(`Overriding/${name}`, "sql", 'SELECT json FROM "kvorum:notes"'))[0].json ===
            "null"
        );
        assertEquals(reports(`${name} rang`).length, count);
      }
    });
  }

  await t.step("an override of alarm() can set the next one before super.alarm()", async () => {
    await call("Overriding/repeating", "arm");
    await until(() => reports("repeating rang").length === 5);
  });

  await t.step("a job that hangs delays neither its queue nor a schedule", async () => {
    await run("enqueue", "Tenant/slow", "jobs", ["hang"]);
    await until(() => reports("slow job hang").length === 1);
    const digestCount = reports("slow digest").length;
    await run("enqueue", "Tenant/slow", "jobs", Array(60).fill("quick"));
    await until(() => reports("slow job quick").length === 60);
    await until(() => reports("slow digest").length > digestCount + 26);
    await run("delete", "Tenant/slow");
  });

  await t.step("a job that computes for longer than ttlSeconds runs once", async () => {
    await run("enqueue", "Busy/job", "jobs", ["report"]);
    await until(async () => Object.values(await run("counts", "Busy/job")).every((it) => it === 0));
    assertEquals(reports("job computed"), ["1"]);
  });

  await t.step("a scheduled run that computes for longer than ttlSeconds runs once", async () => {
    await run("put", "Busy/schedule");
    await until(() => reports("schedule time").length >= 2);
    const [first, second] = reports("schedule time").map(Number);
    assertEquals(second - first, 1_000);
    await run("delete", "Busy/schedule");
  });

  await t.step("a restored store runs its jobs without a request", async () => {
    await run("enqueue", "Overriding/source", "jobs", ["restored"]);
    await run("restoreFrom", "Worker/copy", "source");
    await until(() => reports("copy job").length === 1);
  });

  await t.step("an object wakes to check a queue that has no handler", async () => {
    await run("enqueue", "Worker/misspelt", "jbos", ["lost"]);
    assertEquals((await call("Worker/misspelt", "leftovers")).at(-1), "alarm");
  });

  assertEquals(failures(), []);

  await t.step("a retry delay outlasts hibernation", async () => {
    const startMs = Date.now();
    await call("Worker/failing", "failSoon");
    const storedDelay = () =>
      call("Worker/failing", "sql", `SELECT 1 FROM "kvorum:notes" WHERE name = 'retries'`);
    await until(async () => (await storedDelay()).length === 1);
    await run("hibernate", "Worker/failing");
    await run("enqueue", "Worker/failing", "jobs", ["later"]);
    await until(() => reports("failing job").length === 1);
    // On a slow machine, the delay of 10 s may be over.
    assert(reports("failing failed").length === 1 || Date.now() - startMs > 8_000);
  });
});

Deno.test("a KvorumObject's store has a beginning and an end", { ignore }, async (t) => {
  const { workerd, run, call, reports, failures } = await start();
  await using _ = workerd;
  const post = async (object: string, path: string, body: object, headers = {}) => {
    const init = { method: "POST", body: JSON.stringify(body), headers };
    const response = await fetch(workerd.urlOf(object) + path, init);
    await response.body.cancel();
    return response.status;
  };
  const logIn = (object: string, password: string) =>
    post(object, "/v3/auth/authenticate", { name: "root", password });

  const ways = {
    request: (object) => call(object, "erase"),
    job: (object) => run("enqueue", object, "jobs", ["erase"]),
    onAlarm: (object) => call(object, "eraseSoon"),
  };
  for (const [name, erase] of Object.entries(ways)) {
    await t.step(`deleteAll() stops all work and leaves nothing: from ${name}`, async () => {
      const object = `Tenant/${name}`;
      await run("enqueue", object, "jobs", ["wait"]);
      await until(() => reports(`${name} job`).length > 0 && reports(`${name} digest`).length > 0);
      await erase(object);
      await until(() =>
        reports(`${name} deleted`).length + reports(`${name} aborted`).length === 2
      );
      const { length } = reports(`${name} digest`);
      await sleep(1_000);
      await until(async () => (await call(object, "leftovers")).length === 0);
      assertEquals(reports(`${name} digest`).length, length);

      await run("enqueue", object, "jobs", ["quick"]);
      await until(() => reports(`${name} job quick`).length === 1);
      await run("delete", object);
    });
  }

  await t.step("no request brings back a store that was deleted for good", async () => {
    await using client = connect(workerd.urlOf("Tenant/gone"));
    await client.put("k", "v");
    await run("enqueue", "Tenant/gone", "jobs", ["destroy"]);
    await until(() => reports("gone deleted").length === 1);
    await assertRejects(() => client.put("k", "v", { deadlineMs: 500 }));
    await run("hibernate", "Tenant/gone");
    assertEquals(await run("put", "Tenant/gone"), "The store was deleted");
    assertEquals(await post("Tenant/gone", "/v3/kv/range", { key: "aw==" }), 410);
    await until(async () => `${await call("Tenant/gone", "leftovers")}` === "kvorum:notes");
  });

  await t.step("a restore or deleteAll() makes a deleted object usable again", async () => {
    await run("delete", "Worker/restored");
    await run("restoreFrom", "Worker/restored", "empty");
    assertEquals(await run("put", "Worker/restored"), "ok");
    await call("Tenant/gone", "erase");
    assertEquals(await run("put", "Tenant/gone"), "ok");
    await run("delete", "Tenant/gone");
  });

  await t.step("a refused request creates no store", async () => {
    const range = ["/v3/kv/range", { key: "aw==" }];
    assertEquals(await post("Closed/refused", ...range), 403);
    assertEquals(await post("Secure/refused", ...range), 400);
    assertEquals(await post("Secure/refused", ...range, { authorization: "old.1" }), 401);
    for (const object of ["Closed/refused", "Secure/refused"]) {
      assertEquals(await call(object, "leftovers"), []);
    }
  });

  await t.step("probes and anonymous clients create no store", async () => {
    const url = workerd.urlOf("Secure/probed");
    assertEquals(await post("Secure/probed", "/v3/auth/user/list", {}), 400);
    assertEquals(await post("Secure/probed", "/kv/app", {}, { authorization: "Bearer a" }), 401);
    assertEquals(await (await fetch(`${url}/readyz`)).text(), "ok\n");
    await using anonymous = connect(url);
    await using bearer = connect(url, { token: "old.1" });
    assertEquals((await authStatus(anonymous)).isEnabled, true);
    await assertRejects(() => anonymous.put("k", "v"), KvorumError, "user name is empty");
    await assertRejects(() => bearer.get("k"), KvorumError, "invalid auth token");
    assertEquals(await call("Secure/probed", "leftovers"), []);
  });

  await t.step("a wrong password leaves only its count", async () => {
    const url = workerd.urlOf("Secure/guessed");
    assertEquals(await logIn("Secure/guessed", "wrong"), 400);
    for (const login of [{ ...ROOT, password: "" }, { ...ROOT, user: "ada" }]) {
      await using client = connect(url, { ...login, deadlineMs: 60_000 });
      await assertRejects(() => client.get("k"), KvorumError, "authentication failed");
    }
    assertEquals(await call("Secure/guessed", "leftovers"), ["kvorum:notes"]);
  });

  await t.step("failed logins are throttled without a store, through hibernation", async () => {
    const isThrottled = async (password: string) => {
      const init = { method: "POST", body: JSON.stringify({ name: "root", password }) };
      const url = `${workerd.urlOf("Secure/throttled")}/v3/auth/authenticate`;
      return /too many requests/.test(await (await fetch(url, init)).text());
    };
    const guesses = Array.from({ length: 8 }, (_, at) => isThrottled(`${at}`));
    assert((await Promise.all(guesses)).includes(true));
    // Each failure after the fifth doubles the delay, so it soon outlasts a hibernation.
    await until(async () => {
      await run("hibernate", "Secure/throttled");
      return await isThrottled("wrong");
    });
    assertEquals(await call("Secure/throttled", "leftovers"), ["kvorum:notes"]);
  });

  await t.step("root's login creates the store, and starts its work", async () => {
    assertEquals(await logIn("Secure/known", ROOT.password), 200);
    await until(() => reports("known digest").length > 0);

    await using root = connect(workerd.urlOf("Secure/socket"), { ...ROOT, deadlineMs: 60_000 });
    let wasReplaced = false;
    root.status.addEventListener("replaced", () => wasReplaced = true);
    assertEquals(await lock(root, "first call", () => "held"), "held");
    assertEquals(wasReplaced, false);
    await until(() => reports("socket digest").length > 0);

    const url = workerd.urlOf("Secure/token");
    await using bearer = connect(url, { token: await tokenOf(url, ROOT, { deadlineMs: 60_000 }) });
    assertEquals(await bearer.get("k"), null);
  });

  assertEquals(failures(), []);
});
