/**
 * When workers use `Next` and `Wait`, what that costs, and when they claim by comparison instead.
 */
import { assert, assertEquals } from "@std/assert";
import { MultiplexServer } from "../../support/multiplex_server.ts";
import { KvorumError, outcomeUnknown } from "../../../src/client/errors.ts";
import {
  connect,
  leasing,
  namespaced,
  PriorityQueue,
  Queue,
  work,
} from "../../../src/entries/client.ts";
import { JOBS } from "../../../src/proto/jobs.ts";
import { TurningClock } from "../../support/manual_clock.ts";
import { countBelow, turn, until, watched, withClient } from "../../client/recipes/fixture.ts";
import { intercept } from "../../client/recipes/intercept.ts";
import { crash, take, texts, withEachClaimer, withNext } from "./job_fixture.ts";
import { sized } from "../../support/size.ts";

const numbers = (count) => Array.from({ length: count }, (_, i) => i);
const HOUR_MS = 3_600_000;
const QUIET = { ttlSeconds: 600, reportStranded: false };

/** Counts a client's requests, and the jobs that it has got from `Next`. */
function meter(client, counts = { requests: 0, byNext: 0 }) {
  intercept(client, async (method, _request, send) => {
    counts.requests++;
    const response = await send();
    if (method === JOBS.NextOwn) counts.byNext += response.taken.length;
    return response;
  });
  const open = client.transport.open.bind(client.transport);
  client.transport.open = (...args) => (counts.requests++, open(...args));
  return counts;
}

/** Workers with a client each, which run until the result is disposed. */
function startWorkers(connect, count, run = (_job) => {}, options = {}) {
  const [stop, counts, started] = [new AbortController(), { requests: 0, byNext: 0 }, []];
  const working = numbers(count).map(() => {
    const client = connect();
    meter(client, counts);
    return work(client, "q", { ...QUIET, ...options, signal: stop.signal }, (job) => {
      started.push(job.item.text());
      return run(job);
    });
  });
  return { counts, started, [Symbol.asyncDispose]: () => (stop.abort(), Promise.all(working)) };
}

const KINDS = {
  "plain": () => ({}),
  "delayed": () => ({ delayMs: 1 }),
  "with a jobId": (i) => ({ jobId: `${i}` }),
};
for (const [kind, optionsOf] of Object.entries(KINDS)) {
  Deno.test(`20 workers start a backlog in order, with one request per job: ${kind}`, () =>
    withNext(async ({ client, connect, suspend }) => {
      const jobCount = sized(200, 1_000);
      const queue = new Queue(client, "q");
      await Promise.all(numbers(jobCount).map((i) => queue.enqueue(`${i}`, optionsOf(i))));
      suspend(1);
      const tokens = [];
      await using workers = startWorkers(connect, 20, ({ item, token }) => {
        tokens[Number(item.text())] = token;
        return turn();
      });
      await until(() => workers.started.length === jobCount);
      assertEquals(tokens, tokens.toSorted((a, b) => a - b));
      // Each worker also opens a session, asks for its first job, and waits after its last.
      assert(workers.counts.requests <= jobCount + 3 * 20, `${workers.counts.requests} requests`);
    }));

  Deno.test(`a job wakes one of 50 idle workers: ${kind}`, () =>
    withNext(async ({ client, connect, pass }) => {
      await using workers = startWorkers(connect, 50);
      await pass(5_000);
      workers.counts.requests = 0;
      for (const i of numbers(20)) {
        await new Queue(client, "q").enqueue(`${i}`, optionsOf(i));
        await pass(100);
        await until(() => workers.started.length > i);
      }
      await pass(60_000);
      // To take it, to finish it and to wait again; and one session for them all.
      assertEquals(workers.counts.requests, 3 * 20 + 2);
    }));
}

Deno.test("a worker never raises the level, and uses a higher one within a minute", () =>
  withClient(async ({ client, connect, member, pass }) => {
    const { level } = member.machine;
    await using workers = startWorkers(connect, 1);
    const runJobs = async (seconds) => {
      for (let i = 0; i < seconds; i++) {
        await new Queue(client, "q").enqueue("job");
        await pass(1_000);
      }
    };
    await runJobs(5);
    assertEquals([workers.started.length, member.machine.level], [5, level]);
    await member.reachLevel(7);
    await runJobs(60);
    workers.counts.byNext = workers.counts.requests = 0;
    await runJobs(10);
    assertEquals(workers.counts, { requests: 30, byNext: 10 });
  }));

