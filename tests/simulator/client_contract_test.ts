import { assertEquals } from "@std/assert";
import { GrpcCode } from "../../src/base/rpc_error.ts";
import { ByteWriter } from "../../src/base/byte_writer.ts";
import { type ChannelHandler, channelPair } from "../../src/net/channel/channel.ts";
import { KvorumError, outcomeUnknown } from "../../src/client/errors.ts";
import type { ClientTransport } from "../../src/client/transport/transport.ts";
import { create } from "../../src/proto/codec.ts";
import { Event, KeyValue, KV, RangeRequest } from "../../src/proto/kv.ts";
import {
  writeCallHead,
  writeCredit,
  writeError,
  writeOpenHead,
  writeResponseHead,
} from "../../src/proto/multiplex/frame.ts";
import { writeClientHello, writeServerHello } from "../../src/proto/multiplex/hello.ts";
import { beginFrame, PING, sendFrame } from "../../src/proto/multiplex/parts.ts";
import { WATCH, WatchCreateRequest, WatchResponse } from "../../src/proto/watch.ts";
import { ClientContract } from "./checks/client_contract.ts";
import { WatchProgress } from "./checks/watch_progress.ts";
import { SimClock } from "../../src/testing/simulator/sim_clock.ts";
import { Verdict } from "./verdict.ts";
import { World } from "../../src/testing/simulator/world.ts";

function contract() {
  const world = new World(1);
  const verdict = new Verdict(world, false);
  const clock = new SimClock(world, 1);
  clock.release();
  return { world, verdict, contract: new ClientContract("c1", clock, verdict, () => false) };
}

/** A client connected to a server that accepts `callsMax` concurrent calls. */
function connected(callsMax: number) {
  const { world, verdict, contract: held } = contract();
  const [inner] = channelPair();
  let server: ChannelHandler | null = null;
  inner.start = (handler) => server = handler;
  const channel = held.dialling(inner);
  channel.start({ onOpen() {}, onMessage() {}, onClose() {} });
  const writer = new ByteWriter();
  const write = (write: (writer: ByteWriter) => void, send: (message: Uint8Array) => void) => {
    beginFrame(writer);
    write(writer);
    sendFrame(writer, false, send);
  };
  const send = (items: (writer: ByteWriter) => void) =>
    write(items, (message) => channel.send(message));
  send((writer) => writeClientHello({ version: 1, client: 1n }, writer));
  const limits = { frameBytesMax: 9, callsMax, callBytesMax: 9, streamsMax: 9, idleMs: 60_000 };
  const hello = { version: 1, clusterId: 1n, memberId: 1n, isLeader: true, ...limits };
  write((writer) => writeServerHello(hello, writer), (message) => server?.onMessage(message));
  const respond = (id: number) =>
    write((writer) => {
      writeResponseHead(id, writer);
      writer.endPart(writer.beginPart());
    }, (message) => server?.onMessage(message));
  const refuse = (id: number, message: string) =>
    write(
      (writer) => writeError(id, GrpcCode.UNAVAILABLE, message, writer),
      (message) => server?.onMessage(message),
    );
  return { world, verdict, send, respond, refuse, ping: () => channel.send(PING) };
}

/** The rule violated by the frame that `write` produces. */
function ruleBrokenBy(write: (writer: ByteWriter) => void, callsMax: number): string | undefined {
  const { verdict, send } = connected(callsMax);
  send(write);
  return verdict.violation?.rule;
}

function calls(...ids: number[]) {
  return (writer: ByteWriter) => {
    for (const id of ids) {
      writeCallHead(id, KV.Range.number, 0, 0, false, writer);
      writer.endPart(writer.beginPart());
    }
  };
}

Deno.test("ClientContract detects duplicate calls, calls over the limit and unearned credit", () => {
  assertEquals(ruleBrokenBy(calls(1, 2), 2), undefined);
  assertEquals(ruleBrokenBy(calls(1, 1), 2), "client");
  assertEquals(ruleBrokenBy(calls(1, 2), 1), "client");
  assertEquals(ruleBrokenBy((writer) => writeCredit(3, 1, writer), 2), "client");
});

