/** A Durable Object under the limits and failures of the hosted service. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { derivePbkdf2 } from "../../../src/api/auth/password_hash.ts";
import { connect } from "../../../src/client/mod.ts";
import { connectObject } from "../../../src/integrations/cloudflare/client.ts";
import { deriveInSlices } from "../../../src/integrations/cloudflare/store/derive_hash.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { sleep } from "../../support/sleep.ts";
import { until } from "../../support/until.ts";
import { Workerd } from "./workerd.ts";

Deno.test("deriveInSlices() gives the hashes of Web Crypto", async () => {
  const salt = crypto.getRandomValues(new Uint8Array(16));
  for (const [password, iterations] of [["a", 1], ["pässword", 2], ["x".repeat(200), 1_001]]) {
    const parameters = { salt, iterations };
    assertEquals(
      await deriveInSlices(password, parameters, PLATFORM_CLOCK),
      await derivePbkdf2(password, parameters),
    );
  }
});

Deno.test("connectObject() retries with the same stub outside the Workers runtime", async () => {
  const errors = [Object.assign(new Error("lost"), { retryable: true }), new Error("final")];
  await using client = connectObject({ id: {}, kvorumCall: () => Promise.reject(errors.shift()) });
  assertStringIncludes(await client.get("k").then(String, String), "final");
});

Deno.test("A Durable Object reports or survives the platform's failures", { ignore }, async (t) => {
  const script = await bundleProgram(new URL("./faults_worker.js", import.meta.url));
  const classes = { Store: "Store", Secure: "Secure", Tokens: "Tokens", Broken: "Broken" };
  await using workerd = await Workerd.start(script, classes, {}, ["Unbound"]);
  const run = (action: string, object: string, input: unknown = null) =>
    workerd.run(action, object, JSON.stringify(input));
  const logIn = async (object: string, name: string, password: string, headers = {}) => {
    const init = { method: "POST", headers, body: JSON.stringify({ name, password }) };
    return await (await fetch(`${workerd.urlOf(object)}/v3/auth/authenticate`, init)).text();
  };

  await t.step("at the daily row limit, reads go on and writes name the limit", async () => {
    await run("call", "Store/capped", ["put", "expiring", "", { ttlSeconds: 2 }]);
    await run("cap", "Store/capped", "written");
    await sleep(2_600);
    assertEquals(await run("call", "Store/capped", ["get", "k"]), "ok");
    for (const object of ["Store/capped", "Store/new"]) {
      assertMatch(await run("call", object, ["put", "k", ""]), /^FAILED_PRECONDITION.*free tier/);
    }
    assertMatch((await run("readAndWatch", "Store/new"))[1], /^FAILED_PRECONDITION.*free tier/);
    await run("cap", "Store/capped", null);
    assertEquals(await run("call", "Store/capped", ["put", "k", ""]), "ok");
  });

  await t.step("at a daily limit, every kind of use names it, also after waking", async () => {
    const object = "Store/uses";
    for (const cap of ["written", "read"]) {
      for (const wakes of [false, true]) {
        assertEquals(new Set(Object.values(await run("uses", object))), new Set(["ok"]));
        if (wakes) await workerd.restart();
        await run("cap", object, cap);
        const limit = new RegExp(`^FAILED_PRECONDITION.*rows ${cap} in Durable Objects free tier`);
        for (const [use, outcome] of Object.entries<string>(await run("uses", object))) {
          // An open store creates a watch without reading a row.
          if (use === "watch" && cap === "read" && !wakes) continue;
          const isServed = cap === "written" && ["get", "range", "watch"].includes(use);
          assertMatch(outcome, isServed ? /^ok$/ : limit, `${cap}, ${wakes}, ${use}: ${outcome}`);
        }
        await run("cap", object, null);
      }
    }
  });

  await t.step("calls and watches follow the flags of an error", async () => {
    const failed = "UNAVAILABLE: the Durable Object failed: why";
    const limit = "Exceeded the account's spending cap for Durable Objects.";
    const rows = [
      [{ retryable: true }, "ok"],
      [{ durableObjectReset: true, remote: true }, "ok"],
      [{ retryable: true, overloaded: true }, failed],
      [{ remote: true }, failed],
      [{}, failed],
      [{ message: limit }, `RESOURCE_EXHAUSTED: ${limit}`],
    ];
    for (const [flags, outcome] of rows) {
      const outcomes = await run("flagged", "Store/flags", { message: "why", ...flags });
      assertEquals(outcomes, [outcome, outcome], JSON.stringify(flags));
    }
  });

  await t.step("a constructor that throws fails calls and watches with its error", async () => {
    for (const outcome of await run("readAndWatch", "Broken/a")) {
      assertStringIncludes(outcome, "a bug in the constructor");
    }
  });

  await t.step("a client recovers from a reset, however it got its stub", async () => {
    const outcomes = await run("recover", "Store/a");
    assertEquals(Object.values(outcomes), Array(6).fill(true), JSON.stringify(outcomes));
  });

  await t.step("a store with tokensOnly never hashes a password", async () => {
    const before = await run("hashCount", "Tokens/a");
    const token = await run("token", "Tokens/a");
    await workerd.restart();
    await using ada = connect(workerd.urlOf("Tokens/a"), { token });
    await ada.put("ada/code", "1", { ttlSeconds: 600 });
    assertEquals((await ada.get("ada/code")).text(), "1");
    assertStringIncludes(await logIn("Tokens/a", "root", "guess"), "tokensOnly");
    assertEquals([before, await run("hashCount", "Tokens/a")], [0, 0]);
  });

  await t.step("failed logins stay counted through restarts", async () => {
    await run("call", "Secure/a", ["get", "k"]);
    // Each failure after the fifth doubles the delay, so it soon outlasts a restart.
    let failureCount = 0;
    await until(async () => {
      const response = await logIn("Secure/a", "root", `guess ${failureCount}`);
      if (/too many requests/.test(response)) return true;
      assertStringIncludes(response, "authentication failed");
      assert(++failureCount < 13);
      await until(async () => await run("hibernate", "Secure/a").then(() => true, () => false));
      return false;
    });
    assert(failureCount >= 5);
    const elsewhere = { "cf-connecting-ip": "192.0.2.1" };
    assertStringIncludes(
      await logIn("Secure/a", "root", "guess", elsewhere),
      "authentication failed",
    );
  });

  await t.step("the store serves requests while it hashes a password in JavaScript", async () => {
    await run("call", "Secure/b", ["get", "k"]);
    await run("limitHash", "Secure/b");
    const { reads, wasHashing, response } = await run("readDuringLogin", "Secure/b");
    assertEquals([reads, wasHashing], [["ok", "ok", "ok"], true]);
    assertStringIncludes(response, "authentication failed");
  });
});
