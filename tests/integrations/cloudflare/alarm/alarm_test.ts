/** What a Durable Object runs from its alarm. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { connect, Queue } from "../../../../src/entries/client.ts";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { bundleProgram } from "../../../support/bundle_program.ts";
import { until } from "../../../support/until.ts";
import { Workerd } from "../workerd.ts";

async function start() {
  const script = await bundleProgram(new URL("./alarm_worker.js", import.meta.url));
  const workerd = await Workerd.start(script, {
    Store: "Store",
    Scheduled: "Scheduled",
    Working: "Working",
  });
  const run = (action: string, object: string, input: unknown = null) =>
    workerd.run(action, object, JSON.stringify(input));
  /** What the objects have reported after a word. */
  const reports = (word: string) =>
    [...workerd.log.matchAll(new RegExp(`report: ${word} ?(.*?);`, "g"))].map(([, text]) => text);
  return { workerd, run, reports };
}

Deno.test("KvorumObject shares its alarm with a subclass", { ignore }, async (t) => {
  const { workerd, run, reports } = await start();
  await using _ = workerd;
  const expiryOf = async (client, revision: number) => {
    for await (const { events } of client.watch("k", { startRevision: revision + 1 })) {
      return events[0].type;
    }
  };

  await t.step("a subclass's later alarm does not delay lease expiry", async () => {
    await using client = connect(workerd.urlOf("Store/later"));
    const { revision } = await client.put("k", "", { ttlSeconds: 2 });
    await run("method", "Store/later", ["setOwn", 7_200_000]);
    assertEquals(await expiryOf(client, revision), "delete");
    await until(async () => `${await run("method", "Store/later", ["alarms"])}` === "120,120");
    assertEquals(reports("onAlarm"), []);
    await run("method", "Store/later", ["deleteOwn"]);
    assertEquals((await run("method", "Store/later", ["alarms"]))[0], null);
  });

  await t.step(
    "a subclass's alarm rings once, and an unwatched lease keeps its purge",
    async () => {
      await run("call", "Store/own", ["put", "k", "", { ttlSeconds: 600 }]);
      assertEquals(await run("method", "Store/own", ["alarms"]), [null, 70]);
      await run("method", "Store/own", ["setOwn", 300]);
      await until(async () => `${await run("method", "Store/own", ["alarms"])}` === ",70");
      await until(() => reports("onAlarm").length > 0);
      assertEquals(reports("onAlarm"), ["null"]);
    },
  );

  await t.step("onAlarm() can set the next alarm", async () => {
    await run("method", "Store/repeating", ["setOwn", 0]);
    await until(async () => `${await run("method", "Store/repeating", ["alarms"])}` === "120,120");
  });

  await t.step("a watcher that arrives later moves the alarm to the lease's end", async () => {
    const body = JSON.stringify({ create_request: { key: "aw==" } });
    const response = await fetch(`${workerd.urlOf("Store/own")}/v3/watch`, {
      method: "POST",
      body,
    });
    await until(async () => `${await run("method", "Store/own", ["alarms"])}` === ",10");
    await response.body.cancel();
  });

  await t.step("a local client takes a contended lock, while other requests close it", async () => {
    const counts = [1, 2, 3].map(() => run("method", "Store/local", ["increment"]));
    assertEquals((await Promise.all(counts)).sort(), [1, 2, 3]);
  });

  await t.step("a wrong declaration is named", async () => {
    const [cron, signal, late, handler, ...options] = await run("method", "Store/misuse", [
      "misuse",
    ]);
    assertMatch(cron, /^TypeError.*cron/);
    assertMatch(signal, /^TypeError: Cannot use signal/);
    assertMatch(late, /^TypeError.*declare it in the constructor/);
    assertMatch(handler, /^TypeError.*a function/);
    assertEquals(options.map((it) => /Cannot use (\w+)/.exec(it)?.[1]), [
      "deadlineMs",
      "untilEmpty",
      "gracePeriodMs",
    ]);
  });

  await t.step("a schedule runs every due time without requests, through a kill", async () => {
    await run("call", "Scheduled/a", ["get", "k"]);
    await until(() => reports("tick").length >= 2);
    await workerd.restart();
    const { length } = reports("tick");
    await until(() => reports("tick").length >= length + 2);
    // The run that the kill interrupted may be repeated.
    const times = [...new Set(reports("tick").map(Number))];
    assertEquals(times, times.map((_, i) => times[0] + i));
    assert(reports("tick").length <= times.length + 1);
  });

  assertEquals(workerd.log.match(/kvorum: (?!The schedule late may stop).*|Uncaught.*/g), null);
});

