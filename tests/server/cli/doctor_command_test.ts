import { assertEquals, assertMatch } from "@std/assert";
import { createServices } from "../../../src/api/services/services.ts";
import { diagnoseCluster } from "../../../src/client/admin/diagnosis.ts";
import { InProcessMember } from "../../../src/host/embedded/mod.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { cheapHashes } from "../../support/cheap_hashes.ts";
import { LocalMember } from "../../support/local_member.ts";
import { ServedMember } from "../../support/served_member.ts";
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
  const peers = members.flatMap(({ peerUrls }) => peerUrls);
  for (const member of members) {
    const options = { ...member, peers, peerSecret: "s".repeat(32), onError() {} };
    running.push(
      resources.use(
        await InProcessMember.open({
          ...options,
          allowUnauthenticated: true,
          storage: memoryLogStore(),
        }),
      ),
    );
  }
  await Promise.all(running.map(({ ready }) => ready));
  const cli = new CliRunner(members[0].peerUrls[0]);
  const doctor = (flags = "") => cli.succeeds(`doctor --command-timeout 60s ${flags}`.trim());
  assertEquals(await doctor(), "Healthy: checked 3 members, found no problems\n");
  servesClients = false;
  assertMatch(await doctor(), /^Checked 2 of 3 members, .*\nCould not check c: .*--endpoints\n$/);
  // The member is running, so a script that tests `healthy` must raise no alarm.
  const { healthy, unchecked } = JSON.parse(await doctor("--json"));
  assertEquals({ healthy, uncheckedCount: unchecked.length }, { healthy: true, uncheckedCount: 1 });
});

Deno.test("kvorum doctor tells a missing or wrong login from an unreachable member", async () => {
  using _hashes = cheapHashes();
  await using member = await InProcessMember.open({
    storage: memoryLogStore(),
    rootPassword: "right",
  });
  await member.ready;
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, member.fetch);
  const cli = new CliRunner(`127.0.0.1:${server.addr.port}`);
  for (const login of [[], ["--user", "root:wrong"]]) {
    const { code, text } = await cli.run(["doctor", "--json", "--command-timeout=60s", ...login]);
    const kinds = JSON.parse(text).problems.map(({ kind }) => kind);
    assertEquals({ code, kinds }, { code: 1, kinds: ["login"] });
  }
});

Deno.test("kvorum doctor --json has the age of the newest backup", async () => {
  using member = new LocalMember();
  let status;
  const backups = { status: () => status, problems: () => [] };
  await using served = new ServedMember(member, { services: createServices(member, { backups }) });
  const cli = new CliRunner(served.url);
  for (
    const [reported, expected] of [
      [undefined, undefined],
      [{ exists: false, ageMs: 0, error: "", notes: [] }, { ageMs: null }],
      [{ exists: true, ageMs: 90_000, error: "", notes: [] }, { ageMs: 90_000 }],
    ]
  ) {
    status = reported;
    const { text } = await cli.run(["doctor", "--json", "--command-timeout=60s"]);
    assertEquals(JSON.parse(text).backup, expected);
  }
});

Deno.test("diagnoseCluster() names an endpoint once, with or without its scheme", () => {
  for (const url of ["127.0.0.1:2379", "http://127.0.0.1:2379"]) {
    const error = "http://127.0.0.1:2379 is unavailable; it may be starting";
    const [{ message }] = diagnoseCluster([{ url, memberId: 0n, status: null, error }]);
    assertEquals(message, `No status from ${url}: unavailable; it may be starting`);
  }
});
