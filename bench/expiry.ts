/**
 * The CPU of one increment on a SQLite store, while other counters expire one after another. The
 * store also holds many logins, which are either permanent or expire in ten days.
 *
 * deno task bench expiry [--keys N] [--rounds N]
 */
import process from "node:process";
import { op } from "../mod.ts";
import { sqliteDatabase } from "../src/backend/serverless/adapters/sqlite/mod.ts";
import { sleep } from "../src/base/sleep.ts";
import { openStore } from "../src/host/serverless/mod.ts";
import { PLATFORM_CLOCK } from "../src/platform/clock.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { compared } from "./support/ratios.ts";

const keyCount = Number(flag("keys", "300000"));
const rounds = Number(flag("rounds", "3"));
const COUNTER_TTL = { ttlSeconds: 2 };
const WARM_UP_MS = 3_000;
const MEASURED_MS = 3_000;
const PUTS_PER_TXN = 100;

/** Returns the median microseconds of CPU per increment. */
async function measure(logins: { ttlSeconds?: number }): Promise<number> {
  const directory = await Deno.makeTempDir();
  const store = await openStore({ database: sqliteDatabase(`${directory}/store.db`) });
  const { client } = store;
  for (let first = 0; first < keyCount; first += PUTS_PER_TXN) {
    const put = (_: unknown, at: number) => op.put(`logins/${first + at}`, "user", logins);
    await client.txn().do(...Array.from({ length: PUTS_PER_TXN }, put)).commit();
  }
  const costs: number[] = [];
  const startMs = performance.now();
  for (let count = 0; performance.now() < startMs + WARM_UP_MS + MEASURED_MS; count++) {
    const before = process.cpuUsage();
    await client.increment(`limits/${count}`, COUNTER_TTL);
    const { user, system } = process.cpuUsage(before);
    if (performance.now() > startMs + WARM_UP_MS) costs.push(user + system);
    await sleep(PLATFORM_CLOCK, 2);
  }
  await store.close();
  await Deno.remove(directory, { recursive: true });
  return costs.sort((a, b) => a - b)[costs.length >> 1];
}

const [permanent, expiring]: number[][] = [[], []];
for (let round = 0; round < rounds; round++) {
  permanent.push(await measure({}));
  expiring.push(await measure({ ttlSeconds: 864_000 }));
}
say(`µs of CPU per increment beside ${keyCount} expiring keys, and beside permanent ones:`);
say(compared(expiring, permanent));
