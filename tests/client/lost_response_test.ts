/**
 * A write over `fetch` whose response is lost, on a server that deduplicates it and on those that
 * do not.
 */
import { assertEquals, assertRejects } from "@std/assert";
import { connect, FetchTransport, OutcomeUnknownError } from "../../src/client/mod.ts";
import { REQUEST_IDENTITY_HEADER } from "../../src/proto/request_identity.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { LocalMember } from "../support/local_member.ts";
import { lacks } from "../support/programs.ts";
import { ServedMember } from "../support/served_member.ts";

/** A client that loses the response to its first put. */
function losingFirst(url, { dropsIdentity = false } = {}) {
  let count = 0;
  const lossy = async (request) => {
    if (dropsIdentity) request.headers.delete(REQUEST_IDENTITY_HEADER);
    const response = await fetch(request);
    if (!request.url.includes("/v3/kv/put") || ++count > 1) return response;
    await response.text();
    throw new TypeError("connection reset");
  };
  const transport = new FetchTransport([url], { fetch: lossy, attemptTimeoutMs: 60_000 });
  return connect(url, { transport, deadlineMs: 60_000 });
}

async function assertNotResent(client) {
  await assertRejects(() => client.put("k", "v"), OutcomeUnknownError, "cannot deduplicate");
  assertEquals((await client.get("k")).version, 1);
}

Deno.test("FetchTransport resends a write to Kvorum, which applies it once", async () => {
  await using served = new ServedMember(new LocalMember());
  await using client = losingFirst(served.url);
  await client.put("k", "v");
  assertEquals((await client.get("k")).version, 1);
});

Deno.test("FetchTransport does not resend a write through a proxy that drops its identity", async () => {
  await using served = new ServedMember(new LocalMember());
  await using client = losingFirst(served.url, { dropsIdentity: true });
  await assertNotResent(client);
});

Deno.test("FetchTransport does not resend a write to etcd", { ignore: lacks("etcd") }, async () => {
  await using etcd = await LocalCluster.startEtcd();
  await using client = losingFirst(etcd.clientUrl);
  await assertNotResent(client);
});
