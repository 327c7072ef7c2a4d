import { assertEquals, assertRejects } from "@std/assert";
import { connect, memberList } from "../../../src/client/mod.ts";
import { InProcessMember } from "../../../src/host/embedded/mod.ts";
import { PeerSecret } from "../../../src/host/membership/peer_secret.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { until } from "../../support/until.ts";

const [OLD, NEW] = ["o", "n"].map((letter) => letter.repeat(32));

Deno.test("InProcessMember.fetch() serves clients and peers on one port, during a secret rotation", async () => {
  await using stack = new AsyncDisposableStack();
  const running: InProcessMember[] = [];
  const urls = [0, 1].map((i) => {
    const server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      (request) => running[i]?.fetch(request) ?? new Response(null, { status: 503 }),
    );
    return `http://127.0.0.1:${stack.use(server).addr.port}`;
  });
  const timing = { heartbeatIntervalMs: 50, electionTimeoutMs: 500 };
  for (const [i, peerSecret] of [[OLD, NEW], [NEW, OLD]].entries()) {
    const own = { storage: memoryLogStore(), name: `${i}`, peerUrls: [urls[i]] };
    const options = { ...own, peers: urls, peerSecret, timing };
    running.push(stack.use(await InProcessMember.open({ ...options, allowUnauthenticated: true })));
  }
  await Promise.all(running.map(({ ready }) => ready));
  await using client = connect(urls[0]);
  await client.put("a", "1");
  assertEquals(
    (await memberList(client)).flatMap(({ peerUrls }) => peerUrls).sort(),
    urls.toSorted(),
  );
  for (const protocol of ["", OLD, new PeerSecret(["x".repeat(32)]).credential]) {
    const headers = { "sec-websocket-protocol": protocol };
    const response = await running[0].fetch(new Request(`${urls[0]}/kvorum/peer`, { headers }));
    assertEquals([response.status, running[0].isPeer(protocol)], [403, false]);
  }
});

Deno.test("InProcessMember.fetch() serves the dashboard's page", async () => {
  const options = { storage: memoryLogStore(), allowUnauthenticated: true };
  await using member = await InProcessMember.open(options);
  const response = await member.fetch(new Request("http://localhost/"));
  assertEquals(response.headers.get("content-type"), "text/html; charset=utf-8");
});

Deno.test("InProcessMember.fetch() admits the pages of a voter's client URL, and no others", async () => {
  const clientUrls = ["https://n1.example"];
  const options = { storage: memoryLogStore(), allowUnauthenticated: true, clientUrls };
  await using member = await InProcessMember.open(options);
  await member.ready;
  const statusFor = async (origin) => {
    const request = { method: "POST", body: "{}", headers: { origin } };
    return (await member.fetch(new Request("https://n2.example/v3/maintenance/status", request)))
      .status;
  };
  await until(async () => await statusFor(clientUrls[0]) === 200);
  assertEquals(await statusFor("https://other.example"), 403);
});

Deno.test("InProcessMember.fetch() serves no peers without a secret, and open() rejects a weak one", async () => {
  await using member = await InProcessMember.open({ storage: memoryLogStore() });
  const response = await member.fetch(new Request("http://localhost/kvorum/peer"));
  assertEquals([response.status, member.isPeer(undefined)], [404, false]);
  for (const peerSecret of ["", "short", [], [NEW, "short"]]) {
    const opening = () => InProcessMember.open({ storage: memoryLogStore(), peerSecret });
    await assertRejects(opening, TypeError, "at least 32 characters");
  }
});
