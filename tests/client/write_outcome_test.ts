import { assertEquals, assertInstanceOf, assertRejects } from "@std/assert";
import { errorFromStatus, OutcomeUnknownError } from "../../src/client/errors.ts";
import { connect, FetchTransport } from "../../src/client/mod.ts";
import { RetryPolicy } from "../../src/client/transport/retry_policy.ts";
import { methodFor } from "../../src/client/transport/write_outcome.ts";
import { create } from "../../src/proto/codec.ts";
import { KV } from "../../src/proto/kv.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { sleep } from "../support/sleep.ts";

Deno.test("an expired identity leaves a write's only attempt in doubt", () => {
  const call = { method: KV.Put, deadlineAtMs: 1_000, attemptsInDoubt: 1, failures: 0 };
  const error = errorFromStatus(9, "kvorum: request identity expired");
  const policy = new RetryPolicy(new ManualClock());
  assertInstanceOf(policy.afterFailure(call, error, true), OutcomeUnknownError);
});

Deno.test("a transaction that writes only in its failure branch has an identity", () => {
  const request = { compare: [], success: [], failure: [{ requestPut: create(KV.Put.request) }] };
  assertEquals(methodFor(KV.Txn, request).retry, "identified");
});

Deno.test("FetchTransport sends no write that ended during its login", async () => {
  const login = Promise.withResolvers<Response>();
  const paths: string[] = [];
  const fetch = ({ url }: Request) => {
    paths.push(new URL(url).pathname);
    return login.promise;
  };
  const urls = ["http://member-0:2379"];
  const transport = new FetchTransport(urls, { fetch, token: "token" });
  await using client = connect(urls, { transport });
  const rejected = assertRejects(() => client.put("key", "value"));
  while (paths.length === 0) await sleep(1);
  await transport.close();
  await rejected;
  login.resolve(Response.json({ header: { revision: "1" }, token: "token" }));
  await sleep(20);
  assertEquals(paths, ["/v3/auth/authenticate"]);
});
