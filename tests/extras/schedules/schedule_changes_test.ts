/** What a schedule runs after downtime, and after its rule has changed. */
import { assertEquals, assertRejects } from "@std/assert";
import { KvorumError, schedule } from "../../../src/entries/client.ts";
import { ScheduleRule } from "../../../src/extras/schedules/schedule_rule.ts";
import { withClient } from "../../client/recipes/fixture.ts";
import { intercept, puts } from "../../client/recipes/intercept.ts";

const HOUR_MS = 3_600_000;

/** Starts a process. Stopping it returns the times of its runs, in hours since 1970. */
function start(client, options) {
  const stop = new AbortController();
  const hours = [];
  const done = schedule(client, "s", { ...options, signal: stop.signal }, ({ time }) => {
    hours.push(time.getTime() / HOUR_MS);
  });
  return async () => (stop.abort(), await done, hours);
}

/** Runs a process for a few seconds, after some hours of downtime. */
async function deploy({ client, pass, suspend }, downHours, options) {
  suspend(downHours * HOUR_MS);
  const stop = start(client, options);
  await pass(5_000);
  return await stop();
}

Deno.test("a changed rule applies from the change, also across a restart", () =>
  withClient(async (fixture) => {
    await deploy(fixture, 0, { cron: "@monthly" });
    assertEquals(await deploy(fixture, 480.5, { cron: "@hourly" }), []);
    assertEquals(await deploy(fixture, 2, { cron: "@hourly" }), [481, 482]);
  }));

Deno.test("a changed rule makes up the missed runs that both rules have", () =>
  withClient(async (fixture) => {
    await deploy(fixture, 0, { cron: "0 */2 * * *" });
    assertEquals(await deploy(fixture, 15.5, { everySeconds: 3 * 3_600 }), [6, 12]);
  }));

Deno.test("a changed time zone does not repeat the day's run", () =>
  withClient(async (fixture) => {
    await deploy(fixture, 0, { cron: "0 3 * * *" });
    assertEquals(await deploy(fixture, 12, { cron: "0 3 * * *" }), [3]);
    assertEquals(await deploy(fixture, 0, { cron: "0 3 * * *", timeZone: "America/Lima" }), []);
  }));

Deno.test("a schedule without a stored rule keeps its missed runs, and stores one before a run", () =>
  withClient(async (fixture) => {
    await fixture.client.put("s", new Date(0).toISOString());
    assertEquals(await deploy(fixture, 2.5, { cron: "@hourly" }), [1, 2]);
    await fixture.client.delete("__s/.rule");
    assertEquals(await deploy(fixture, 0, { cron: "@monthly" }), []);
    assertEquals(await deploy(fixture, 9, { cron: "@hourly" }), []);
  }));

Deno.test("two rules that overlap in a rolling deploy run each time once", () =>
  withClient(async ({ client, pass }) => {
    const stopOld = start(client, { everySeconds: 20 });
    await pass(25_000);
    const stopNew = start(client, { everySeconds: 30 });
    await pass(100_000);
    const seconds = [...await stopOld(), ...await stopNew()].map((h) => Math.round(3_600 * h));
    assertEquals(seconds.sort((a, b) => a - b), [20, 30, 40, 60, 80, 90, 100, 120]);
  }));

for (const [missed, expected] of Object.entries({ all: [1, 2, 3], latest: [3], none: [] })) {
  Deno.test(`schedule() with missed: ${missed} makes up [${expected}], and then runs on time`, () =>
    withClient(async (fixture) => {
      const options = { cron: "@hourly", missed };
      await deploy(fixture, 0, options);
      assertEquals(await deploy(fixture, 3.5, options), expected);
      assertEquals(await deploy(fixture, 0.5, options), [4]);
    }));
}

for (const [lateSeconds, expected] of [[45, [1]], [90, []]]) {
  Deno.test(`missed: none runs [${expected}] after a start that is ${lateSeconds} s late`, () =>
    withClient(async (fixture) => {
      const options = { cron: "@hourly", missed: "none" };
      await deploy(fixture, 0, options);
      assertEquals(await deploy(fixture, 1 + lateSeconds / 3_600, options), expected);
    }));
}

Deno.test("ScheduleRule.latest() agrees with a walk through the runs", () => {
  for (const options of [{ cron: "5,7 9-11 * * MON" }, { everySeconds: 7_001 }]) {
    const rule = new ScheduleRule(options);
    for (let throughMs = 0; throughMs < 400 * HOUR_MS; throughMs += 7.25 * HOUR_MS) {
      let latestMs = null;
      for (let ms = rule.next(0); ms <= throughMs; ms = rule.next(ms)) latestMs = ms;
      assertEquals(rule.latest(0, throughMs), latestMs);
    }
  }
});

const touchesRule = ({ success = [] }) =>
  success.some(({ requestRange }) => requestRange?.key[0] === "_".charCodeAt(0));
const DENIALS = { read: touchesRule, write: (request) => puts(request, "__") };
for (const [access, isDenied] of Object.entries(DENIALS)) {
  Deno.test(`schedule() names the keys to grant to a user that may not ${access} its rule`, () =>
    withClient(async (fixture) => {
      intercept(fixture.client, (_method, request, send) => {
        if (isDenied(request)) throw new KvorumError("PERMISSION_DENIED", "denied");
        return send();
      });
      const call = () => schedule(fixture.client, "s", { cron: "@hourly" }, () => {});
      const { code } = await assertRejects(call, KvorumError, "__NAME/.rule");
      assertEquals([code, await fixture.client.get("s")], ["PERMISSION_DENIED", null]);
    }));
}

Deno.test("schedule() accepts null for signal, and rejects an unknown missed", () =>
  withClient(async ({ client, pass }) => {
    const fail = () => Promise.reject(new RangeError("ran"));
    const options = { everySeconds: 1, signal: null };
    const done = assertRejects(() => schedule(client, "s", options, fail), RangeError, "ran");
    await pass(2_000);
    await done;
    await assertRejects(
      () => schedule(client, "s", { everySeconds: 1, missed: "last" }, fail),
      TypeError,
      "all, latest or none",
    );
  }));
