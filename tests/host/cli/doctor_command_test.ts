import { assertEquals, assertMatch } from "@std/assert";
import { InProcessMember } from "../../../src/host/embedded/mod.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { CliRunner } from "./fake_terminal.ts";

Deno.test("kvorum doctor checks embedded members at their peer URLs, or says that it cannot", async () => {
  await using resources = new AsyncDisposableStack();
  const running: InProcessMember[] = [];
  let servesClients = true;
  const members = ["a", "b", "c"].map((name, at) => {
    const serve = (request) => {
      if (running[at] === undefined) return new Response(null, { status: 503 });
      const isHidden = name === "c" && !servesClients && !request.url.endsWith("/peer");
      // A balancer at the peer URL then sends clients to another member.
      return running[isHidden ? 0 : at].fetch(request);
    };
    const { addr } = resources.use(
      Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, serve),
    );
    return { name, peerUrls: [`http://127.0.0.1:${addr.port}`] };
  });
  for (const { name } of members) {
    const options = { name, members, peerSecret: "s".repeat(32), onError() {} };
    running.push(
      resources.use(await InProcessMember.open({ ...options, storage: memoryLogStore() })),
    );
  }
  await Promise.all(running.map(({ ready }) => ready));
  const cli = new CliRunner(members[0].peerUrls[0]);
  const doctor = (flags = "") => cli.succeeds(`doctor --command-timeout 60s ${flags}`.trim());
  assertEquals(await doctor(), "Healthy: checked 3 members, found no problems\n");
  servesClients = false;
  assertMatch(await doctor(), /^Checked 2 of 3 members, .*\nCould not check c: .*--endpoints\n$/);
  assertEquals(JSON.parse(await doctor("--json")).unchecked.length, 1);
});
