/** The claims of jobs on a serverless store, which no wall clock ends. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { PriorityQueue, Queue, setWarningHandler, work } from "../../../src/entries/client.ts";
import { forgetWarnings } from "../../../src/platform/warnings.ts";
import { Deployment, OrderedDeployment } from "./deployment.ts";

const ENQUEUES = {
  "an item": (client, value) => new Queue(client, "q").enqueue(value),
  "a priority": (client, value) => new PriorityQueue(client, "q").enqueue(value, 7),
  "a jobId": (client, value) => new Queue(client, "q").enqueue(value, { jobId: value }),
};

function test(name: string, scenario: (it: Deployment, warnings: string[]) => Promise<void>) {
  Deno.test(name, async () => {
    for (const Kind of [Deployment, OrderedDeployment]) {
      const warnings: string[] = [];
      setWarningHandler((warning) => warnings.push(warning));
      try {
        await new Kind().run((it) => scenario(it, warnings));
      } finally {
        setWarningHandler(null);
        forgetWarnings();
      }
    }
  });
}

/** Kills an instance while it runs a job, and waits until the claim's deadline is long past. */
async function crashWorker(it: Deployment, enqueue): Promise<void> {
  const { store: { client }, clock } = await it.open();
  await enqueue(client, "crashed");
  await new Promise((resolve) => work(client, "q", () => new Promise(() => resolve(null))));
  clock.kill();
  await it.sleep(60_000);
}

/**
 * Runs a worker in a new instance, which is killed after `lifeMs`. Returns the jobs that it ran.
 */
async function invoke(it: Deployment, lifeMs: number, workOptions, storeOptions = {}) {
  const { store: { client }, clock } = await it.open(storeOptions);
  const run: string[] = [];
  const working = work(client, "q", workOptions, ({ item }) => void run.push(item.text()));
  await Promise.race([working, it.sleep(lifeMs)]);
  clock.kill();
  return run;
}

for (const [kind, enqueue] of Object.entries(ENQUEUES)) {
  test(`a step of the clock starts no running job again, with ${kind}`, async (it) => {
    const instances = [await it.open(), await it.open()];
    await enqueue(instances[0].store.client, "job");
    const signals: AbortSignal[] = [];
    for (const { store } of instances) {
      work(store.client, "q", ({ signal }) => new Promise(() => signals.push(signal)));
      await it.sleep(1_000);
    }
    for (const { clock } of instances) clock.jump(0, 45_000);
    it.clock.jump(0, 45_000);
    await it.sleep(30_000);
    assertEquals(signals.map(({ aborted }) => aborted), [false]);
  });

  test(`untilEmpty waits one TTL for a crashed worker's job, with ${kind}`, async (it) => {
    await crashWorker(it, enqueue);
    assertEquals(await invoke(it, 12_000, { untilEmpty: true }), ["crashed"]);
  });
}

for (const untilEmpty of [true, false]) {
  const name =
    `a function that is killed after 5 s reports a blocked job, untilEmpty ${untilEmpty}`;
  test(name, async (it, warnings) => {
    await crashWorker(it, ENQUEUES["an item"]);
    const { store, clock } = await it.open();
    await new Queue(store.client, "q").enqueue("other");
    clock.kill();
    assertEquals(await invoke(it, 5_000, { untilEmpty }), ["other"]);
    assertEquals(warnings.length, 1);
    assertStringIncludes(warnings[0], "job of the queue q is blocked");
    assertStringIncludes(warnings[0], "lockClockErrorMs");

    assertEquals(await invoke(it, 5_000, { untilEmpty }, { lockClockErrorMs: 5_000 }), ["crashed"]);
  });
}

test("untilEmpty does not wait for a job whose worker is alive", async (it, warnings) => {
  const { store: { client } } = await it.open();
  await new Queue(client, "q").enqueue("slow");
  work(client, "q", () => new Promise(() => {}));
  await it.sleep(60_000);
  const { store } = await it.open();
  const startMs = it.world.nowMs;
  await work(store.client, "q", { untilEmpty: true }, () => {});
  assertEquals([it.world.nowMs - startMs < 500, warnings], [true, []]);
});
