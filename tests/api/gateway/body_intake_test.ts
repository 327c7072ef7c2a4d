/** Clients that stall in the middle of a request body, on real sockets with a manual clock. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { createFetchHandler } from "../../support/fetch_handler.ts";
import { BODY_TIMEOUT_MS, BodyIntake } from "../../../src/api/gateway/body_intake.ts";
import { HttpPort } from "../../../src/server/serve/ports/http_port.ts";
import { ConnectionLimit } from "../../../src/net/sockets/connection_limit.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { freePorts } from "../../support/free_ports.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { LocalMember } from "../../support/local_member.ts";
import { until } from "../../support/until.ts";

/** A port that serves a member and times request bodies with a manual clock. */
class SlowPort implements AsyncDisposable {
  readonly clock = new ManualClock();
  readonly intake: BodyIntake;
  readonly member = new LocalMember();
  readonly #number: number;
  readonly #port: HttpPort;

  private constructor(number: number, port: HttpPort, bytesMax: number) {
    this.#number = number;
    this.#port = port;
    this.intake = new BodyIntake(this.clock, bytesMax);
    const { member, intake } = this;
    port.serve({ grpc: () => null, fetch: createFetchHandler({ backend: member, intake }) });
  }

  static async open(bytesMax = Infinity): Promise<SlowPort> {
    const [number] = freePorts(1);
    const port = await HttpPort.bind("listen-client-urls", [`http://127.0.0.1:${number}`], {
      clock: PLATFORM_CLOCK,
      http2: { drainMs: 300 },
      onFailure: () => {},
      protocols: ["http/1.1"],
      connections: new ConnectionLimit({ clock: PLATFORM_CLOCK, onFull: () => {} }),
      tls: null,
      onTlsEvent: { onRejected: () => {}, onReload: () => {} },
      onEvent: () => {},
    });
    return new SlowPort(number, port, bytesMax);
  }

  /** Connects, sends the start of a request and stalls. */
  async connect(path: string, header: string, body: string): Promise<Deno.TcpConn> {
    const client = await Deno.connect({ hostname: "127.0.0.1", port: this.#number });
    const head = `POST ${path} HTTP/1.1\r\nhost: kvorum\r\n${header}\r\n\r\n`;
    const bytes = new TextEncoder().encode(head + body);
    for (let at = 0; at < bytes.length;) at += await client.write(bytes.subarray(at));
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#port[Symbol.asyncDispose]();
    assertEquals(this.clock.timers, 0);
    assertEquals(this.intake.budget.takenBytes, 0);
  }
}

/**
 * Reads a response up to `end` and disconnects.
 * @returns the status line and the whole text
 */
async function readResponse(client: Deno.TcpConn, end: string): Promise<[string, string]> {
  using _ = client;
  const buffer = new Uint8Array(4_096);
  let text = "";
  while (!text.trimEnd().endsWith(end)) {
    const length = await client.read(buffer);
    assert(length !== null, `The connection ended after ${text}`);
    text += new TextDecoder().decode(buffer.subarray(0, length));
  }
  return [text.split("\r\n")[0], text];
}

const LATE = '{"error":"etcdserver: request timed out","message":"etcdserver: request timed out",' +
  '"code":14}';
const CHUNK = '8\r\n{"key":"\r\n';

/** Incomplete bodies, each read by a different code path. */
const UNFINISHED: readonly (readonly [path: string, header: string, body: string])[] = [
  ["/v3/kv/put", "content-length: 20", '{"key":"'],
  ["/v3/kv/put", "content-length: 200000", '{"key":"'],
  ["/v3/kv/put", "transfer-encoding: chunked", CHUNK],
  ["/v3/maintenance/snapshot", "content-length: 9", "{"],
  ["/v3/watch", "transfer-encoding: chunked", ""],
  ["/v3/watch", "transfer-encoding: chunked", CHUNK],
  ["/v3/lease/keepalive", "content-length: 10", "{"],
];

for (const [path, header, body] of UNFINISHED) {
  const name = `${path} with ${header}${body === "" ? " and nothing" : ""}`;
  Deno.test(`BodyIntake times out an incomplete body: ${name}`, async () => {
    await using port = await SlowPort.open();
    const { clock } = port;
    const client = await port.connect(path, header, body);
    await until(() => clock.timers === 1);
    clock.advance(BODY_TIMEOUT_MS - 1);
    assertEquals(clock.timers, 1);
    clock.advance(1);
    const [status] = await readResponse(client, LATE);
    assertEquals(status, "HTTP/1.1 503 Service Unavailable");
    assertEquals(port.member.machine.watches.streamCount, 0);
  });
}

Deno.test("BodyIntake allows an idle watch, but times out an incomplete message", async () => {
  await using port = await SlowPort.open();
  const { clock } = port;
  const create = '{"create_request":{"key":"YQ=="}}';
  const length = create.length.toString(16);
  const client = await port.connect(
    "/v3/watch",
    "transfer-encoding: chunked",
    `${length}\r\n${create}\r\n`,
  );
  await until(() => port.member.machine.watches.watcherCount === 1);
  assertEquals(clock.timers, 0);
  clock.advance(10 * BODY_TIMEOUT_MS);
  await client.write(new TextEncoder().encode(CHUNK));
  await until(() => clock.timers === 1);
  clock.advance(BODY_TIMEOUT_MS);
  const [status, text] = await readResponse(client, "\n0");
  assertEquals(status, "HTTP/1.1 200 OK");
  assertStringIncludes(text, '"message":"etcdserver: request timed out"');
  assertEquals(port.member.machine.watches.streamCount, 0);
});

Deno.test("BodyIntake rejects a body while the budget is exhausted, and recovers afterwards", async () => {
  await using port = await SlowPort.open(250_000);
  const { budget } = port.intake;
  const header = "content-length: 200000";
  const first = await port.connect("/v3/kv/put", header, " ".repeat(150_000));
  await until(() => budget.takenBytes === 150_000);
  const second = await port.connect("/v3/kv/put", header, " ".repeat(150_000));
  const [status, response] = await readResponse(second, "}");
  assertEquals(status, "HTTP/1.1 429 Too Many Requests");
  assertStringIncludes(
    response,
    `incomplete request bodies exceed the server's limit of ${budget.totalBytes} bytes; retry later","code":8`,
  );
  assertEquals(budget.takenBytes, 150_000);
  first.close();
  await until(() => budget.takenBytes === 0);
  const put = '{"key":"YQ=="}'.padEnd(200_000);
  const third = await port.connect("/v3/kv/put", header, put);
  assertEquals((await readResponse(third, "}"))[0], "HTTP/1.1 200 OK");
});
