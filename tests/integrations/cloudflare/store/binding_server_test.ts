import { assertEquals } from "@std/assert";
import { GrpcCode } from "../../../../src/base/rpc_error.ts";
import { toBytes } from "../../../../src/client/data.ts";
import { BindingServer } from "../../../../src/integrations/cloudflare/store/binding_server.ts";
import { readResults } from "../../../../src/integrations/cloudflare/client/object_link.ts";
import { create, decode, encodeToBytes } from "../../../../src/proto/codec.ts";
import { KV } from "../../../../src/proto/kv.ts";
import { LOCK } from "../../../../src/proto/lock.ts";
import { Deployment } from "../../../backend/serverless/deployment.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const key = toBytes("k");
const callOf = (rpc, fields, sequence = 0, ageMs = 0) => [
  rpc.number,
  sequence,
  encodeToBytes(rpc.request, create(rpc.request, fields)),
  ageMs,
];

function withServer(run) {
  return new Deployment().run(async (deployment) => {
    const { log, services } = await deployment.start();
    await run(new BindingServer(log, services), log);
  });
}

/** A server without a store, whose only method is `serve`, as Put. */
function serverOn(clock, serve = null) {
  const served = [{ rpc: KV.Put, shape: "unary", serve }];
  return new BindingServer({ clock, machine: {} }, { served });
}

Deno.test("BindingServer.redeem() accepts a ticket once, for 10 s", () => {
  const clock = new ManualClock();
  const server = serverOn(clock);
  const [first, second] = [server.issueTicket(), server.issueTicket()];
  assertEquals(server.redeem("unknown"), false);
  clock.advance(10_000);
  assertEquals([server.redeem(first), server.redeem(first)], [true, false]);
  clock.advance(1);
  assertEquals(server.redeem(second), false);
});

Deno.test("BindingServer keeps the newest 10,000 tickets", () => {
  const server = serverOn(new ManualClock());
  const tickets = Array.from({ length: 10_001 }, () => server.issueTicket());
  assertEquals([0, 1, 10_000].map((at) => server.redeem(tickets[at])), [false, true, true]);
});

Deno.test("BindingServer.serve() passes on the identity of a write and the age of its retry", async () => {
  const seen = [];
  const server = serverOn(new ManualClock(), (_request, { requestIdentity }) => {
    seen.push(requestIdentity ?? null);
    return create(KV.Put.response, {});
  });
  await server.serve(7n, [callOf(KV.Put, {}), callOf(KV.Put, {}, 1), callOf(KV.Put, {}, 2, 50)]);
  assertEquals(seen, [
    null,
    { client: 7n, sequence: 1, ageMs: undefined },
    { client: 7n, sequence: 2, ageMs: 50 },
  ]);
});

Deno.test("BindingServer.serve() rejects unknown, waiting and malformed calls, and serves the rest", () =>
  withServer(async (server, log) => {
    const results = await server.serve(7n, [
      [9_999, 0, new Uint8Array()],
      callOf(LOCK.Lock, { name: key }),
      [KV.Put.number, 1, Uint8Array.of(0xff)],
      callOf(KV.Put, { key }, 2),
    ]);
    const { UNIMPLEMENTED, INVALID_ARGUMENT } = GrpcCode;
    const codes = results.map(({ code }) => code);
    assertEquals(codes, [UNIMPLEMENTED, UNIMPLEMENTED, INVALID_ARGUMENT, undefined]);
    assertEquals(log.machine.store.keyCount, 1);
  }));

Deno.test("BindingServer.serve() streams responses past 4 MiB, and refuses only reads past 16 MiB", () =>
  withServer(async (server) => {
    const value = new Uint8Array(100_000);
    const [put] = await server.serve(7n, [callOf(KV.Put, { key, value }, 1)]);
    assertEquals(put.message, undefined);
    const reads = Array(169).fill(callOf(KV.Range, { key, serializable: true }));
    const results = await server.serve(7n, [
      ...reads,
      callOf(KV.Put, { key: toBytes("other") }, 2),
    ]);
    assertEquals(results.map((it) => it.message?.endsWith("too many requests") ?? it.constructor), [
      ...Array(41).fill(Uint8Array),
      ...Array(127).fill(ReadableStream),
      true,
      Uint8Array,
    ]);
    const read = await readResults(Promise.resolve(results));
    assertEquals(decode(KV.Range.response, read[167]).kvs[0].value.length, value.length);
  }));
