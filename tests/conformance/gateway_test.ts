/**
 * Compares the JSON gateway with a real etcd. Both get the same requests and must return the same
 * statuses, headers and bodies, including revisions. IDs, terms and addresses are normalized.
 * `gateway_differences.ts` lists where Kvorum follows a newer etcd.
 */
import { assert, assertEquals } from "@std/assert";
import { createFetchHandler } from "../support/fetch_handler.ts";
import { LocalMember } from "../support/local_member.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { BAD, type Case, GOOD, type WatchCase, WATCHES } from "./gateway_cases.ts";
import { DIFFERENCES } from "./gateway_differences.ts";

/** Sends a request to one of the servers. */
type Send = (path: string, init: RequestInit) => Promise<Response>;

interface Reply {
  readonly status: number;
  readonly contentType: string | null;
  readonly allow: string | null;
  readonly body: string;
}

/** The text of an error for malformed JSON, which each server words in its own way. */
const PARSE_ERROR = new RegExp(
  '"(error|message)":"(?:proto: |kvorum: (?:invalid|expected a|the) JSON|json: |illegal base64|' +
    String.raw`invalid (?:character|target)|unexpected (?:EOF|end))(?:[^"\\]|\\.)*"`,
  "g",
);

function normalised(body: string): string {
  return body
    .replaceAll(/"(cluster_id|member_id|ID|leader)":"\d+"/g, '"$1":"1"')
    .replaceAll(PARSE_ERROR, '"$1":"malformed"')
    // etcd has this field since 3.8.
    .replaceAll(/,"leader_id":"\d+"/g, "")
    .replaceAll(/"raft_term":"\d+"/g, '"raft_term":"1"')
    .replaceAll(/"http:\/\/127\.0\.0\.1:\d+"/g, '"http://address"');
}

async function replyTo(send: Send, { path, body, method = "POST" }: Case): Promise<Reply> {
  const init = { method, ...(body === undefined ? {} : { body }) };
  const response = await send(path, init);
  return {
    status: response.status,
    contentType: response.headers.get("content-type"),
    allow: response.headers.get("allow"),
    body: normalised(await response.text()),
  };
}

/** The response status, or null if the server closed the connection. */
async function statusOf(send: Send, each: Case): Promise<number | null> {
  try {
    return (await replyTo(send, each)).status;
  } catch (error) {
    if (error instanceof TypeError) return null;
    throw error;
  }
}

/** Reads the first lines of a watch, then cancels it. */
async function watchLines(send: Send, { body, lines }: WatchCase): Promise<string[]> {
  const response = await send("/v3/watch", { method: "POST", body });
  assertEquals(response.status, 200);
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  while (text.split("\n").length <= lines) {
    const { done, value } = await reader.read();
    assert(!done, `a watch ended after: ${text}`);
    text += value;
  }
  await reader.cancel();
  return normalised(text).split("\n").slice(0, lines);
}

function describe({ path, body = "", method = "POST" }: Case): string {
  return `${method} ${path} ${body.length > 300 ? `${body.slice(0, 300)}…` : body}`;
}

Deno.test({
  name: "createFetchHandler() responds to valid and invalid requests as etcd does",
  ignore: lacks("etcd"),
  async fn(t) {
    await using etcd = await LocalCluster.startEtcd();
    const handler = createFetchHandler({ backend: new LocalMember() });
    const ours: Send = (path, init) => handler(new Request(`http://kvorum${path}`, init));
    const theirs: Send = (path, init) => fetch(etcd.clientUrl + path, init);

    await t.step("valid requests", async () => {
      for (const each of GOOD) {
        const expected = await replyTo(theirs, each);
        // Only etcd runs on a real clock.
        const body = expected.body.replaceAll(/"TTL":"9\d\d"/g, '"TTL":"1000"')
          .replace(`"name":"${etcd.members[0].name}"`, '"name":"default"');
        assertEquals(await replyTo(ours, each), { ...expected, body }, describe(each));
      }
    });
    await t.step("invalid requests", async () => {
      for (const each of BAD) {
        assertEquals(await replyTo(ours, each), await replyTo(theirs, each), describe(each));
      }
    });
    await t.step("final data", async () => {
      const all: Case = { path: "/v3/kv/range", body: '{"key":"AA==","range_end":"AA=="}' };
      assertEquals(await replyTo(ours, all), await replyTo(theirs, all));
    });
    await t.step("watches", async () => {
      for (const each of WATCHES) {
        assertEquals(await watchLines(ours, each), await watchLines(theirs, each), each.body);
      }
    });
    await t.step("known differences", async () => {
      for (const each of DIFFERENCES) {
        assertEquals(await statusOf(ours, each), each.ours, describe(each));
        assertEquals(await statusOf(theirs, each), each.theirs, describe(each));
      }
    });
  },
});