Deno.test("ClientContract detects needless pings, allowing for requests made in the same turn", async () => {
  const ruleBrokenBy = async (quietMs: number, sendsCall: boolean) => {
    const { world, verdict, send, respond, ping } = connected(2);
    send(calls(1));
    respond(1);
    world.nowMs = quietMs;
    ping();
    if (sendsCall) send(calls(2));
    await world.runUntil(quietMs);
    return verdict.violation?.rule;
  };
  assertEquals(
    [await ruleBrokenBy(900, true), await ruleBrokenBy(2_000, false)],
    ["client", "client"],
  );
  assertEquals(
    [await ruleBrokenBy(2_000, true), await ruleBrokenBy(15_000, false)],
    [undefined, undefined],
  );
});

Deno.test("ClientContract detects calls that end before or after their deadline", async () => {
  const away = new KvorumError("UNAVAILABLE", "away", { retryable: true });
  const end = async (afterMs: number, error: KvorumError | null) => {
    const { world, verdict, contract: held } = contract();
    const call = () => error === null ? Promise.resolve({}) : Promise.reject(error);
    const transport = held.heldBy({ call } as unknown as ClientTransport);
    const request = create(RangeRequest, {});
    const response = transport.call(KV.Range, request, () => {}, { deadlineMs: 5_000 });
    world.nowMs = afterMs;
    await response.catch((caught) => assertEquals(caught, error));
    return verdict.violation?.rule;
  };
  assertEquals([await end(10, null), await end(4_900, away)], [undefined, undefined]);
  assertEquals([await end(5_500, null), await end(10, away)], ["client", "client"]);
  // A read never has an unknown outcome.
  assertEquals(await end(4_900, outcomeUnknown(away)), "client");
});

Deno.test("ClientContract detects a client that stays with an unavailable server", () => {
  const ruleBrokenBy = (message: string, ...timesMs: number[]) => {
    const { world, verdict, send, refuse } = connected(9);
    for (const [i, timeMs] of timesMs.entries()) {
      world.nowMs = timeMs;
      send((writer) => {
        writeOpenHead(i + 1, WATCH.Watch.number, false, 0, writer, undefined);
        writer.endPart(writer.beginPart());
      });
      refuse(i + 1, message);
    }
    return verdict.violation?.rule;
  };
  assertEquals(ruleBrokenBy("no leader", 0, 600), undefined);
  assertEquals(ruleBrokenBy("no leader", 0, 600, 700), "client");
  assertEquals(ruleBrokenBy("etcdserver: leader changed", 0, 600, 700), undefined);
});

Deno.test("WatchProgress detects a watch that resumes at the wrong revision", () => {
  const progress = new WatchProgress();
  const request = create(WatchCreateRequest, {});
  const receive = (revision: number, response: Partial<WatchResponse> = {}) => {
    const header = { clusterId: 1n, memberId: 1n, revision, raftTerm: 1, leaderId: 1n };
    progress.received(request, create(WatchResponse, { header, ...response }));
  };
  const openedAt = (startRevision: number) => progress.opened({ ...request, startRevision });
  const kv = create(KeyValue, { modRevision: 7 });
  assertEquals(openedAt(0), null);
  receive(4, { created: true });
  assertEquals([openedAt(0) === null, openedAt(5)], [false, null]);
  receive(9, { created: true });
  receive(9, { events: [create(Event, { kv })], fragment: true });
  assertEquals(openedAt(5), null, "it has not received all of 7");
  receive(9, { events: [create(Event, { kv })] });
  assertEquals([openedAt(5) === null, openedAt(8), openedAt(10) === null], [false, null, false]);
  receive(12);
  assertEquals(openedAt(13), null);
});
