import { assert, assertEquals } from "@std/assert";

/** Runs with Deno's built-in OpenTelemetry, and prints what the handlers and the tracer saw. */
const PROGRAM = `
  import { PriorityQueue, Queue, work } from ${
    JSON.stringify(import.meta.resolve("../../../mod.ts"))
  };
  import { TestCluster } from ${JSON.stringify(import.meta.resolve("../../../src/testing/mod.ts"))};
  const { trace, context, propagation } = globalThis[Symbol.for("opentelemetry.js.api.1")];
  const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");
  const traceId = () => context.active().getValue(SPAN)?.spanContext().traceId;
  const inSpan = (run) => context.with(context.active().setValue(SPAN, trace.getTracer("t").startSpan("request")), run);
  const cluster = await TestCluster.start({ members: 1 });
  const { client } = cluster;
  const queue = new Queue(client, "q");
  await Promise.all([
    () => queue.enqueue(traceId()),
    () => queue.enqueue(traceId().padEnd(100_000)),
    () => queue.enqueue(traceId(), { jobId: "a" }),
    () => new PriorityQueue(client, "q").enqueue(traceId(), 1),
    () => client.txn().do(queue.enqueueOp(traceId())).commit(),
  ].map(inSpan));
  const continued = [];
  await work(queue, { untilEmpty: true, backoff: { minMs: 0 }, onError() {} }, async ({ item, attempt }) => {
    await client.get("k");
    continued.push(item.text().trim() === traceId());
    if (attempt === 1) await new Promise((_, reject) => setTimeout(reject, 2, new Error("retry")));
  });
  await new Promise((resolve) => setTimeout(resolve, 5));
  await work(queue, { untilEmpty: true }, ({ item }) => void continued.push(item.text().trim() === traceId()));
  const survived = [];
  const options = { untilEmpty: true, attempts: 1, onError() {} };
  const check = ({ item }) => void survived.push(item.text() === traceId());
  const first = async (state) => (await queue.list(state).next()).value;
  const headers = { baggage: "email=private" };
  const withBaggage = propagation.extract(context.active(), headers, { get: (from, name) => from[name], keys: Object.keys });
  const sent = {};
  for (const enqueueOptions of [{}, { jobId: "a" }]) {
    await context.with(withBaggage, () => inSpan(() => {
      propagation.inject(context.active(), sent, { set: (to, name, value) => to[name] = value });
      return queue.enqueue(traceId(), enqueueOptions);
    }));
    const { kvs } = await client.range({ all: true });
    survived.push(kvs.every((kv) => !kv.text().includes("private")));
    const job = await first("waiting");
    for (const delayMs of [60_000, 0]) await queue.reschedule(job, { delayMs });
    await work(queue, options, (job) => (check(job), Promise.reject(new Error("dead"))));
    await queue.deadLetters.requeue(job.id);
    await work(queue, options, check);
  }
  const stored = async () => (await client.range({ prefix: "__q/.trace/" })).count;
  const afterWork = await stored();
  for (let i = 0; i < 300; i++) {
    await inSpan(() => queue.enqueue("x"));
    await queue.dequeue();
  }
  console.log("RESULT", JSON.stringify({ continued, survived, sent, afterWork, afterDequeue: await stored() }));
  await cluster.close();`;

Deno.test("a job continues its producer's trace in every attempt, and leaves no context behind", async () => {
  const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-check", PROGRAM],
    env: { OTEL_DENO: "true", OTEL_EXPORTER_OTLP_PROTOCOL: "console", NO_COLOR: "1" },
  }).output();
  const output = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
  const [, result] = /RESULT (.*)/.exec(output) ?? [];
  assert(result, output.slice(-2_000));
  const { continued, survived, sent, afterWork, afterDequeue } = JSON.parse(result);
  assertEquals([continued, afterWork], [Array(10).fill(true), 0]);
  // Per kind of job: the baggage was not stored, and the trace outlived a reschedule and a requeue.
  assertEquals([sent.baggage, survived], ["email=private", Array(6).fill(true)]);
  // One write in 16 sweeps, so 300 in a row miss it once in 250 million runs.
  assert(afterDequeue < 300, `${afterDequeue} contexts are left`);
  for (const name of ["enqueue", "dequeue", "claim jobs", "process q", "Range"]) {
    assert(output.includes(`SPAN ${name} [`), name);
  }
});
