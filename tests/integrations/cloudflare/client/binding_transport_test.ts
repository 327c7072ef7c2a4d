/**
 * Local workerd cannot delay or lose a chosen batch, so these tests give the transport a link that
 * can.
 */
import { assert, assertEquals, assertRejects, assertStrictEquals } from "@std/assert";
import { REQUEST_BYTES_MAX } from "../../../../src/base/limits.ts";
import { SeededPrng } from "../../../../src/base/prng.ts";
import { GrpcCode } from "../../../../src/base/rpc_error.ts";
import { KvorumError, OutcomeUnknownError } from "../../../../src/client/errors.ts";
import { BindingChannel } from "../../../../src/integrations/cloudflare/client/binding_channel.ts";
import { BindingTransport } from "../../../../src/integrations/cloudflare/client/binding_transport.ts";
import { create } from "../../../../src/proto/codec.ts";
import { KV } from "../../../../src/proto/kv.ts";
import * as ChannelCode from "../../../../src/proto/multiplex/channel_code.ts";
import { MultiplexServer } from "../../../support/multiplex_server.ts";
import { connect } from "../../../../src/client/mod.ts";
import { LocalMember } from "../../../support/local_member.ts";
import { TurningClock } from "../../../support/manual_clock.ts";
import { turn } from "../../../support/until.ts";

const OK = new Uint8Array();
const LOST = new KvorumError("UNAVAILABLE", "lost", { retryable: true });

/** A call resolves with "ok" or its error. `batches` has what the object has received. */
function setUp() {
  const clock = new TurningClock();
  const batches = [];
  const link = {
    call: (client, calls) =>
      new Promise((resolve, reject) => batches.push({ client, calls, resolve, reject })),
  };
  const transport = new BindingTransport(link, clock, new SeededPrng(1));
  const call = (rpc, fields, options) =>
    transport.call(rpc, create(rpc.request, fields), () => "ok", { deadlineMs: 10_000, ...options })
      .catch((error) => error);
  return {
    clock,
    batches,
    transport,
    put: (bytes = 0, options = {}) => call(KV.Put, { value: new Uint8Array(bytes) }, options),
    get: (options = {}) => call(KV.Range, {}, options),
    sequences: () => batches.map(({ calls }) => calls.map(([, sequence]) => sequence)),
    async pass(ms: number) {
      await turn();
      clock.advance(ms);
      await turn();
    },
  };
}

const isUnknown = (error) => error instanceof OutcomeUnknownError;

Deno.test("BindingTransport numbers only writes, and batches a turn's calls up to 1 MiB", async () => {
  const { put, get, sequences, batches, transport, clock } = setUp();
  const calls = [put(500_000), get(), put(500_000), put(100_000), put(1_200_000), put()];
  await turn();
  assertEquals(sequences(), [[1, 0, 2], [3], [4], [5]]);
  assertEquals(new Set(batches.map(({ client }) => client)).size, 1);
  for (const { calls, resolve } of batches) resolve(calls.map(() => OK));
  assertEquals(new Set(await Promise.all(calls)), new Set(["ok"]));
  assertEquals([transport.status.state, clock.timers], ["connected", 0]);
});

Deno.test("BindingTransport sends a request at the size limit, and no larger one", async () => {
  const { put, batches } = setUp();
  // The value's tag and length take 4 bytes.
  assertEquals((await put(REQUEST_BYTES_MAX - 3)).code, "INVALID_ARGUMENT");
  put(REQUEST_BYTES_MAX - 4);
  await turn();
  assertEquals(batches.map(({ calls }) => calls[0][2].length), [REQUEST_BYTES_MAX]);
});

Deno.test("BindingTransport retries only the failed call, with its identity and its age", async () => {
  const { put, batches, clock, pass } = setUp();
  const calls = [put(), put(), put()];
  await pass(3_000);
  const failure = (code) => ({ code, message: "why" });
  batches[0].resolve([OK, failure(GrpcCode.UNAVAILABLE), failure(GrpcCode.NOT_FOUND)]);
  await pass(1_000);
  const [first, { client, calls: [[, sequence, , ageMs], ...others], resolve }] = batches;
  assertEquals([client, sequence, others, first.calls[1][3]], [first.client, 2, [], 0]);
  assert(ageMs >= 3_000 && ageMs <= 4_000, `${ageMs}`);
  resolve([OK]);
  assertEquals((await Promise.all(calls)).map((it) => it.code ?? it), ["ok", "ok", "NOT_FOUND"]);
  assertEquals(clock.timers, 0);
});

Deno.test("BindingTransport holds writes back for the oldest, whose retry passes them", async () => {
  const { put, batches, sequences, pass } = setUp();
  for (let count = 0; count < 1_002; count++) put();
  await turn();
  const unavailable = { code: GrpcCode.UNAVAILABLE, message: "why" };
  batches[0].resolve([unavailable, ...Array(999).fill(OK)]);
  await pass(1_000);
  assertEquals([sequences()[0].length, ...sequences().slice(1)], [1_000, [1]]);
  batches[1].resolve([OK]);
  await turn();
  assertEquals(sequences().slice(2), [[1_001, 1_002]]);
});

