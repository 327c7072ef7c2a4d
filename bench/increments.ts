/**
 * Increments of one key by contending clients, on one durable member: `increment`, beside
 * `transact`, etcd's compare-and-swap loop (npm's etcd3) and `INCR` on Valkey with
 * `appendfsync always`. Each client has its own connection and one call in flight. A peer that is
 * not installed is left out.
 *
 * deno task bench increments [--seconds N] [--rounds N]
 */
import { createRequire } from "node:module";
import { connect, transact } from "../mod.ts";
import { npmPackage } from "../tests/runtimes/npm_program.ts";
import { freePorts } from "../tests/support/free_ports.ts";
import { ETCD, LocalCluster } from "../tests/support/local_cluster.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { lacks } from "../tests/support/programs.ts";
import { compared } from "./support/ratios.ts";

const durationMs = 1_000 * Number(flag("seconds", "3"));
const rounds = Number(flag("rounds", "5"));
const KEY = "counter";

/** One client of a counter. */
interface Counter {
  increment(): Promise<unknown>;
  close(): unknown;
}

function byIncrement(url: string): Counter {
  const client = connect(url);
  return { increment: () => client.increment(KEY), close: () => client.close() };
}

function byTransact(url: string): Counter {
  const client = connect(url, { deadlineMs: 60_000 });
  const increment = () =>
    transact(client, async (memory) => {
      memory.put(KEY, `${Number((await memory.get(KEY))?.text() ?? 0) + 1}`);
    });
  return { increment, close: () => client.close() };
}

/** A failed comparison returns the current value, so that each attempt is one request. */
async function byCompareAndSwap(url: string): Promise<Counter> {
  const { Etcd3 } = createRequire(import.meta.url)(await npmPackage("etcd3", "1.1.2"));
  const client = new Etcd3({ hosts: url });
  let [count, revision] = [0, "0"];
  async function increment(): Promise<void> {
    for (;;) {
      const { succeeded, header, responses } = await client.if(KEY, "Mod", "==", revision)
        .then(client.put(KEY).value(count + 1)).else(client.get(KEY)).commit();
      if (succeeded) return void ([count, revision] = [count + 1, header.revision]);
      const [kv] = responses[0].response_range.kvs;
      [count, revision] = [Number(kv.value.toString()), kv.mod_revision];
    }
  }
  return { increment, close: () => client.close() };
}

/** It speaks the protocol directly, which costs less than any client library. */
async function byIncr(port: number): Promise<Counter> {
  const socket = await Deno.connect({ hostname: "127.0.0.1", port });
  socket.setNoDelay(true);
  const [request, response] = [new TextEncoder().encode(`INCR ${KEY}\r\n`), new Uint8Array(64)];
  async function increment(): Promise<void> {
    await socket.write(request);
    await socket.read(response);
    if (response[0] !== ":".charCodeAt(0)) throw new Error("Valkey returned no integer");
  }
  return { increment, close: () => socket.close() };
}

async function hasValkey(): Promise<boolean> {
  try {
    return (await new Deno.Command("valkey-server", { args: ["--version"] }).output()).success;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

async function startValkey(stack: AsyncDisposableStack): Promise<number> {
  const dir = Deno.makeTempDirSync({ prefix: "valkey-bench-" });
  stack.defer(() => Deno.remove(dir, { recursive: true }));
  const [port] = freePorts(1);
  const durable = ["--appendonly", "yes", "--appendfsync", "always"];
  const valkey = stack.use(new Deno.Command("valkey-server", {
    args: ["--bind", "127.0.0.1", "--port", `${port}`, "--dir", dir, ...durable],
    stdout: "piped",
  }).spawn());
  const log = valkey.stdout.pipeThrough(new TextDecoderStream());
  for await (const text of log.values({ preventCancel: true })) {
    if (/Ready to accept/.test(text)) break;
  }
  return port;
}

async function perSecond(open: () => Counter | Promise<Counter>, clients: number): Promise<number> {
  const counters = await Promise.all(Array.from({ length: clients }, open));
  for (const counter of counters) await counter.increment();
  const startMs = performance.now();
  let count = 0;
  await Promise.all(counters.map(async ({ increment }) => {
    for (; performance.now() - startMs < durationMs; count++) await increment();
  }));
  const rate = 1_000 * count / (performance.now() - startMs);
  await Promise.all(counters.map((counter) => counter.close()));
  return rate;
}

await using stack = new AsyncDisposableStack();
const cluster = stack.use(new LocalCluster(1, ["--storage", "file"]));
await cluster.start();
const { clientUrl } = await cluster.leader();
const contenders = new Map<string, () => Counter | Promise<Counter>>([
  ["increment", () => byIncrement(clientUrl)],
  ["transact", () => byTransact(clientUrl)],
]);
if (!lacks("etcd")) {
  const etcd = stack.use(new LocalCluster(1, [], ETCD));
  await etcd.start();
  contenders.set("etcd, compare-and-swap", () => byCompareAndSwap(etcd.clientUrl));
}
if (await hasValkey()) {
  const port = await startValkey(stack);
  contenders.set("Valkey, INCR", () => byIncr(port));
}
for (const clients of [10, 50]) {
  const rates = new Map([...contenders.keys()].map((name) => [name, [] as number[]]));
  for (let round = 0; round < rounds; round++) {
    for (const [name, open] of contenders) rates.get(name)!.push(await perSecond(open, clients));
  }
  say(`\n${clients} clients, increments per second: increment / other: ratio (range)`);
  const [[, ours], ...others] = rates;
  for (const [name, theirs] of others) say(`  ${name.padEnd(24)} ${compared(ours, theirs)}`);
}
