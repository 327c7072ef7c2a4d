import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { connect, memberList } from "../../src/client/mod.ts";
import { CommandError } from "../../src/base/command_error.ts";
import { gateway } from "../../src/server/serve/gateway.ts";
import { parseReadReplicaFlags } from "../../src/server/serve/read_replica_flags.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { freePorts } from "../support/free_ports.ts";
import { ETCD, KVORUM, type Program, ServerProcess } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";

const READY = "ready to serve client requests";

/** Starts a member on free ports. Disposing of the stack kills it. */
function member(
  stack: AsyncDisposableStack,
  name: string,
  flags: string[],
  program: Program = KVORUM,
) {
  const [client, peer] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
  const server = new ServerProcess(name, client, [
    `--name=${name}`,
    `--data-dir=${tempDirectory()}/data`,
    ...flags,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ], program);
  server.start();
  stack.defer(async () => void (server.isRunning && await server.end("SIGKILL")));
  return server;
}

async function etcdctl(url: string, ...args: string[]): Promise<string> {
  const command = new Deno.Command("etcdctl", { args: [`--endpoints=${url}`, ...args] });
  const { success, stdout, stderr } = await command.output();
  assert(success, new TextDecoder().decode(stderr));
  return new TextDecoder().decode(stdout);
}

Deno.test("members bootstrap by v3 discovery in an etcd, and restart without it", {
  ignore: lacks("etcd", "etcdctl"),
}, async () => {
  await using stack = new AsyncDisposableStack();
  const registry = member(stack, "registry", [], ETCD);
  await registry.line("serving client traffic");
  const run = (line: string) => etcdctl(registry.clientUrl, ...line.split(" "));
  for (
    const line of ["put /_etcd/registry/t/_config/size 2", "user add root:open", "auth enable"]
  ) {
    await run(line);
  }
  const endpoints = `127.0.0.1:${freePorts(1)[0]},${registry.clientUrl}`;
  const flags = (
    token: string,
  ) => [
    `--discovery-token=${token}`,
    `--discovery-endpoints=${endpoints}`,
    "--discovery-user=root:open",
  ];
  const first = member(stack, "a", flags("t"));
  await first.line("1 of 2 members have registered");
  await member(stack, "b", flags("t")).line(READY);
  await using client = connect(first.clientUrl);
  await client.put("a", "1");
  assertEquals((await memberList(client)).map(({ name }) => name).sort(), ["a", "b"]);

  const [late, lost] = [member(stack, "c", flags("t")), member(stack, "d", flags("other"))];
  await late.line("2 other members have registered");
  await lost.line("set the key /_etcd/registry/other/_config/size");
  await Promise.all([late.exited(), lost.exited(), registry.end("SIGKILL"), first.end("SIGKILL")]);
  const from = first.lines.length;
  first.start();
  await first.line(READY, from);
  assertEquals((await client.get("a"))?.text(), "1");
});

Deno.test("kvorum gateway start forwards gRPC and HTTP past an unreachable endpoint", {
  ignore: lacks("etcdctl"),
}, async () => {
  await using stack = new AsyncDisposableStack();
  const server = member(stack, "a", ["--storage=memory"]);
  await server.line(READY);
  const [own, absent] = freePorts(2).map((port) => `127.0.0.1:${port}`);
  const stop = new AbortController();
  const flags = [`--listen-addr=${own}`, `--endpoints=${absent}`, "--endpoints", server.clientUrl];
  const running = gateway(flags, stop.signal);
  stack.defer(async () => {
    stop.abort();
    assertEquals(await running, 0);
  });
  assertStringIncludes(await etcdctl(own, "endpoint", "status", "-w=json"), "dbSize");
  const status = await fetch(`http://${own}/v3/maintenance/status`, { method: "POST", body: "{}" });
  assert(Number((await status.json()).dbSizeInUse) > 0, "dbSizeInUse is zero for an empty store");
  await using client = connect(own);
  const value = "x".repeat(1_000_000);
  await client.put("a", value);
  assertEquals(await etcdctl(own, "get", "a"), `a\n${value}\n`);
});

Deno.test("kvorum grpc-proxy start accepts etcd's flags", async () => {
  const parse = (line: string) => parseReadReplicaFlags(line.split(" "), () => undefined);
  const options = await parse(
    "--endpoints h:1 --endpoints=h:2 --listen-addr=:3 --auto-tls --metrics-addr http://h:4 --debug " +
      "--grpc-keepalive-min-time=1s --max-send-bytes=9 --insecure-skip-tls-verify --namespace=",
  );
  const { endpoints, listenUrls, listenMetricsUrls, logLevel, http2, notes } = options;
  assertEquals(endpoints, ["https://h:1", "https://h:2"]);
  assertEquals([listenUrls, listenMetricsUrls], [["https://0.0.0.0:3"], ["http://h:4"]]);
  assertEquals([logLevel, http2.pingMinTimeMs], ["debug", 1_000]);
  assertEquals(notes.map(({ flag }) => flag), ["max-send-bytes"]);
  await assertRejects(() => parse("--namespace=0"), CommandError, "keys are not rewritten");
});
