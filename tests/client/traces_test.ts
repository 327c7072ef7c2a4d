import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { connect, Queue, work } from "../../src/entries/client.ts";
import { LocalMember } from "../support/local_member.ts";
import { ServedMember } from "../support/served_member.ts";

const API = Symbol.for("opentelemetry.js.api.1");

Deno.test("KvorumClient creates a span for each call once OpenTelemetry is registered", async () => {
  const spans: Record<string, unknown>[] = [];
  const startSpan = (name: string, { attributes, kind }: Record<string, unknown>) => {
    const span: Record<string, unknown> = { name, kind, ...attributes as object };
    return {
      setAttributes: (more: object) => Object.assign(span, more),
      setStatus: ({ code }: { code: number }) => span.status = code,
      end: () => spans.push(span),
    };
  };
  const served = new ServedMember(new LocalMember());
  const client = connect(served.url);
  await client.put("a", "untraced");
  Reflect.set(globalThis, API, { trace: { getTracer: () => ({ startSpan }) } });
  try {
    await client.put("secret", "value");
    await assertRejects(() => client.leases.revoke(7n));
  } finally {
    Reflect.deleteProperty(globalThis, API);
    await client.close();
    await served[Symbol.asyncDispose]();
  }
  const port = Number(new URL(served.url).port);
  const common = (operation: string) => ({
    name: operation,
    kind: 2,
    "db.system.name": "kvorum",
    "db.operation.name": operation,
    "server.address": new URL(served.url).hostname,
    "server.port": port,
  });
  assertEquals(spans, [
    common("Put"),
    { ...common("LeaseRevoke"), "error.type": "NOT_FOUND", status: 2 },
  ]);
});

Deno.test("a tracer that throws fails no call and no job", async () => {
  const fail = () => {
    throw new Error("the tracer has no configuration");
  };
  const active = { getValue() {}, setValue: () => active };
  const context = { active: () => active, with: (_, run) => run() };
  await using served = new ServedMember(new LocalMember());
  await using client = connect(served.url);
  try {
    for (const startSpan of [fail, () => ({ setAttributes: fail, setStatus: fail, end: fail })]) {
      const trace = { getTracer: () => ({ startSpan }) };
      Reflect.set(globalThis, API, {
        trace,
        context,
        propagation: { inject: fail, extract: () => active },
      });
      await assertRejects(() => client.leases.revoke(7n), Error, "not found");
      await new Queue(client, "jobs").enqueue("job");
      const seen = [];
      const options = { untilEmpty: true, onError: (error) => void seen.push(error) };
      await work(client, "jobs", options, ({ item }) => void seen.push(item.text()));
      assertEquals(seen, ["job"]);
    }
  } finally {
    Reflect.deleteProperty(globalThis, API);
  }
});

Deno.test("KvorumClient appears in Deno's built-in traces", async () => {
  const module = new URL("../../src/testing/mod.ts", import.meta.url).href;
  const program = `import { TestCluster } from ${JSON.stringify(module)};
    const cluster = await TestCluster.start({ members: 1 });
    await cluster.client.put("a", "1");
    await cluster.close();`;
  const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-check", program],
    env: { OTEL_DENO: "true", OTEL_EXPORTER_OTLP_PROTOCOL: "console", NO_COLOR: "1" },
  }).output();
  const decoder = new TextDecoder();
  assertMatch(decoder.decode(stdout) + decoder.decode(stderr), /SPAN Put \[.*Client/);
});