Deno.test("BindingTransport reports an unknown outcome only for a write that may have run", async () => {
  const overloaded = new KvorumError("UNAVAILABLE", "overloaded");
  const limited = new KvorumError("RESOURCE_EXHAUSTED", "limit");
  const unopened = { code: GrpcCode.FAILED_PRECONDITION, message: "cannot open" };
  const cases = [
    [[overloaded], true],
    [[limited], false],
    [[unopened], false],
    [[LOST, limited], true],
    [[LOST, unopened], true],
  ];
  for (const [failures, mayHaveRun] of cases) {
    const { put, get, batches, pass } = setUp();
    const calls = [put(), get()];
    await turn();
    for (const failure of failures) {
      for (const it of batches.splice(0)) it[failure === unopened ? "resolve" : "reject"](failure);
      await pass(1_000);
    }
    const errors = await Promise.all(calls);
    assertEquals(errors.map(isUnknown), [mayHaveRun, false], errors[0].message);
    assertEquals(errors[1].message, failures.at(-1).message);
  }
});

Deno.test("BindingTransport ends a call at its deadline, and never sends it again", async () => {
  const { put, get, batches, pass, clock } = setUp();
  const calls = [put(0, { deadlineMs: 500 }), get({ deadlineMs: 500 })];
  await pass(499);
  assertEquals(clock.timers, 2);
  await pass(1);
  const [write, read] = await Promise.all(calls);
  assertEquals([isUnknown(write), isUnknown(read), read.code], [true, false, "DEADLINE_EXCEEDED"]);
  batches[0].reject(LOST);
  await pass(10_000);
  assertEquals(batches.length, 1);
});

Deno.test("BindingTransport sends neither an aborted call nor its retry", async () => {
  const { put, batches, sequences, pass, clock } = setUp();
  const [unsent, retrying] = [new AbortController(), new AbortController()];
  const signals = [AbortSignal.abort("before"), unsent.signal, retrying.signal];
  const calls = signals.map((signal) => put(0, { signal }));
  unsent.abort("unsent");
  await turn();
  batches[0].reject(LOST);
  await turn();
  retrying.abort("retrying");
  assertEquals([await Promise.all(calls), clock.timers], [["before", "unsent", "retrying"], 0]);
  await pass(10_000);
  assertEquals(sequences(), [[1]]);
});

Deno.test("BindingTransport.close() ends its calls, and a late response does not reopen it", async () => {
  const { put, batches, transport } = setUp();
  const sent = put();
  await turn();
  const unsent = put();
  await transport.close();
  batches[0].resolve([OK]);
  await turn();
  assertEquals([await sent, await unsent].map(isUnknown), [true, false]);
  assertEquals([(await put()).code, transport.status.state], ["CANCELLED", "closed"]);
  await assertRejects(() => transport.open(KV.Range, {}).next(), KvorumError, "closed");
  assertEquals(batches.length, 1);
});

Deno.test("BindingTransport passes on an unexpected error without a retry", async () => {
  const { get, batches } = setUp();
  const [call, error] = [get(), new TypeError("unexpected")];
  await turn();
  batches[0].reject(error);
  assertStrictEquals(await call, error);
});

Deno.test("BindingChannel lets the client dial again unless the refusal is final", async () => {
  const codes = [];
  for (const error of [LOST, new Error("other"), new KvorumError("UNAVAILABLE", "overloaded")]) {
    new BindingChannel(() => Promise.reject(error)).start({ onClose: (code) => codes.push(code) });
  }
  await turn();
  assertEquals(codes, [ChannelCode.Unavailable, ChannelCode.Unavailable, ChannelCode.Forbidden]);
});

Deno.test("BindingChannel sends copies, and closes its socket even if that opens late", async () => {
  const seen = [];
  const note = (it) => seen.push(it);
  const socket = { start() {}, send: note, close: note, sendTextPing: () => note("ping") };
  const [open, closed] = [1, 2].map(() => new BindingChannel(() => Promise.resolve(socket)));
  for (const channel of [open, closed]) channel.start({});
  closed.close(ChannelCode.Normal, "");
  await turn();
  const bytes = Uint8Array.of(1);
  open.send(bytes);
  bytes[0] = 2;
  open.sendTextPing();
  open.close(ChannelCode.TooSlow, "");
  assertEquals(seen, [ChannelCode.Normal, Uint8Array.of(1), "ping", ChannelCode.TooSlow]);
});

Deno.test("BindingTransport retries a failed batch as one call", async () => {
  const { batches, get, pass } = setUp();
  const reads = Array.from({ length: 1_500 }, () => get());
  await pass(0);
  batches[0].reject(LOST);
  await pass(1_000);
  assertEquals(batches.map(({ calls }) => calls.length), [1_500, 1_500]);
  batches[1].resolve(reads.map(() => OK));
  assertEquals(new Set(await Promise.all(reads)), new Set(["ok"]));
});

Deno.test("BindingTransport closes its socket as soon as no stream uses it", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  let openCount = 0;
  const dial = () => {
    const channel = server.connect();
    const close = channel.close.bind(channel);
    openCount++;
    channel.close = (...args) => (openCount--, close(...args));
    return Promise.resolve(channel);
  };
  const clock = new TurningClock();
  const transport = new BindingTransport(
    { dial, silenceTimeoutMs: 60_000 },
    clock,
    new SeededPrng(1),
  );
  await using client = connect([], { transport, clock });
  for (let round = 0; round < 2; round++) {
    const watches = [client.watch("a"), client.watch("b")];
    for (const watch of watches) await watch.opened();
    for (const watch of watches) {
      assertEquals(openCount, 1);
      await watch.close();
    }
    assertEquals([openCount, client.status.state], [0, "connected"]);
  }
});
