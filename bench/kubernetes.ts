/**
 * Objects created per second through kube-apiserver, on three members and on etcd. `--busy N` adds
 * N processes that each saturate a core.
 *
 * deno task bench kubernetes [--seconds N] [--clients N] [--rounds N] [--busy N]
 */
import { ETCD, LocalCluster } from "../tests/support/local_cluster.ts";
import { say } from "../tools/say.ts";
import { ApiServer, hasApiServer } from "./support/api_server.ts";
import { lacks } from "../tests/support/programs.ts";

const flag = (name: string, standard: number) => {
  const at = Deno.args.indexOf(`--${name}`);
  return at < 0 ? standard : Number(Deno.args[at + 1]);
};
const seconds = flag("seconds", 5);
const clients = flag("clients", 32);
const rounds = flag("rounds", 5);
const busy = flag("busy", 0);
const TEXT = "x".repeat(256);

if (!await hasApiServer()) {
  say("Put kube-apiserver on the PATH: conda-forge has it in its package kubernetes-server");
  Deno.exit(1);
}

let made = 0;

/** The objects created per second by all clients, each with one request in flight. */
async function creates(server: ApiServer): Promise<number> {
  const before = made;
  const endMs = performance.now() + seconds * 1_000;
  await Promise.all(Array.from({ length: clients }, async () => {
    while (performance.now() < endMs) await server.create(`object-${++made}`, TEXT);
  }));
  return (made - before) / seconds;
}

await using stack = new AsyncDisposableStack();
const servers = new Map<string, ApiServer>();
const cluster = stack.use(new LocalCluster(3, ["--storage", "file"]));
await cluster.start();
await cluster.leader();
servers.set(
  "kvorum",
  stack.use(await ApiServer.on(cluster.members.map((each) => each.clientUrl))),
);
if (!lacks("etcd")) {
  const etcd = stack.use(new LocalCluster(3, [], ETCD));
  await etcd.start();
  servers.set(
    "etcd",
    stack.use(await ApiServer.on(etcd.members.map(({ clientUrl }) => clientUrl))),
  );
}

for (let i = 0; i < busy; i++) {
  const program = new Deno.Command("sh", { args: ["-c", "while :; do :; done"] }).spawn();
  stack.defer(() => program.kill("SIGKILL"));
}
const rates = new Map<string, number[]>(servers.keys().map((name) => [name, []]));
for (let round = 0; round <= rounds; round++) {
  for (const [name, server] of servers) {
    const rate = await creates(server);
    // The first round is a warm-up.
    if (round > 0) rates.get(name)?.push(rate);
  }
}
for (const [name, all] of rates) {
  const median = all.sort((a, b) => a - b)[Math.floor(all.length / 2)];
  say(`${name.padEnd(8)} ${median.toFixed(0)} objects a second, by ${clients} clients`);
}