for (const code of ["UNIMPLEMENTED", "PERMISSION_DENIED"]) {
  Deno.test(`a worker claims by comparison after one Next has failed with ${code}`, () =>
    withNext(async ({ client }) => {
      for (const text of "abc") await new Queue(client, "q").enqueue(text);
      let rejected = 0;
      intercept(client, (method, _request, send) => {
        if (method !== JOBS.NextOwn) return send();
        rejected++;
        throw new KvorumError(code, "rejected");
      });
      assertEquals([texts(await take(client, 3)), rejected], [[..."abc"], 1]);
    }));

  Deno.test(`a worker watches its queue after Wait has failed with ${code}`, () =>
    withNext(async ({ client, pass }) => {
      let rejected = 0;
      intercept(client, (method, _request, send) => {
        if (method !== JOBS.Wait) return send();
        rejected++;
        throw new KvorumError(code, "rejected");
      });
      await new Queue(client, "q").enqueue("delayed", { delayMs: 5_000 });
      const done = take(client, 1);
      await pass(4_900);
      assertEquals(rejected, 1);
      await pass(100);
      assertEquals(texts(await done), ["delayed"]);
    }));
}

Deno.test("a worker frees the jobs of a Next whose retry has reached an older server", () =>
  withNext(async ({ client, pass }) => {
    await new Queue(client, "q").enqueue("job");
    const restore = intercept(client, async (method, _request, send) => {
      if (method !== JOBS.NextOwn) return send();
      restore();
      await send();
      throw outcomeUnknown(new KvorumError("UNIMPLEMENTED", "unknown method"));
    });
    let attempt;
    const done = take(client, 1, QUIET, (job) => void (attempt = job.attempt));
    // Less than the time after which an idle worker would end its session anyway.
    await pass(1_500);
    assertEquals(attempt, 1);
    await done;
  }));

Deno.test("a crash counts as an attempt of a delayed job, a retry and a job with a jobId", () =>
  withNext(async (fixture) => {
    const { client, suspend } = fixture;
    const queue = new Queue(client, "q");
    await queue.enqueue("job", { jobId: "a", delayMs: 10 });
    suspend(10);
    const failing = { untilEmpty: true, onError() {} };
    await work(queue, failing, () => Promise.reject(new Error("fails")));
    suspend(1_000);
    await crash(fixture);
    assertEquals((await queue.get("a")).attempts, 2);
    await crash(fixture, undefined, { attempts: 3 });
    await work(queue, { ...failing, attempts: 3 }, () => {});
    const { state, attempts } = await queue.get("a");
    assertEquals([state, attempts], ["dead", 3]);
  }));

Deno.test("a worker returns to Next after a job that only a comparison can claim", () =>
  withNext(async ({ client }) => {
    const queue = new PriorityQueue(client, "q");
    const values = ["first", "large".padEnd(300_000), ...numbers(20).map(String)];
    for (const value of values) await queue.enqueue(value, 1);
    const counts = meter(client);
    assertEquals(texts(await take(client, values.length)), values);
    assertEquals(counts.byNext, values.length - 1);
  }));

Deno.test("the queues q and q/1 share a range, and their workers take only their own jobs", () =>
  withNext(async ({ client, connect, pass }) => {
    await new Queue(client, "q/1").enqueue("other");
    await using workers = startWorkers(connect, 1);
    await pass(5_000);
    await new Queue(client, "q").enqueue("own");
    await pass(5_000);
    const { requests } = workers.counts;
    await pass(60_000);
    assertEquals([workers.started, workers.counts.requests], [["own"], requests]);
    assertEquals(await countBelow(client, "q/1/"), 1);
  }));

Deno.test("a worker without a free slot does not take the wake-up of one that has room", () =>
  withNext(async ({ client, connect, pass }) => {
    const queue = new Queue(client, "q");
    const finish = Promise.withResolvers();
    await using idle = startWorkers(connect, 1);
    await pass(100);
    // Its first job enqueues two more, which it takes with the request that finishes that job.
    await using full = startWorkers(connect, 1, async ({ item }) => {
      if (item.text() !== "quick") return await finish.promise;
      await pass(100);
      await queue.enqueue("slow", { delayMs: 5 });
      await queue.enqueue("slow", { delayMs: 5 });
      client.clock.suspend(5);
    }, { concurrency: 2 });
    await pass(100);
    await queue.enqueue("quick");
    await until(() => full.started.length === 3);
    await turn();
    await queue.enqueue("last");
    // No time passes, so the server does not wake a second worker.
    await until(() => idle.started.length === 1);
    finish.resolve();
  }));

Deno.test("a job falls due by its worker's clock, also after the worker has reconnected", () =>
  withNext(async ({ client, connect, pass }) => {
    await new Queue(client, "q").enqueue("job", { delayMs: 40_000 });
    const worker = connect({ wallOffsetMs: 10_000 });
    // A transport sends the same request again after it has lost its connection.
    const reconnected = Promise.withResolvers();
    intercept(worker, async (method, _request, send) => {
      if (method === JOBS.Wait) await reconnected.promise;
      return await send();
    });
    let startedAtMs;
    const done = take(worker, 1, QUIET, () => void (startedAtMs = worker.clock.wallMs()));
    await pass(20_000);
    reconnected.resolve();
    await pass(10_200);
    assert(startedAtMs >= 40_000, `It started at ${startedAtMs}`);
    await done;
  }));

