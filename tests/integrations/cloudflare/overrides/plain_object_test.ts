/** A differential test: the store must not change what a subclass sees of the platform. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { until } from "../../../support/until.ts";
import { startReporting } from "../reporting_worker.ts";

const ENDS = ["commit", "rollback", "block", "throw", "nested"];
/** The first order awaits an event, which must not arrive in the middle of another order. */
const ORDERS = Array.from(
  { length: 30 },
  (_, at) => ["order", ENDS[at % ENDS.length], at === 0],
);
const ALARM_RUNS = [
  ["again", "done"],
  ["throw", "again", "later"],
  ["reset", "done"],
  ["undo"],
  ["fraction", "fraction", "fraction", "later"],
  ["quit"],
];

async function start() {
  const classes = ["PlainHook", "KvorumHook", "PlainOverride", "KvorumOverride", "FailsOnce"];
  const worker = new URL("./plain_object_worker.js", import.meta.url);
  const { workerd, call, reports } = await startReporting(worker, classes);
  /** Concurrent requests may run in any order, so their results are sorted. */
  async function compare(object: string, ...calls: unknown[]) {
    const expected = await call(`Plain${object}`, ...calls);
    assertEquals((await call(`Kvorum${object}`, ...calls)).sort(), expected.sort(), object);
  }
  return { workerd, call, reports, compare };
}

Deno.test(
  "a subclass's transactions end the same on KvorumObject as on DurableObject",
  { ignore },
  async () => {
    const { workerd, reports, compare } = await start();
    await using _ = workerd;
    for (let round = 0; round < 2; round++) await compare("Hook/beside", ["orderBesideEvent"]);
    // A store with a password takes several turns to create.
    for (const name of ["orders", "password"]) {
      const object = `Hook/${name}`;
      for (const calls of [ORDERS, ORDERS, [["order", "reset"]], ORDERS]) {
        await compare(object, ...calls);
        await compare(object, ["contents"]);
      }
      await workerd.restart();
      await compare(object, ...ORDERS);
      await compare(object, ["contents"]);
      const committed = ORDERS.filter(([, end]) => end !== "rollback" && end !== "throw");
      await until(() => new Set(reports(`mail ${name}`)).size === 4 * committed.length);
    }
  },
);

Deno.test(
  "a subclass's alarms run the same on KvorumObject as on DurableObject",
  { ignore },
  async () => {
    const { workerd, call, reports, compare } = await start();
    await using _ = workerd;
    const objects = ["Hook/hook", "Override/override", "Override/super"];
    await Promise.all(objects.flatMap((prefix) =>
      ALARM_RUNS.map(async (ends) => {
        const object = `${prefix}-${ends[0]}`;
        await compare(object, ["arm", ends]);
        await until(() => reports(`rang ${object.split("/")[1]}`).length >= 2);
        // A call that overlaps a reset fails.
        for (const base of ends[0] === "quit" ? ["Plain", "Kvorum"] : []) {
          await until(async () => (await call(base + object, ["hasRestarted"]))[0] === true);
        }
        await compare(object, ["contents"]);
      })
    ));
    await compare("Override/inherited", ["inherit", ["throw", "done"]]);
    await until(() => reports("rang inherited").length >= 2);
    await compare("Override/inherited", ["contents"]);
  },
);

Deno.test(
  "an alarm ends although its override does not await super.alarm()",
  { ignore },
  async () => {
    const { workerd, reports, compare } = await start();
    await using _ = workerd;
    await compare("Override/unawaited", ["arm", ["done"]]);
    await until(() => reports("rang unawaited").length >= 2);
    await compare("Override/unawaited", ["contents"]);
  },
);

Deno.test("a job runs although an unawaited super.alarm() has failed", { ignore }, async () => {
  const { workerd, call, reports } = await start();
  await using _ = workerd;
  await call("FailsOnce/failing", ["enqueue", "first"]);
  await until(() => reports("mail failing").length === 1);
  assertStringIncludes(workerd.log, "storage is unavailable");
});

Deno.test("a subclass can call alarm() inside a critical section", { ignore }, async () => {
  const { workerd, reports, compare } = await start();
  await using _ = workerd;
  for (const style of ["Hook", "Override"]) {
    for (const kind of ["transaction", "block"]) {
      await compare(`${style}/${style}-${kind}`, ["ringInSection", kind]);
      await until(() => reports(`mail ${style}-${kind}`).length === 1);
    }
  }
});

Deno.test("an inherited alarm outlasts the first job", { ignore }, async () => {
  const { workerd, reports, compare } = await start();
  await using _ = workerd;
  await compare("Override/heir", ["inherit", ["done"], Date.UTC(2100, 0)]);
  await compare("Hook/heir", ["inherit", ["done"], Date.UTC(2100, 0)]);
  await workerd.restart();
  await compare("Override/heir", ["contents"]);
  await compare("Hook/heir", ["enqueue", "first"]);
  await until(() => reports("mail heir").length === 1);
  await compare("Hook/heir", ["contents"]);
});

Deno.test("an alarm that transactionSync has rolled back stays unset", { ignore }, async () => {
  const { workerd, compare } = await start();
  await using _ = workerd;
  await compare("Hook/undone", ["armInSyncTransaction", "throw"]);
  await compare("Hook/kept", ["armInSyncTransaction", "commit"]);
  await workerd.restart();
  await compare("Hook/undone", ["contents"]);
  await compare("Hook/kept", ["contents"]);
});
