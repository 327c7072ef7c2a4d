/** The puts of `../go/main.go` from Kvorum's client, with the same flags, input and output. */
import { connect } from "../../src/client/mod.ts";
import { flag } from "../../tools/program.ts";
import { say } from "../../tools/say.ts";
import { inParallel } from "./cost.ts";

const KEY_COUNT = 10_000;
const endpoints = flag("endpoints", "").split(",");
const value = new Uint8Array(Number(flag("value-bytes", "256"))).fill(120);
// The Go client has one connection to each endpoint, for each of its `--connections`.
const pool = Array.from(
  { length: Number(flag("connections", "1")) * endpoints.length },
  (_, i) => connect(endpoints[i % endpoints.length], { deadlineMs: 60_000 }),
);

/** Sends puts, and returns their latencies in ascending order. */
async function run(count: number): Promise<number[]> {
  const latenciesMs: number[] = [];
  let sentCount = 0;
  await inParallel(count, Number(flag("clients", "1")), async (caller) => {
    const key = `bench/${String(sentCount++ % KEY_COUNT).padStart(8, "0")}`;
    const startMs = performance.now();
    await pool[caller % pool.length].put(key, value);
    latenciesMs.push(performance.now() - startMs);
  });
  return latenciesMs.sort((a, b) => a - b);
}

const input = Deno.stdin.readable.getReader();
await Promise.all(pool.map((client) => client.get("bench")));
await run(Number(flag("warm-up", "0")));
say("warm");
await input.read();
const startMs = performance.now();
const latenciesMs = await run(Number(flag("requests", "1000")));
const perSecond = 1_000 * latenciesMs.length / (performance.now() - startMs);
say(JSON.stringify({ perSecond, p99Ms: latenciesMs[Math.floor(0.99 * latenciesMs.length)] }));
await input.read();
await Promise.all(pool.map((client) => client.close()));
