/**
 * The memory per connection of one member on each runtime, beside a bare TCP server on the same
 * runtime. The bare server shows the runtime's share, which no change to Kvorum can remove.
 *
 * deno task bench socket_memory [--connections N] [--rounds N]
 */
import { ROOT } from "../tests/support/built_once.ts";
import { LocalCluster, type Program } from "../tests/support/local_cluster.ts";
import { kvorumCommand } from "../tests/support/server_runtime.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { clientOf, spawnLoad } from "./support/load_process.ts";
import { residentBytes } from "./support/process_usage.ts";
import { compared } from "./support/ratios.ts";

const connections = Number(flag("connections", "5000"));

async function addedKb(pid: number, connectAll: () => Promise<unknown>): Promise<number> {
  const bytesBefore = residentBytes(pid);
  await connectAll();
  return (residentBytes(pid) - bytesBefore) / connections / 1_000;
}

async function memberKb(command: Program): Promise<number> {
  await using cluster = new LocalCluster(1, [], [...command, "serve"]);
  await cluster.start();
  const { pid, clientUrl } = await cluster.leader();
  await using load = spawnLoad(clientOf(ROOT), [clientUrl]);
  const line = JSON.stringify({ kind: "tabs", key: "news", connections });
  return await addedKb(pid, () => load.exchange(line));
}

async function bareKb([runtime, ...args]: Program): Promise<number> {
  const script = `${ROOT}/bench/support/bare_server.mjs`;
  await using server = spawnLoad([runtime, ...args.with(-1, script)], []);
  const port = Number(await server.exchange());
  using sockets = new DisposableStack();
  return await addedKb(server.pid, async () => {
    for (let i = 0; i < connections; i++) {
      const socket = sockets.use(await Deno.connect({ hostname: "127.0.0.1", port }));
      await socket.read(new Uint8Array(1));
    }
  });
}

say(`Resident memory (kB) per connection, with ${connections}: member / bare server`);
for (const runtime of ["deno", "node", "bun"] as const) {
  const command = await kvorumCommand(runtime);
  const member: number[] = [];
  const bare: number[] = [];
  for (let round = 0; round < Number(flag("rounds", "3")); round++) {
    member.push(await memberKb(command));
    bare.push(await bareKb(command));
  }
  say(`  ${runtime.padEnd(6)} ${compared(member, bare, 1)}`);
}
