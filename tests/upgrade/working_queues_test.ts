/** A rolling upgrade from the previous release, under producers and workers of both. */
import { assert, assertEquals } from "@std/assert";
import { pathToFileURL } from "node:url";
import { COUNTERS_LEVEL, LEVEL_BEFORE } from "../../src/base/level.ts";
import * as current from "../../src/entries/client.ts";
import { isNext } from "../../src/proto/jobs.ts";
import { intercept } from "../client/recipes/intercept.ts";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { sleep } from "../support/sleep.ts";
import { until } from "../support/until.ts";
import { cachedRelease, hasHistory, PREVIOUS, RELEASES } from "./releases.ts";

/** Jobs that each stage of the upgrade must run. */
const STAGE_JOBS = 100;
/** No session ends during the test, so no job has a reason to run twice. */
const OPTIONS = { ttlSeconds: 600, backoff: { minMs: 20 }, gracePeriodMs: 60_000, onError() {} };

Deno.test(`a cluster upgrades from ${PREVIOUS} under a working queue, and runs each job once`, {
  ignore: !hasHistory,
}, async () => {
  const release = await cachedRelease(RELEASES[PREVIOUS]);
  const previous = await import(pathToFileURL(`${release.root}/src/client/mod.ts`).href);
  const pinned = [...release.program, `--feature-level=${COUNTERS_LEVEL}`];
  await using cluster = new LocalCluster(3, ["--storage", "file"], pinned);
  await cluster.start();
  await using clients = new AsyncDisposableStack();
  const urls = cluster.members.map(({ clientUrl }) => clientUrl);
  const connect = (library) => clients.use(library.connect(urls, { deadlineMs: 120_000 }));
  const admin = connect(current);

  const [stopProducers, stopWorkers] = [new AbortController(), new AbortController()];
  const done = [];
  let [enqueued, takenByNext] = [0, 0];
  const produce = async (library) => {
    const queue = new library.Queue(connect(library), "q");
    for (; !stopProducers.signal.aborted; await sleep(10)) {
      const serial = enqueued++;
      await queue.enqueue(`${serial}`, [{}, { jobId: `${serial}` }, { delayMs: 50 }][serial % 3]);
    }
  };
  const work = (library, concurrency) => {
    const client = connect(library);
    intercept(client, async (method, _request, send) => {
      const response = await send();
      if (isNext(method)) takenByNext += response.taken.length;
      return response;
    });
    const options = { ...OPTIONS, concurrency, signal: stopWorkers.signal };
    return library.work(client, "q", options, async ({ item, attempt }) => {
      await sleep(20);
      if (Number(item.text()) % 10 === 0 && attempt === 1) throw new Error("injected");
      done.push(Number(item.text()));
    });
  };
  const producers = [previous, current].map(produce);
  const workers = [work(previous, 1), work(previous, 4), work(current, 1), work(current, 4)];
  const during = (condition) => Promise.race([until(condition), ...workers]);
  const runStage = () => {
    const goal = done.length + STAGE_JOBS;
    return Promise.race([during(() => done.length >= goal), ...producers]);
  };
  const restart = async (member) => {
    const seen = member.lines.length;
    assertEquals((await member.end("SIGTERM")).code, 0);
    member.start(KVORUM);
    await member.line("serving client traffic", seen);
    await runStage();
  };

  try {
    await runStage();
    const [last, ...others] = cluster.members;
    for (const member of others) await restart(member);
    assertEquals([(await current.status(admin)).level, takenByNext], [COUNTERS_LEVEL, 0]);
    await restart(last);
    await during(async () => (await current.status(admin)).level === LEVEL_BEFORE);
    // The running workers would try the new level within a minute.
    workers.push(work(current, 1), work(current, 4));
    await runStage();
    await restart(await cluster.leader());
    assert(takenByNext > 0, "No worker has used the new level");
    stopProducers.abort();
    await Promise.all(producers);
    await during(() => done.length >= enqueued);
  } finally {
    stopProducers.abort();
    stopWorkers.abort();
    await Promise.allSettled([...producers, ...workers]);
  }
  assertEquals(done.sort((a, b) => a - b), Array.from({ length: enqueued }, (_, i) => i));
  assertEquals((await admin.range({ prefix: "__q/" })).kvs.map(({ name }) => name), []);
});
