/**
 * What a journal costs a put, how long listings and reverts take, and the rows that a Durable
 * Object writes with a full journal.
 *
 * deno task bench journal [--parts puts,reads,rows] [--rounds N]
 *
 * Puts run on a member in this process, with its log in memory, so that no disk or network hides
 * the journal's share. Stores with and without a journal alternate, and the first round is
 * discarded. Values have 100 bytes. The part `rows` needs workerd.
 */
import process from "node:process";
import type * as Main from "../mod.ts";
import type * as Embedded from "../src/entries/embedded.ts";
import { memoryLogStore } from "../src/storage/memory/memory_log_store.ts";
import { Workerd } from "../tests/integrations/cloudflare/workerd.ts";
import { bundleProgram } from "../tests/support/bundle_program.ts";
import { sleep } from "../tests/support/sleep.ts";
import { flag, integerFlag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { importInstalled } from "./support/installed_library.ts";
import { compared } from "./support/ratios.ts";

const { keepChanges, listChanges, op, revert } = await importInstalled<typeof Main>(
  "@kvorum/kvorum",
);
const { InProcessMember } = await importInstalled<typeof Embedded>("@kvorum/kvorum/embedded");

const MIB = 1_048_576;
const FLAGS = { prefix: "flags/" };
const parts = flag("parts", "puts,reads,rows").split(",");
const roundCount = integerFlag("rounds", 7);

const valueOf = (n: number) => `${n}`.padEnd(100);

/** The CPU time of one put, in microseconds. */
async function putMicroseconds(client: Main.KvorumClient, callers: number, count: number) {
  let next = 0;
  const before = process.cpuUsage();
  await Promise.all(Array.from({ length: callers }, async () => {
    while (next < count) await client.put(`flags/${next % 1_000}`, valueOf(next++));
  }));
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}

async function measurePuts(callers: number, count: number): Promise<void> {
  const costs = { journaled: [] as number[], plain: [] as number[] };
  const names = ["journaled", "plain"] as const;
  for (let round = 0; round <= roundCount; round++) {
    for (const name of round % 2 === 0 ? names : names.toReversed()) {
      await using member = await InProcessMember.open({ storage: memoryLogStore() });
      await using client = member.connect();
      if (name === "journaled") await keepChanges(client, FLAGS.prefix);
      const cost = await putMicroseconds(client, callers, count);
      if (round > 0) costs[name].push(cost);
    }
  }
  const title = `CPU µs per put of ${callers} callers, with / without a journal`;
  say(`${title}: ${compared(costs.journaled, costs.plain, 1)}`);
}

async function writeAll(client: Main.KvorumClient, keyCount: number, n: number): Promise<number> {
  let revision = 0;
  for (let at = 0; at < keyCount; at += 100) {
    const puts = Array.from({ length: 100 }, (_, i) => op.put(`flags/${at + i}`, valueOf(n)));
    ({ revision } = await client.txn().do(...puts).commit());
  }
  return revision;
}

async function measureReads(keyCount: number): Promise<void> {
  await using member = await InProcessMember.open({ storage: memoryLogStore() });
  await using client = member.connect();
  await keepChanges(client, FLAGS.prefix, { bytes: 4 * MIB });
  const times = new Map<string, number[]>();
  const time = async (name: string, run: () => Promise<unknown>) => {
    const startMs = performance.now();
    await run();
    times.set(name, [...times.get(name) ?? [], performance.now() - startMs]);
  };
  for (let round = 0; round < roundCount; round++) {
    const to = await writeAll(client, keyCount, 2 * round);
    await writeAll(client, keyCount, 2 * round + 1);
    await time("list", () => listChanges(client, FLAGS, { limit: keyCount }));
    await time("revert by history", () => revert(client, FLAGS, { to }));
    await client.compact(await writeAll(client, keyCount, 2 * round + 1));
    await time("revert by journal", () => revert(client, FLAGS, { to }));
  }
  for (const [name, all] of times) {
    const medianMs = all.toSorted((a, b) => a - b)[all.length >> 1];
    say(`${name}, ${keyCount} keys: ${medianMs.toFixed(1)} ms`);
  }
}

async function measureRows(): Promise<void> {
  const worker = new URL("../tests/integrations/cloudflare/costs_worker.js", import.meta.url);
  await using workerd = await Workerd.start(await bundleProgram(worker), { Store: "Store" });
  const count = 2_000;
  const lines = await Promise.all([0, 1, 4].map(async (mib) => {
    const run = (action: string, parameters: object = {}) =>
      workerd.run(action, `Store/journal${mib}`, JSON.stringify(parameters));
    await run("fillJournal", { bytes: mib * MIB });
    await sleep(4_000);
    const before = await run("meter");
    for (let n = 0; n < count; n++) await Promise.all([run("use", { use: "put", n }), sleep(20)]);
    await sleep(4_000);
    const rows = ((await run("meter")).rows - before.rows) / count;
    return `rows written per put, with a full journal of ${mib} MiB: ${rows.toFixed(2)}`;
  }));
  for (const line of lines) say(line);
}

if (parts.includes("puts")) {
  await measurePuts(1, 10_000);
  await measurePuts(64, 100_000);
}
if (parts.includes("reads")) {
  await measureReads(100);
  await measureReads(4_000);
}
if (parts.includes("rows")) await measureRows();
