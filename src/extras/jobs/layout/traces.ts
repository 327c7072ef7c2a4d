/**
 * Carries the producer's OpenTelemetry context to a job's handler. A direct job has it in its
 * record. An item has no room for it, so it is stored beside the item, and the claim deletes it.
 * Producers sweep up after consumers that do not trace.
 *
 * Ref: https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/
 */
import type { KvorumClient, WaitOptions } from "../../../client/client.ts";
import type { KeyValue } from "../../../client/kv/key_value.ts";
import type { RangeResult } from "../../../client/kv/results.ts";
import { openTelemetry, tryTracing } from "../../../client/tracing/trace_context.ts";
import { op, type Operation } from "../../../client/kv/txn.ts";
import type { JobKeys, TraceHeaders } from "./keys.ts";
import { isEmpty, nested } from "../../../client/kv/nested_txn.ts";
import { digitsAfter, keyAfter } from "./queue_items.ts";

/** The W3C Trace Context headers. Baggage is left out, because it may hold personal data. */
const HEADERS = ["traceparent", "tracestate"];
/** `SpanKind.CONSUMER`, `SpanStatusCode.ERROR`, and the key of a context's span. */
const CONSUMER = 4;
const ERROR = 2;
const SPAN = /* @__PURE__ */ Symbol.for("OpenTelemetry Context Key SPAN");
/**
 * A sweep deletes at most this many contexts, which is more than are written between two sweeps.
 */
const SWEPT_MAX = 1_000;
/** A transaction sweeps only older contexts than this, so that it cannot overlap its own writes. */
const SWEPT_AGE_MS_MIN = 600_000;

/** The context of the caller's span. Undefined outside of a span. */
export function currentTrace(): TraceHeaders | undefined {
  const { context, propagation } = openTelemetry();
  if (context === undefined || propagation === undefined) return undefined;
  const headers: Record<string, string> = {};
  tryTracing(() =>
    propagation.inject(context.active(), headers, {
      set(_carrier: object, name: string, value: string) {
        if (HEADERS.includes(name)) headers[name] = value;
      },
    })
  );
  return headers.traceparent === undefined ? undefined : headers;
}

/** Whether this process can continue a producer's trace. */
export function isTracing(): boolean {
  return openTelemetry().propagation !== undefined;
}

/**
 * The context that was stored beside an item. A priority queue reuses keys, so revisions must
 * match.
 */
export function traceOf(item: KeyValue, stored: KeyValue | undefined): TraceHeaders | undefined {
  return stored?.modRevision === item.modRevision ? stored.json<TraceHeaders>() : undefined;
}

/** Runs one attempt in a span whose parent is the producer's. */
export function inJobSpan(
  queue: string,
  id: string,
  headers: TraceHeaders | undefined,
  run: () => Promise<void>,
): Promise<void> {
  const { trace, context, propagation } = openTelemetry();
  if (trace === undefined || context === undefined) return run();
  const getter = { get: (_: object, name: string) => headers?.[name], keys: () => HEADERS };
  const parent = tryTracing(() =>
    propagation?.extract(context.active(), {}, getter) ?? context.active()
  );
  const attributes = {
    "messaging.system": "kvorum",
    "messaging.operation.name": "process",
    "messaging.operation.type": "process",
    "messaging.destination.name": queue,
    "messaging.message.id": id,
  };
  const span = tryTracing(() =>
    trace.getTracer("@kvorum/kvorum")
      .startSpan(`process ${queue}`, { kind: CONSUMER, attributes }, parent)
  );
  if (parent === undefined || span === undefined) return run();
  return context.with(parent.setValue(SPAN, span), run).catch((error) => {
    tryTracing(() => {
      span.setAttributes({ "error.type": String(Object(error).name ?? typeof error) });
      span.setStatus({ code: ERROR, message: String(Object(error).message ?? "") });
    });
    throw error;
  }).finally(() => tryTracing(() => span.end()));
}

/**
 * Deletes the contexts of items that have left the queue.
 * @param below The queue's name, followed by the priority if it has one.
 */
export async function sweepTraces(
  client: KvorumClient,
  keys: JobKeys,
  below: string,
  options: WaitOptions,
): Promise<void> {
  const items = digitsAfter(`${below}/`);
  const from = keys.traceOf(items.from);
  const { results } = await client.txn().do(
    op.range(items, { limit: 1, keysOnly: true }),
    op.range({ from, to: keys.traceOf(items.to) }, { limit: SWEPT_MAX, keysOnly: true }),
  ).commit(options);
  const [head, stored] = results as readonly RangeResult[];
  const first = head.kvs[0]?.name ?? items.to;
  const last = stored.kvs.findLast(({ name }) => name < keys.traceOf(first));
  if (last === undefined) return;
  await client.txn()
    .when(isEmpty(items.from, first))
    .do(op.delete({ from, to: keyAfter(last) }))
    .commit(options);
}

/**
 * The sweep of a producer that cannot read first. It takes effect if no old timed item is waiting.
 */
export function sweepOldTracesOp(keys: JobKeys, nowMs: number): Operation<unknown> {
  // A timed item's key begins with the 13 digits of its time, and the first of them is not zero.
  const from = `${keys.items.prefix}1`;
  const to = keys.items.prefix + Math.floor(nowMs - SWEPT_AGE_MS_MIN);
  return nested(
    [isEmpty(from, to)],
    [op.delete({ from: keys.traceOf(from), to: keys.traceOf(to) })],
  );
}
