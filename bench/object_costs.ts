/**
 * What Cloudflare bills for each use of a store in a Durable Object, counted in local workerd:
 * requests, alarms, and rows written and read. Rows include alarms, checkpoints, the trimming of
 * the log and the later expiry of keys. Each use has its own object, and runs about 50 times a
 * second with TTLs of 2 s. Rare jobs and scheduled runs come four times a second, so that none
 * shares an alarm or a commit.
 *
 * deno task bench object_costs [--count N]
 */
import { Workerd } from "../tests/integrations/cloudflare/workerd.ts";
import { bundleProgram } from "../tests/support/bundle_program.ts";
import { sleep } from "../tests/support/sleep.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";

const TTL_SECONDS = 2;
/** Covers the last TTL, its allowance for clock skew, and the checkpoint that follows. */
const SETTLE_MS = 4_000;
const PAUSE_MS = 20;
const RARE_PAUSE_MS = 250;
const count = Number(flag("count", "2000"));

const worker = new URL("../tests/integrations/cloudflare/costs_worker.js", import.meta.url);
await using workerd = await Workerd.start(await bundleProgram(worker), { Store: "Store" });
const run = (action: string, name: string, parameters: object = {}) =>
  workerd.run(action, `Store/${name}`, JSON.stringify(parameters));
const COLUMNS = ["requests", "alarms", "rows", "read"];

type Meter = Record<string, number>;

function lineOf(title: string, before: Meter, after: Meter, useCount: number): string {
  const cells = COLUMNS.map((name) => ((after[name] - before[name]) / useCount).toFixed(2));
  return title.padEnd(44) + cells.map((cell) => cell.padStart(9)).join("");
}

async function measure(use: string, name: string, pauseMs = PAUSE_MS): Promise<string> {
  const useCount = Math.ceil(count * PAUSE_MS / pauseMs);
  await run("use", name, { use, n: -1, ttlSeconds: TTL_SECONDS });
  await sleep(RARE_PAUSE_MS);
  const before = await run("meter", name);
  for (let n = 0; n < useCount; n++) {
    await Promise.all([run("use", name, { use, n, ttlSeconds: TTL_SECONDS }), sleep(pauseMs)]);
  }
  await sleep(SETTLE_MS);
  // This read expires the last keys, as the purging alarm would an hour later.
  await run("use", name, { use: "get" });
  const after = await run("meter", name);
  after.requests--;
  return lineOf(pauseMs === PAUSE_MS ? use : `${use}, rare`, before, after, useCount);
}

async function measureSchedule(): Promise<string> {
  await run("use", "scheduled", { use: "get" });
  await sleep(SETTLE_MS);
  const before = await run("meter", "scheduled");
  await sleep(count * PAUSE_MS);
  const after = await run("meter", "scheduled");
  return lineOf("scheduled run", before, after, after.runs - before.runs);
}

const uses: string[] = await run("uses", "any");
say("per use".padEnd(44) + COLUMNS.map((name) => name.padStart(9)).join(""));
const measuring = uses.map((use, at) => measure(use, `use${at}`));
for (const line of await Promise.all(measuring)) say(line);
const job = uses.find((use) => use.startsWith("job"))!;
for (const line of await Promise.all([measure(job, "rare", RARE_PAUSE_MS), measureSchedule()])) {
  say(line);
}
