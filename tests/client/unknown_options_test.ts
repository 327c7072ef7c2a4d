// deno-lint-ignore-file no-console -- a test captures what is logged
/** Calls that accept a larger object than they read. */
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import * as K from "../../src/client/mod.ts";
import { warnOfMistakes } from "../../src/platform/unknown_options.ts";
import { until, withClient } from "./recipes/fixture.ts";
import { take, texts } from "../extras/jobs/job_fixture.ts";

async function warningsOf(run) {
  const warnings = [];
  const { warn } = console;
  console.warn = (_format, text) => warnings.push(text);
  try {
    await run();
  } finally {
    console.warn = warn;
  }
  return warnings;
}

Deno.test("calls take a job, a session or a shared configuration as options, without a warning", () =>
  withClient(async ({ client, sessions }) => {
    await new K.Queue(client, "q").enqueue("job", { jobId: "7" });
    const [job] = await take(client, 1);
    const config = { name: "app", port: 80, deadlineMs: 5_000 };
    const queue = new K.Queue(client, "r");
    const warnings = await warningsOf(async () => {
      for (const options of [{ ...job, signal: undefined }, ...await sessions(1), config]) {
        await queue.enqueue("x", options);
        await new K.PriorityQueue(client, "r").enqueue("x", 1, options);
        await client.txn().do(
          queue.enqueueOp("x", options),
          K.op.put("k", "1", options),
          K.op.get("k", options),
          K.op.range("k", options),
          K.op.delete("other", options),
        ).commit(options);
        await queue.counts(options);
        await Array.fromAsync(queue.list("waiting", options));
        await queue.adopt(options);
        await queue.deadLetters.count(options);
        await queue.deadLetters.requeue(job.id, options);
        await queue.dequeue(options);
        await queue.tryDequeue(options);
        for await (const _item of queue.items(options)) break;
        await K.transact(client, (memory) => memory.put("k", "1", options), options);
        await (await K.Barrier.hold(client, "b", options)).release();
        await K.passBarrier(client, "b", options);
        await K.leasing(client, "cache/", options).close();
        await K.mirror(client, client, options).return();
        K.typed(client, undefined, options);
      }
    });
    assertEquals(warnings, []);
  }));

Deno.test("a job passed as the options of enqueue() does not pass on its jobId", () =>
  withClient(async ({ client }) => {
    const queue = new K.Queue(client, "q");
    await queue.enqueue("first", { jobId: "7" });
    const jobs = await take(client, 2, {}, (job) => job.jobId && queue.enqueue("next", job));
    assertEquals(texts(jobs), ["first", "next"]);
  }));

Deno.test("a likely mistake in the options is logged once, without its value", () =>
  withClient(async ({ client }) => {
    const warnings = await warningsOf(async () => {
      for (let i = 0; i < 2; i++) await new K.Queue(client, "q").enqueue("x", { delay: 777 });
      K.op.delete("k", { prefix: true });
    });
    assertEquals(warnings.length, 2);
    assertEquals(warnings[0], "Unknown option delay is ignored: did you mean delayMs?");
    assertStringIncludes(warnings[1], "pass { prefix }");
  }));

Deno.test("warnOfMistakes() tells misspellings from unrelated names", async () => {
  const names = ["name", "poolSize", "revision"];
  const mistakes = ["nmae", "pool_size", "revison", "revisions", "revisiom", "reivsion"];
  const others = ["game", "size", "version", "constructor", ""];
  const options = Object.fromEntries([...names, ...mistakes, ...others].map((name) => [name, 1]));
  const warnings = await warningsOf(() => warnOfMistakes(options, names));
  assertEquals(warnings.map((text) => text.split(" ")[2]), mistakes);
});

Deno.test("deadlineMs warns of a timestamp, but not of a long duration", () =>
  withClient(async ({ client }) => {
    const warningsFor = (deadlineMs) => warningsOf(() => client.get("a", { deadlineMs }));
    for (const long of [2 ** 32, Number.MAX_SAFE_INTEGER, Infinity]) {
      assertEquals(await warningsFor(long), []);
    }
    assertStringIncludes(`${await warningsFor(Date.UTC(2027))}`, "looks like a timestamp");
  }));

Deno.test("lock() warns at once inside a scheduled job of the same name", () =>
  withClient(async ({ client, pass }) => {
    const stop = new AbortController();
    const warnings = await warningsOf(async () => {
      let locking;
      const running = K.schedule(client, "l", { everySeconds: 1, signal: stop.signal }, () => {
        locking = K.lock(client, "l", () => {});
        stop.abort();
      });
      await until(() => pass(100).then(() => stop.signal.aborted));
      await Promise.all([running, locking]);
    });
    assertStringIncludes(`${warnings}`, "a scheduled job of the same name");
  }));

Deno.test("the error for another library's option names the right call", () =>
  withClient(async ({ client }) => {
    const adviceOf = async (call) => (await assertRejects(call, TypeError)).message.split("; ")[1];
    const useMissing = "use txn().when(compare.missing(key))";
    const useRange = "use range({ prefix }) or entries({ prefix })";
    for (
      const [call, advice] of [
        [() => client.put("a", "1", { nx: true }), useMissing],
        [() => client.put("a", "1", { ifAbsent: true, ttlSeconds: 5 }), useMissing],
        [() => client.put("a", "1", { EX: 5 }), "use ttlSeconds"],
        [() => client.put("a", "1", { keepTtl: true }), "use keepLease"],
        [() => client.delete("a/", { prefix: true }), "pass { prefix } instead of the key"],
        [() => client.get("a/", { prefix: true }), useRange],
        [() => client.range("a/", { prefix: true }), useRange],
        [() => client.range("a", { reverse: true }), "use range() with descending"],
        [() => client.entries("a", { reverse: true }).next(), "use range() with descending"],
        [() => client.get("a", { nx: true }), undefined],
        [() => client.put("a", "1", { constructor: 1 }), undefined],
        [() => K.work(client, "q", { timeout: 5 }, () => {}), undefined],
        [
          () => new K.Queue(client, "q").enqueue({ to: "ann" }),
          'for other values, import jsonCodec from "@kvorum/kvorum" and use ' +
          "new Queue(client, name, jsonCodec())",
        ],
      ]
    ) assertEquals(await adviceOf(call), advice, `${call}`);
  }));

Deno.test("the advice that only errors give adds no warning to an operation", async () => {
  const warnings = await warningsOf(() => {
    K.op.put("a", "1", { ifAbsent: true, keepTtl: true });
    K.op.range("a", { reverse: true });
  });
  assertEquals(warnings, []);
});
