/** Streams over real connections: timely delivery, and cleanup when the client disconnects. */
import { assert, assertEquals } from "@std/assert";
import { createFetchHandler } from "../../support/fetch_handler.ts";
import { LocalMember } from "../../support/local_member.ts";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { createServices } from "../../../src/api/services/services.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";

const CREATE_A = '{"create_request":{"key":"YQ=="}}';
const HEADER = '"header":{"cluster_id":"291","member_id":"2748"';

class LineReader {
  readonly #reader: ReadableStreamDefaultReader<string>;
  #text = "";

  constructor(response: Response) {
    this.#reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  }

  async next(separator = "\n"): Promise<string> {
    while (!this.#text.includes(separator)) {
      const { done, value } = await this.#reader.read();
      if (done) return this.#text;
      this.#text += value;
    }
    const end = this.#text.indexOf(separator);
    const line = this.#text.slice(0, end);
    this.#text = this.#text.slice(end + separator.length);
    return line;
  }

  cancel(): Promise<void> {
    return this.#reader.cancel();
  }
}

/** Runs `test` against a member behind a real HTTP server. */
async function withServer(
  test: (url: string, member: LocalMember, stop: () => void) => Promise<void>,
): Promise<void> {
  const member = new LocalMember();
  const stopping = new AbortController();
  const handler = createFetchHandler({ backend: member, signal: stopping.signal });
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, handler);
  await test(`http://127.0.0.1:${server.addr.port}`, member, () => stopping.abort());
  stopping.abort();
}

async function put(url: string, key: string, value: string): Promise<void> {
  const body = JSON.stringify({ key: btoa(key), value: btoa(value) });
  const response = await fetch(`${url}/v3/kv/put`, { method: "POST", body });
  assertEquals(response.status, 200);
  await response.body?.cancel();
}

const watch = (url: string, body: BodyInit) => fetch(`${url}/v3/watch`, { method: "POST", body });

Deno.test("serveBidiStream() sends each event promptly, even after the request body has ended", async () => {
  await withServer(async (url) => {
    const lines = new LineReader(await watch(url, CREATE_A));
    assertEquals(
      await lines.next(),
      `{"result":{${HEADER},"revision":"1","raft_term":"2","leader_id":"2748"},"created":true}}`,
    );
    for (const revision of [2, 3, 4]) {
      await put(url, "a", "a");
      const create = '"key":"YQ==","create_revision":"2"';
      assertEquals(
        await lines.next(),
        `{"result":{${HEADER},"revision":"${revision}","raft_term":"2","leader_id":"2748"},"events":[{"kv":{` +
          `${create},"mod_revision":"${revision}","version":"${revision - 1}","value":"YQ=="}}]}}`,
      );
    }
    await lines.cancel();
  });
});

Deno.test("serveBidiStream() handles requests that arrive while the stream runs", async () => {
  await withServer(async (url) => {
    const body = new TransformStream<string, string>();
    const writer = body.writable.getWriter();
    const sent = watch(url, body.readable.pipeThrough(new TextEncoderStream()));
    await writer.write('{"create_req');
    await writer.write('uest":{"key":"YQ=="}}');
    const lines = new LineReader(await sent);
    assert((await lines.next()).endsWith('"created":true}}'));
    await writer.write('{"create_request":{"key":"Yg==","watch_id":9}}{"cancel_');
    assert((await lines.next()).endsWith('"watch_id":"9","created":true}}'));
    await writer.write('request":{"watch_id":9}}');
    assert((await lines.next()).endsWith('"watch_id":"9","canceled":true}}'));
    await put(url, "b", "");
    await put(url, "a", "");
    assert((await lines.next()).includes('"key":"YQ=="'));
    await writer.close();
    await lines.cancel();
  });
});

Deno.test("serveBidiStream() ends the watches of a client that disconnects", async () => {
  await withServer(async (url, { machine }) => {
    const staying = new LineReader(await watch(url, CREATE_A));
    const leaving = new LineReader(await watch(url, CREATE_A + CREATE_A));
    for (const reader of [staying, leaving, leaving]) await reader.next();
    assertEquals([machine.watches.streamCount, machine.watches.watcherCount], [2, 3]);
    await leaving.cancel();
    // The server notices the disconnect on its next write, at the latest.
    while (machine.watches.streamCount > 1) {
      await put(url, "a", "");
      await staying.next();
    }
    assertEquals(machine.watches.watcherCount, 1);
    await staying.cancel();
  });
});

