// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/** Helpers for the tests of job queues. All use the queue `q`. */
import { OWN_JOBS_LEVEL } from "../../../src/core/state_machine/jobs/take_jobs.ts";
import { JobKeys } from "../../../src/extras/jobs/layout/keys.ts";
import { readNextDue } from "../../../src/extras/jobs/worker/due.ts";
import { Queue, work } from "../../../src/entries/client.ts";
import { withClient } from "../../client/recipes/fixture.ts";

/**
 * Runs a test on a store whose workers claim with `Next`. Those of `withClient` compare revisions.
 */
export const withNext = (run) => withClient(run, OWN_JOBS_LEVEL);

/** Runs a test once for each way of claiming. */
export async function withEachClaimer(run) {
  await withClient(run);
  await withNext(run).catch((cause) => {
    throw new Error("The test fails only if workers claim with Next", { cause });
  });
}

/** Runs a number of jobs of the queue `q`. */
export async function take(client, count, options = {}, run = (_job) => {}) {
  const stop = new AbortController();
  const jobs = [];
  await work(client, "q", { ...options, signal: stop.signal }, async (job) => {
    await run(job);
    if (jobs.push(job) === count) stop.abort();
  });
  return jobs;
}

export const nextDueMs = async (client) => (await readNextDue(client, new JobKeys("q"))).dueMs;

export const texts = (jobs) => jobs.map(({ item }) => item.text());

export async function deadLetters(client) {
  const letters = [];
  for await (const letter of new Queue(client, "q").deadLetters.list()) letters.push(letter);
  return letters;
}

/** Starts a job in a worker that then crashes: its lease ends, and it sends nothing more. */
export async function crash({ client, connect }, meanwhile = async () => {}, options = {}) {
  const dying = connect();
  const started = Promise.withResolvers();
  work(dying, "q", options, (job) => new Promise(() => started.resolve(job)));
  const { key } = await started.promise;
  await meanwhile();
  const { lease } = await client.get(key);
  await dying.transport.close();
  await client.leases.revoke(lease);
}
