// Golden messages: every release must write and read these bytes in the same way.
import { assertEquals, assertThrows } from "@std/assert";
import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import { PutRequest } from "../../../src/proto/kv.ts";
import {
  decodeRequests,
  decodeResponses,
  type RequestItem,
  type ServerItem,
  writeDelay,
} from "../../../src/proto/multiplex/frame.ts";
import {
  type ClientHello,
  decodeClientHello,
  decodeServerHello,
  type ServerHello,
  writeClientHello,
  writeServerHello,
} from "../../../src/proto/multiplex/hello.ts";
import { encodeItems, numberOf } from "./items.ts";

const FOLDER = new URL("../../vectors/websocket/", import.meta.url);
const text = (of: string) => new TextEncoder().encode(of);

const PUT = encodeToBytes(
  PutRequest,
  create(PutRequest, { key: text("key"), value: text("value") }),
);

const CLIENT_HELLO: ClientHello = { version: 1, client: 0x0123456789abcdefn, leaseSeconds: 0 };
const SERVER_HELLO: ServerHello = {
  version: 1,
  clusterId: 0xc1n,
  memberId: 0xa2n,
  isLeader: true,
  frameBytesMax: 4_194_304,
  callsMax: 4_096,
  callBytesMax: 16_777_216,
  streamsMax: 10_000,
  idleMs: 60_000,
  hasTextPing: false,
};

const REQUESTS: readonly RequestItem[] = [
  {
    type: "call",
    id: 1,
    method: 2,
    sequence: 300,
    deadlineMs: 0,
    requireLeader: false,
    body: PUT,
  },
  {
    type: "call",
    id: 2,
    method: 50,
    sequence: 0,
    deadlineMs: 1_500,
    requireLeader: true,
    body: text("name"),
  },
  { type: "open", id: 3, method: 10, requireLeader: true, creditBytes: 262_144, body: text("w") },
  { type: "message", id: 3, body: text("more") },
  { type: "credit", id: 3, bytes: 131_072 },
  { type: "cancel", id: 2 },
];

const RELAYED: readonly RequestItem[] = [
  {
    type: "call",
    id: 1,
    method: 2,
    sequence: 300,
    deadlineMs: 0,
    requireLeader: false,
    relayed: { client: 0x0123456789abcdefn, token: "token" },
    body: PUT,
  },
  {
    type: "open",
    id: 3,
    method: 10,
    requireLeader: true,
    creditBytes: 262_144,
    relayed: { client: 0n, token: "" },
    body: text("w"),
  },
  {
    type: "call",
    id: 4,
    method: 2,
    sequence: 301,
    deadlineMs: 0,
    requireLeader: false,
    relayed: { client: 1n, token: null },
    body: PUT,
  },
];

const RESPONSES: readonly ServerItem[] = [
  { type: "response", id: 1, body: text("done") },
  { type: "error", id: 2, code: 14, message: "etcdserver: no leader" },
  { type: "message", id: 3, body: text("event") },
  { type: "end", id: 3 },
];

/** The response "large" to call 4 in two parts, with a small response between them. */
const PARTS: readonly ServerItem[] = [
  { type: "part", id: 4, body: Uint8Array.of(1, 6, 4, 5, ...text("lar")) },
  { type: "response", id: 5, body: text("small") },
  { type: "part", id: 4, body: Uint8Array.of(0, ...text("ge")) },
];

function check(name: string, bytes: Uint8Array): Uint8Array {
  const hex = Deno.readTextFileSync(new URL(`${name}.hex`, FOLDER)).replaceAll(/\s/g, "");
  assertEquals(bytes.toHex(), hex, name);
  return Uint8Array.fromHex(hex);
}

function written(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  write(writer);
  return writer.copy();
}

Deno.test("Multiplex frames match the golden vectors", () => {
  const hello = check("client_hello", written((writer) => writeClientHello(CLIENT_HELLO, writer)));
  assertEquals(decodeClientHello(hello), CLIENT_HELLO);
  const response = check(
    "server_hello",
    written((writer) => writeServerHello(SERVER_HELLO, writer)),
  );
  assertEquals(decodeServerHello(response), SERVER_HELLO);
  assertEquals(decodeRequests(check("requests", encodeItems(REQUESTS))), [...REQUESTS]);
  assertEquals(decodeRequests(check("relayed", encodeItems(RELAYED))), [...RELAYED]);
  assertEquals(decodeResponses(check("answers", encodeItems(RESPONSES))), [...RESPONSES]);
  assertEquals(decodeResponses(check("parts", encodeItems(PARTS))), [...PARTS]);
});

Deno.test("A hello without one of its features names the oldest supported release", () => {
  const client = written((writer) => writeClientHello(CLIENT_HELLO, writer));
  const server = written((writer) => writeServerHello(SERVER_HELLO, writer));
  for (const [decode, hello] of [[decodeClientHello, client], [decodeServerHello, server]]) {
    for (const missing of [1, 2, 3]) {
      assertThrows(() => decode(hello.subarray(0, -missing)), Error, "Kvorum 0.16.0 or later");
    }
  }
});

Deno.test("Reports of a delay match the golden vector", () => {
  const delay = { currentMs: 500, recentMs: 4_000 };
  const report = check("delay", written((writer) => writeDelay(delay, writer)));
  assertEquals(decodeResponses(report), [{ type: "delay", id: 0, delay }]);
  assertEquals(decodeRequests(Uint8Array.of(12)), [{ type: "follow delay", id: 0 }]);
  const hello = { ...SERVER_HELLO, delay };
  const bytes = written((writer) => writeServerHello(hello, writer));
  assertEquals(bytes.subarray(-5), Uint8Array.of(1, ...report.subarray(1)));
  assertEquals(decodeServerHello(bytes), hello);
});

Deno.test("Method numbers match the golden list", () => {
  const lines = Deno.readTextFileSync(new URL("methods.txt", FOLDER)).trim().split("\n");
  for (const line of lines) {
    const [number, name] = line.split(" ");
    assertEquals(numberOf(name), Number(number), name);
  }
});