Deno.test("a worker whose clock is behind does not delay the due jobs of the others", () =>
  withNext(async ({ client, connect, pass, suspend }) => {
    suspend(HOUR_MS);
    await using punctual = startWorkers(connect, 1);
    await pass(100);
    await using _behind = startWorkers(() => connect({ wallOffsetMs: -HOUR_MS }), 1);
    await pass(100);
    await new Queue(client, "q").enqueue("job", { delayMs: 5_000 });
    await pass(5_200);
    assertEquals(punctual.started, ["job"]);
  }));

Deno.test("a job falls due within two minutes after an idle worker's clock has been corrected", () =>
  withNext(async ({ client, connect, pass, suspend }) => {
    suspend(HOUR_MS);
    const corrected = connect({ wallOffsetMs: -HOUR_MS });
    await using workers = startWorkers(() => corrected, 1);
    await pass(3_000);
    corrected.clock.wallMs = () => client.clock.wallMs();
    await new Queue(client, "q").enqueue("job", { delayMs: 5_000 });
    await pass(125_000);
    assertEquals(workers.started, ["job"]);
  }));

Deno.test("a worker whose clock stays behind is woken at most once a minute", () =>
  withNext(async ({ client, connect, pass, suspend }) => {
    suspend(HOUR_MS);
    await using workers = startWorkers(() => connect({ wallOffsetMs: -HOUR_MS }), 1);
    await new Queue(client, "q").enqueue("job", { delayMs: 5_000 });
    await pass(3_000);
    workers.counts.requests = 0;
    await pass(180_000);
    assertEquals(workers.started, []);
    // A grant, a Next, a Wait and a revocation each time.
    assert(workers.counts.requests <= 3 * 4, `${workers.counts.requests} requests`);
  }));

Deno.test("a worker does not back off from wake-ups for jobs that only a comparison can claim", () =>
  withNext(async ({ client, connect, pass }) => {
    await using workers = startWorkers(connect, 1);
    for (const count of numbers(12)) {
      await new Queue(client, "q").enqueue("large".padEnd(300_000));
      for (let i = 0; i < 50; i++) await turn();
      assertEquals(workers.started.length, count + 1);
      await pass(100);
    }
  }));

Deno.test("a worker backs off from wake-ups that yield no job", () =>
  withNext(async ({ client, pass }) => {
    let waits = 0;
    intercept(client, (method, _request, send) => method === JOBS.Wait ? void waits++ : send());
    const stop = new AbortController();
    const working = work(client, "q", { ...QUIET, signal: stop.signal }, () => {});
    await pass(10_000);
    stop.abort();
    await working;
    assert(waits >= 10 && waits <= 30, `${waits} calls of Wait`);
  }));

Deno.test("a worker uses Next through a namespace, but not through a cache", () =>
  withNext(async ({ client }) => {
    const counts = meter(client);
    await new Queue(client, "q").enqueue("outside");
    const inside = namespaced(client, "app/");
    await using cached = leasing(inside, "leasing/");
    for (const wrapper of [inside, cached]) {
      await new Queue(wrapper, "q").enqueue("inside");
      assertEquals([texts(await take(wrapper, 1)), counts.byNext], [["inside"], 1]);
    }
  }));

Deno.test("more calls of Wait than a connection carries do not block the client's other calls", () =>
  withNext(async ({ client }) => {
    const stop = new AbortController();
    const request = () => ({
      namespace: new Uint8Array(),
      queue: Uint8Array.of(113),
      skewMs: 0,
      nowMs: 0,
    });
    const options = { signal: stop.signal, deadlineMs: Infinity };
    const waits = numbers(4_200).map(() =>
      client.call(JOBS.Wait, request, () => {}, options).catch(({ code }) => code)
    );
    const put = watched(client.put("key", ""));
    await until(() => put.isSettled);
    stop.abort();
    assertEquals((await Promise.all(waits)).at(-1), "RESOURCE_EXHAUSTED");
  }));

Deno.test("a client without pings holds no timer for an idle worker", () =>
  withNext(async ({ client, member }) => {
    using server = new MultiplexServer({ backend: member });
    const clock = new TurningClock();
    await using quiet = connect(() => server.connect(), { clock, silenceTimeoutMs: Infinity });
    const done = take(quiet, 1, QUIET);
    for (let i = 0; i < 50; i++) {
      clock.advance(100);
      await turn();
    }
    assertEquals(clock.timers, 0);
    await new Queue(client, "q").enqueue("job");
    assertEquals(texts(await done), ["job"]);
  }));

for (const isIdle of [false, true]) {
  Deno.test(`keys of q/hands hide no abandoned job from ${isIdle ? "an idle" : "a new"} worker`, () =>
    withEachClaimer(async (fixture) => {
      const { client, pass } = fixture;
      await new PriorityQueue(client, "q/hands").enqueue("other", 5);
      await new Queue(client, "q").enqueue("job");
      let taking;
      await crash(fixture, async () => {
        if (!isIdle) return;
        taking = take(client, 1, QUIET);
        await pass(5_000);
      }, QUIET);
      const done = watched(taking ??= take(client, 1, QUIET));
      await pass(5_000);
      assert(done.isSettled, "The job has not run");
      assertEquals(texts(await taking), ["job"]);
    }));
}
