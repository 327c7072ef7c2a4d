/**
 * Latency, throughput, fairness and cold start of a serverless store, beside bare calls to the same
 * database. Each instance is a process, and a proxy puts the database 8 ms away. The remote Deno KV
 * is Deno's own client talking to a Kvorum member.
 *
 * deno task bench serverless [--database both|deno-kv|postgres] [--only requests,start] [--seconds
 * N] [--rounds N]
 *
 * Values have 100 bytes. A cold start covers `openStore` and the first read, with the retained
 * history but without module loading. PostgreSQL's driver receives the snapshot as hexadecimal
 * text, which is twice as large. The adapter for Deno KV comes from the source, so that its calls
 * can be counted.
 */
import { PostgresServer } from "../tests/backend/serverless/postgres_server.ts";
import { startRemoteKv } from "../tests/backend/serverless/remote_kv.ts";
import { distantLink } from "../tests/support/shaped_link.ts";
import { TcpProxy } from "../tests/support/tcp_proxy.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
// Installs the package once, before the instances start.
import "./support/installed_library.ts";
import type { Job } from "./support/serverless_instance.ts";

const INSTANCE = new URL("support/serverless_instance.ts", import.meta.url).href;
/** The time that the processes of a load get to start. */
const START_MS = 3_000;

const databases = flag("database", "both");
const parts = flag("only", "requests,start").split(",");
const seconds = Number(flag("seconds", "3"));
const rounds = Number(flag("rounds", "3"));

async function run(job: Job): Promise<Record<string, number>> {
  const { success, stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "--quiet", "-A", "--unstable-kv", INSTANCE, JSON.stringify(job)],
    stderr: "inherit",
  }).output();
  if (!success) throw new Error(`The job "${job.kind}" failed: see its output above`);
  return JSON.parse(new TextDecoder().decode(stdout));
}

/** The median of each figure over the rounds. */
async function medians(measure: () => Promise<Record<string, number>>) {
  const results: Record<string, number>[] = [];
  while (results.length < rounds) results.push(await measure());
  const median = (name: string) => results.map((r) => r[name]).sort((a, b) => a - b)[rounds >> 1];
  return Object.fromEntries(Object.keys(results[0]).map((name) => [name, median(name)]));
}

/** Runs one instance at each URL. The last one's worst latency is reported. */
async function load(urls: readonly string[], count: number): Promise<Record<string, number>> {
  const fromMs = Date.now() + START_MS;
  const job = { name: `load-${fromMs}`, count, fromMs, untilMs: fromMs + seconds * 1_000 };
  const results = await Promise.all(urls.map((url) => run({ kind: "load", url, ...job })));
  const puts = results.reduce((sum, { puts }) => sum + puts, 0);
  return { puts, rate: puts / seconds, worstMs: results[urls.length - 1].worstMs };
}

function row(name: string, text: string): void {
  say(`  ${name.padEnd(44)} ${text}`);
}

async function measure(title: string, url: string): Promise<void> {
  say(title);
  if (parts.includes("requests")) await measureRequests(url);
  if (parts.includes("start")) await measureColdStarts(url);
}

async function measureRequests(url: string): Promise<void> {
  await using near = new TcpProxy(url, distantLink(8));
  await using far = new TcpProxy(url, distantLink(80));
  const versus = (ms: number, bareMs: number) =>
    `${ms.toFixed(1)} ms, bare ${bareMs.toFixed(1)} ms, ${(ms / bareMs).toFixed(2)}x`;
  const one = await run({ kind: "latency", url: near.url, name: "latency", count: 200 });
  row(
    "put",
    `${versus(one.putMs, one.commitMs)}; ${
      one.commitsPerPut.toFixed(2)
    } commits of ${one.entryBytes} bytes`,
  );
  row("linearizable get", `${versus(one.getMs, one.readMs)}; ${one.readsPerGet.toFixed(2)} reads`);
  row("3 s idle with a watcher", `${one.idleWrites} writes, ${one.idleReads} reads`);

  const single = await medians(async () => {
    const before = near.requestBytes;
    const result = await load([near.url], 1);
    return { ...result, bytes: (near.requestBytes - before) / result.puts };
  });
  row("1 client", `${single.rate.toFixed()} puts/s; ${single.bytes.toFixed()} bytes sent per put`);
  const { rate } = await medians(() => load(Array(4).fill(near.url), 32));
  row("4 instances x 32 clients", `${rate.toFixed()} puts/s, ${(rate / single.rate).toFixed(1)}x`);
  const { worstMs } = await medians(() => load([near.url, near.url, near.url, far.url], 32));
  row("the same with one 80 ms away", `its slowest put takes ${worstMs} ms`);
}

async function measureColdStarts(url: string): Promise<void> {
  await using near = new TcpProxy(url, distantLink(8));
  for (const [keys, count] of [[1e4, 1e4], [1e4, 3e5], [1e5, 1e5]]) {
    const name = `keys-${keys}-${count}`;
    await run({ kind: "fill", url, name, keys, count });
    const { ms, megabytes } = await medians(() => run({ kind: "start", url: near.url, name }));
    row(
      `cold start, ${keys} keys after ${count} puts`,
      `${ms.toFixed()} ms, ${megabytes.toFixed()} MB`,
    );
  }
}

if (databases !== "postgres") {
  await using remote = await startRemoteKv();
  await measure("Deno KV", remote.url);
}
if (databases !== "deno-kv") {
  await using server = await PostgresServer.create();
  await measure("PostgreSQL", server.url);
}
