import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { snapshot } from "../../../src/client/mod.ts";
import { ctl } from "../../../src/server/cli/ctl.ts";
import { MEMBERS_PATH, respondWithoutData } from "../../../src/host/membership/member_list.ts";
import { directoryBackups } from "../../../src/server/serve/backups/mod.ts";
import { serve } from "../../../src/server/serve/serve.ts";
import { TestCluster } from "../../../src/testing/mod.ts";
import { freePorts } from "../../support/free_ports.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";
import { CliRunner, FakeTerminal } from "../cli/fake_terminal.ts";

const CASES: [how: string, flags: (port: number) => string[]][] = [
  ["requests the member list", (port) => [
    "--initial-cluster-state=existing",
    `--initial-cluster=default=http://127.0.0.1:1,other=http://127.0.0.1:${port}`,
    "--initial-advertise-peer-urls=http://127.0.0.1:1",
  ]],
  ["joins with an invitation", (port) => ["--join", `127.0.0.1:${port}/${"A".repeat(48)}`]],
];

for (const [how, flags] of CASES) {
  Deno.test(`serve() exits cleanly on a signal while it ${how}`, async () => {
    const dir = tempDirectory();
    const stop = new AbortController();
    using member = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const dialled = member.accept().then((connection) => {
      stop.abort("SIGTERM");
      connection.close();
    });
    const scheme = how.includes("invitation") ? "https" : "http";
    const listenFlags = ["client", "peer"].flatMap((kind) => [
      `--listen-${kind}-urls`,
      `${scheme}://127.0.0.1:0`,
    ]);
    const args = ["--data-dir", `${dir}/data`, "--log-outputs", `${dir}/log`, ...listenFlags];
    args.push("--advertise-client-urls", `${scheme}://127.0.0.1:1`, ...flags(member.addr.port));
    assertEquals(await serve(args, () => undefined, stop.signal), 0);
    await dialled;
  });
}

Deno.test("serve() tells its peers that it was restored while it still checks them", async () => {
  const dir = tempDirectory();
  const stop = new AbortController();
  const [peerUrl, clientUrl] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
  let response = "";
  // The member waits for this peer's response, so it has not opened when the peer sends its
  // request.
  await using peer = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async () => {
    response ||= await fetch(peerUrl + MEMBERS_PATH).then((it) => it.text(), String);
    stop.abort("SIGTERM");
    return await respondWithoutData();
  });
  {
    await using source = await TestCluster.start({ members: 1 });
    await source.client.put("k", "v");
    await Deno.writeFile(`${dir}/backup`, ReadableStream.from(snapshot(source.client)));
  }
  const flags = [
    `--data-dir=${dir}/data`,
    `--initial-cluster=default=${peerUrl},other=http://127.0.0.1:${peer.addr.port}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
  const terminal = new FakeTerminal();
  const code = await ctl(["snapshot", "restore", `${dir}/backup`, ...flags], terminal);
  assertEquals(code, 0, terminal.stderr);
  flags.push(
    `--log-outputs=${dir}/log`,
    `--listen-peer-urls=${peerUrl}`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
  );
  assertEquals(await serve(flags, () => undefined, stop.signal), 0);
  assertStringIncludes(response, '"has_writes":true');
});

Deno.test("serve() takes the option backup, and doctor notes that it shares the data's disk", async () => {
  const dir = tempDirectory();
  const stop = new AbortController();
  const [peerUrl, clientUrl] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
  const args = [
    ...["--data-dir", `${dir}/data`, "--log-outputs", `${dir}/log`],
    ...["--listen-peer-urls", peerUrl, "--listen-client-urls", clientUrl],
  ];
  const backup = directoryBackups(tempDirectory());
  const start = (...flags) => serve([...args, ...flags], () => undefined, stop.signal, { backup });
  await assertRejects(() => start("--backup", dir), Error, "not both");
  const exited = start();
  try {
    await until(async () => (await backup.list()).length === 1);
    const text = await new CliRunner(clientUrl).succeeds("doctor --command-timeout=60s");
    assertStringIncludes(text, "Note: Backups share a file system with the data");
  } finally {
    stop.abort();
    await exited;
  }
});