Deno.test("serveBidiStream() ends the watches of a client that disconnects in mid-body", async () => {
  await withServer(async (url, { machine }) => {
    const staying = new LineReader(await watch(url, CREATE_A));
    await staying.next();
    const { hostname, port } = new URL(url);
    const leaving = await Deno.connect({ hostname, port: Number(port) });
    const chunk = `${CREATE_A.length.toString(16)}\r\n${CREATE_A}\r\n`;
    const head = "POST /v3/watch HTTP/1.1\r\nHost: replica\r\nTransfer-Encoding: chunked\r\n\r\n";
    await leaving.write(new TextEncoder().encode(head + chunk));
    await leaving.read(new Uint8Array(1_024));
    assertEquals(machine.watches.streamCount, 2);
    leaving.close();
    while (machine.watches.streamCount > 1) {
      await put(url, "b", "");
    }
    await staying.cancel();
  });
});

Deno.test("serveBidiStream() ends with an error when the member stops", async () => {
  await withServer(async (url, _member, stop) => {
    const lines = new LineReader(await watch(url, CREATE_A));
    await lines.next();
    stop();
    const error = JSON.parse(await lines.next()).error;
    assertEquals([error.code, error.message], [14, "etcdserver: server stopped"]);
    assertEquals(await lines.next(), "");
  });
});

Deno.test("serveBidiStream() loses no events when the client reads late", async () => {
  const member = new LocalMember();
  const handler = createFetchHandler({ backend: member });
  const request = (path: string, body: string) =>
    handler(new Request(`http://replica${path}`, { method: "POST", body }));
  const lines = new LineReader(await request("/v3/watch", CREATE_A));
  await lines.next();
  for (let i = 0; i < 1_000; i++) {
    await (await request("/v3/kv/put", `{"key":"YQ==","value":"${btoa(String(i))}"}`)).text();
  }
  const values: string[] = [];
  while (values.length < 1_000) {
    const { result } = JSON.parse(await lines.next());
    for (const { kv } of result.events) values.push(atob(kv.value));
  }
  assertEquals(values, Array.from({ length: 1_000 }, (_, i) => String(i)));
  await lines.cancel();
});

function post(path: string, body: string): Request {
  return new Request(`http://kvorum${path}`, { method: "POST", body });
}

Deno.test("serveServerStream() sends one line per response until the client disconnects", async () => {
  const member = new LocalMember();
  const services = createServices(member);
  const handler = createFetchHandler({ backend: member, services });
  const campaign = (value: string) =>
    services.election.campaign(
      { name: encodeUtf8("a"), lease: 7n, value: encodeUtf8(value) },
      ANONYMOUS_CONTEXT,
    );
  await services.lease.leaseGrant({ ttl: 60, id: 7n }, ANONYMOUS_CONTEXT);
  await campaign("ann");
  const response = await handler(post("/v3/election/observe", '{"name":"YQ=="}'));
  assertEquals(response.status, 200);
  const lines = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  const valueOf = async () => {
    const { value } = await lines.read();
    return atob(JSON.parse(value ?? "").result.kv.value);
  };
  assertEquals(await valueOf(), "ann");
  await campaign("anna");
  assertEquals(await valueOf(), "anna");
  await lines.cancel();
  assertEquals(member.machine.watches.streamCount, 0);
});

Deno.test("serveServerStream() returns an HTTP error status for an immediate failure", async () => {
  const member = new LocalMember();
  const handler = createFetchHandler({ backend: member });
  member.state.isLearner = true;
  const refused = await handler(post("/v3/election/observe", '{"name":"YQ=="}'));
  assertEquals([refused.status, (await refused.json()).code], [400, 9]);
  const whole = await handler(post("/v3/maintenance/snapshot", ""));
  assertEquals(whole.status, 200);
  await whole.body?.cancel();
});
