/**
 * Starts the commands of the Compose file and the StatefulSet as processes, with their variables.
 * No container engine takes part: each host and port becomes a loopback port.
 */
import { assertEquals, assertRejects } from "@std/assert";
import { parse, parseAllDocuments } from "yaml";
import { connect, memberList, status } from "../../src/client/mod.ts";
import { freePorts } from "../support/free_ports.ts";
import { KVORUM, ServerProcess } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";

const SECRET = "0123456789abcdef".repeat(2);
const LOGIN = { user: "root", password: "a long password" };
const read = (file) => Deno.readTextFileSync(new URL(`../../deploy/${file}`, import.meta.url));

/**
 * Checks that the containers form a cluster with authentication, and that a pinned one on a new
 * volume replaces itself.
 *
 * @param containersFor Returns the containers for a value of `CLUSTER_ID`.
 */
async function assertHeals(containersFor, probePaths: readonly string[]): Promise<void> {
  const containers = containersFor("");
  const passwordFile = `${tempDirectory()}/root-password`;
  Deno.writeTextFileSync(passwordFile, LOGIN.password);
  const free = freePorts(2 * containers.length);
  const ports = new Map(
    containers.flatMap(({ host }) => [2379, 2380].map((port) => [`${host}:${port}`, free.pop()])),
  );
  await using stack = new AsyncDisposableStack();
  const start = async ({ host, args, env }) => {
    const local = (text) =>
      text.replace(/\/run\/secrets\/.*root-password/, passwordFile).replace("0.0.0.0", host)
        .replace(/127\.0\.0\.1:\d+/, `${host}:2379`)
        .replace(/(?<=\/\/)[\w.-]+:\d+/g, (address) => `127.0.0.1:${ports.get(address)}`);
    const variables = Object.entries(env).map(([name, value]) => `${name}=${local(value)}`);
    const inVolume = ["sh", "-c", 'cd "$0" && exec env "$@"', tempDirectory()];
    const program = [...inVolume, ...variables, ...KVORUM.slice(0, -1)];
    const server = new ServerProcess(host, local(`http://${host}:2379`), args.map(local), program);
    server.start();
    stack.defer(async () => void (server.isRunning && await server.end("SIGKILL")));
    await server.line("ready to serve");
    return server;
  };
  const [first] = await Promise.all(containers.map(start));
  await using client = connect(first.clientUrl, { ...LOGIN, deadlineMs: 60_000 });
  await client.put("k", "v");
  const { clusterId } = await status(client);
  assertEquals((await first.end("SIGTERM")).code, 0);
  await start(containersFor(clusterId.toString(16))[0]);
  await using anonymous = connect(first.clientUrl, { deadlineMs: 60_000 });
  await assertRejects(() => anonymous.get("k"), Error, "user name is empty");
  assertEquals((await client.get("k"))?.text(), "v");
  assertEquals((await memberList(client)).map(({ isLearner }) => isLearner), [false, false, false]);
  for (const path of probePaths) {
    await until(async () => await (await fetch(first.clientUrl + path)).text() === "ok\n");
  }
}

Deno.test("the commands of compose.yaml form a cluster, and replace a lost volume", async () => {
  const text = read("compose.yaml").replaceAll("${PEER_SECRET:?}", SECRET);
  const containersFor = (id) =>
    Object.entries(parse(text.replace("${CLUSTER_ID:-}", id), { merge: true }).services)
      .map(([host, { command, environment }]) => ({ host, args: command, env: environment }));
  await assertHeals(containersFor, []);
});

Deno.test("the commands of statefulset.yaml form a cluster, and replace a lost volume", async () => {
  const { metadata, spec } = parseAllDocuments(read("statefulset.yaml")).map((it) => it.toJS())
    .find(({ kind }) => kind === "StatefulSet");
  const [container] = spec.template.spec.containers;
  const containersFor = (id) =>
    Array.from({ length: spec.replicas }, (_, i) => {
      const pod = `${metadata.name}-${i}`;
      const env = Object.fromEntries(
        container.env.map(({ name, valueFrom }) => {
          return [name, name === "CLUSTER_ID" ? id : valueFrom.secretKeyRef ? SECRET : pod];
        }),
      );
      const args = container.args.map((arg) => arg.replace(/\$\((\w+)\)/g, (_, name) => env[name]));
      return { host: `${pod}.${spec.serviceName}`, args, env };
    });
  const probes = [container.livenessProbe, container.readinessProbe];
  await assertHeals(containersFor, probes.map(({ httpGet }) => httpGet.path));
});

Deno.test("the manifests set no retention, which would turn off compaction near the quota", () => {
  const hasRetention = (file) => /auto.compaction.retention/i.test(read(file));
  assertEquals(["compose.yaml", "statefulset.yaml"].filter(hasRetention), []);
});
