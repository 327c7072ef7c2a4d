import { assertEquals, assertStringIncludes } from "@std/assert";
import { connect } from "../../src/client/mod.ts";
import { freePorts } from "../support/free_ports.ts";
import { KVORUM, LocalCluster, type Program, ServerProcess } from "../support/local_cluster.ts";

/** Runs `kvorum COMMAND FLAGS start` on a free port. */
function startProxy(stack: AsyncDisposableStack, command: string, flags: string[]) {
  const address = `127.0.0.1:${freePorts(1)[0]}`;
  const program: Program = [KVORUM[0], ...KVORUM.slice(1, -1), command];
  const args = ["--listen-addr", address, ...flags, "start"];
  const proxy = new ServerProcess(command, `http://${address}`, args, program);
  proxy.start();
  stack.defer(async () => void await proxy.end("SIGKILL"));
  return proxy;
}

Deno.test("kvorum grpc-proxy fails over to members that it learned by auto-sync", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(new LocalCluster(3, ["--storage", "memory"]));
  await cluster.start();
  const [first] = cluster.members;
  const flags = [`--endpoints=${first.clientUrl}`, "--endpoints-auto-sync-interval=100ms"];
  const proxy = startProxy(stack, "grpc-proxy", flags);
  await proxy.line("serving client traffic");
  const client = stack.use(connect(proxy.clientUrl, { deadlineMs: 30_000 }));
  await client.put("a", "1");
  const text = async (path: string) => await (await fetch(proxy.clientUrl + path)).text();
  assertEquals(await text("/proxy/health"), '{"health":"true","reason":""}');
  assertStringIncludes(await text("/proxy/metrics"), "kvorum_replica_live 1");
  await proxy.line(cluster.members.map(({ clientUrl }) => clientUrl).sort().join());
  await first.end("SIGKILL");
  await client.put("a", "2");
  assertEquals((await client.get("a"))?.text(), "2");

  const gateway = startProxy(stack, "gateway", ["--endpoints", proxy.clientUrl]);
  await gateway.line("ready to proxy client requests");
  assertEquals((await stack.use(connect(gateway.clientUrl)).get("a"))?.text(), "2");
});