Deno.test("KvorumObject.workOnAlarm() runs jobs without requests", { ignore }, async (t) => {
  const { workerd, run, reports } = await start();
  await using _ = workerd;
  const runsOf = (value: string) =>
    reports(`job ${value}`).map((text) => text.split(" ").map(Number));
  const untilAsleep = (object: string, alarms = ",") =>
    until(async () =>
      `${await run("method", object, ["alarms"])}` === alarms &&
      await run("timerCount", object) === 0
    );

  await t.step("a delayed job wakes the object once, and a later one keeps its alarm", async () => {
    await run("enqueue", "Working/delay", { values: ["later"], delayMs: 7_200_000 });
    const startMs = Date.now();
    await run("enqueue", "Working/delay", { values: ["delayed"], delayMs: 1_000 });
    await until(() => runsOf("delayed").length > 0);
    assert(Date.now() - startMs >= 1_000);
    await untilAsleep("Working/delay", ",120");
    await run("hibernate", "Working/delay");
    assertEquals([runsOf("delayed").length, runsOf("later"), reports("alarm").length], [1, [], 1]);
  });

  await t.step("a failing job is retried, and becomes a dead letter", async () => {
    {
      await using client = connect(workerd.urlOf("Working/fail"));
      await new Queue(client, "jobs").enqueue("failing");
    }
    await until(() => runsOf("failing").length === 2);
    await untilAsleep("Working/fail");
    await using client = connect(workerd.urlOf("Working/fail"));
    assertEquals((await new Queue(client, "jobs").counts()).dead, 1);
  });

  await t.step("jobs run after the subclass has closed its local client", async () => {
    await run("method", "Working/closed", ["increment"]);
    await run("enqueue", "Working/closed", { values: ["after close"] });
    await until(() => runsOf("after close").length === 1);
    await untilAsleep("Working/closed");
  });

  await t.step("a job runs when the claim of an outside worker ends", async () => {
    {
      await using client = connect(workerd.urlOf("Working/outside"));
      const { id: lease } = await client.leases.grant(7_200);
      const id = "17322720001230000000001.0123";
      await client.put(`__jobs/hands/${id}`, "", { lease });
      await client.put(`__jobs/.data/${id}/00000`, "abandoned");
      await client.put(`__jobs/.active/${id}`, JSON.stringify({ attempts: 1 }));
      await client.leases.revoke(lease);
    }
    await until(() => runsOf("abandoned").length === 1);
    await untilAsleep("Working/outside");
  });

  await t.step("a backlog runs once and in order, over several alarms", async () => {
    const before = reports("alarm").length;
    const values = Array.from({ length: 60 }, (_, i) => `backlog ${i}`);
    await run("enqueue", "Working/backlog", { values });
    await until(() => runsOf("backlog").length >= 60);
    await untilAsleep("Working/backlog");
    assertEquals(runsOf("backlog").map(([i, attempt]) => `backlog ${i * attempt}`), values);
    assert(reports("alarm").length - before >= 3);
  });

  await t.step("a job that a kill interrupts runs again, with a greater token", async () => {
    await run("enqueue", "Working/kill", { values: ["hanging"] });
    await until(() => runsOf("hanging").length === 1);
    await workerd.restart();
    await until(() => runsOf("hanging").length === 2);
    const [[, firstToken], [attempt, token]] = runsOf("hanging");
    assert(attempt === 2 && token > firstToken);
  });

  assertEquals(workerd.log.match(/kvorum: .*|Uncaught.*/g), null);
});

Deno.test(
  "the demo Worker sends a delayed job and runs its schedule through a kill",
  { ignore },
  async () => {
    const script = await bundleProgram(new URL("../../../../demo/worker/main.ts", import.meta.url));
    const variables = { REMINDER_SECONDS: "3", REPORT_SECONDS: "1" };
    await using workerd = await Workerd.start(script, { KVORUM: "CartStore" }, variables);
    const response = await fetch(`${workerd.url}/sign-in`, { method: "POST", body: "ann" });
    assertEquals([response.status, await response.text()], [200, ""]);
    await workerd.restart();
    const reportsAfterReminder = () =>
      workerd.log.split("reminder to ann")[1]?.match(/report for/g);
    await until(() => reportsAfterReminder()?.length >= 2);
    assertEquals(workerd.log.match(/kvorum: .*|Uncaught.*/g), null);
  },
);
