/**
 * The bytes that an instance reads to catch up with a busy store, on PostgreSQL and SQLite, and the
 * puts per second beside the previous release.
 *
 * deno task bench catch_up [--only bytes|puts] [--megabytes N,…] [--mbits N] [--rounds N]
 * [--seconds N]
 *
 * All instances run in this process. One overwrites random keys with 1 MB a second. The bytes are
 * those that the adapter returns, delayed as by a link of `--mbits` (default 100); PostgreSQL sends
 * twice as many, in hexadecimal. `--only puts` takes about 90 s. Needs PostgreSQL and the
 * repository's history.
 *
 * The target for opening is 1.5 times the store plus the writes meanwhile, and for a `get` twice
 * those writes.
 */
import { randomBytes, randomInt } from "node:crypto";
import { type SharedDatabase, status, type Store } from "../src/entries/serverless.ts";
import { payloadBytes } from "../tests/backend/serverless/network.ts";
import { PostgresServer } from "../tests/backend/serverless/postgres_server.ts";
import { sleep } from "../tests/support/sleep.ts";
import { PREVIOUS } from "../tests/upgrade/releases.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { alternate, CURRENT, previousRelease, type Release } from "./support/postgres_instances.ts";
import { compared } from "./support/ratios.ts";

type Connect = (release: Release, name: string) => SharedDatabase;

const VALUE_BYTES = 100_000;
const PUT_INTERVAL_MS = 100;
const IDLE_MS = 5_000;
/** Leaves room for the history of the largest store. */
const quotaBytes = 256 * 1_048_576;
const LOADS = [
  { instances: 1, callers: 1, valueBytes: 100 },
  { instances: 4, callers: 1, valueBytes: 100 },
  { instances: 1, callers: 64, valueBytes: 1_000 },
];

const only = flag("only", "");
const sizes = flag("megabytes", "10,100").split(",").map(Number);
const bytesPerMs = 125 * Number(flag("mbits", "100"));
const rounds = Number(flag("rounds", "3"));
const seconds = Number(flag("seconds", "1"));
let storeCount = 0;

/** Counts the bytes that a database returns, and delays them. */
function metered(database: SharedDatabase, meter: { readBytes: number }): SharedDatabase {
  const receive = async <T>(result: T) => {
    meter.readBytes += payloadBytes(result);
    await sleep(payloadBytes(result) / bytesPerMs);
    return result;
  };
  const { read, getObjects } = database;
  database.read = (index) => read.call(database, index).then(receive);
  database.getObjects = (names) => getObjects.call(database, names).then(receive);
  return database;
}

/** Returns the number of keys. */
async function fill({ client }: Store, megabytes: number): Promise<number> {
  const keyCount = 1e6 * megabytes / VALUE_BYTES;
  for (let i = 0; i < keyCount; i++) await client.put(`large/${i}`, randomBytes(VALUE_BYTES));
  return keyCount;
}

async function reportBytes(connect: Connect, megabytes: number): Promise<void> {
  const name = `store${storeCount++}`;
  await using writer = await CURRENT.openStore({ database: connect(CURRENT, name), quotaBytes });
  const keyCount = await fill(writer, megabytes);
  const { dbBytesInUse: storeBytes } = await status(writer.client);
  const meter = { readBytes: 0, writtenBytes: 0 };
  const report = (what: string, targetBytes: number) => {
    const [read, written, target] = [meter.readBytes, meter.writtenBytes, targetBytes]
      .map((bytes) => (bytes / 1e6).toFixed(1));
    say(`  ${megabytes} MB, ${what}: ${read} MB read, ${written} MB written, target ${target} MB`);
    meter.readBytes = meter.writtenBytes = 0;
  };
  let isOver = false;
  const write = async () => {
    for (let dueMs = performance.now(); !isOver; dueMs += PUT_INTERVAL_MS) {
      await sleep(Math.max(0, dueMs - performance.now()));
      await writer.client.put(`large/${randomInt(keyCount)}`, randomBytes(VALUE_BYTES));
      meter.writtenBytes += VALUE_BYTES;
    }
  };
  const read = async () => {
    const database = metered(connect(CURRENT, name), meter);
    await using reader = await CURRENT.openStore({ database, quotaBytes });
    report("open", 1.5 * storeBytes + meter.writtenBytes);
    await sleep(IDLE_MS);
    await reader.client.get("large/0");
    report("get after 5 idle seconds", 2 * meter.writtenBytes);
  };
  await Promise.all([write(), read().finally(() => isOver = true)]);
}

/** The puts per second into a store of the first size. */
async function putRate(
  connect: Connect,
  release: Release,
  load: typeof LOADS[number],
): Promise<number> {
  await using resources = new AsyncDisposableStack();
  const name = `store${storeCount++}`;
  const open = async () =>
    resources.use(await release.openStore({ database: connect(release, name), quotaBytes }));
  const stores = [await open()];
  await fill(stores[0], sizes[0]);
  while (stores.length < load.instances) stores.push(await open());
  const value = randomBytes(load.valueBytes);
  const startMs = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: load.instances * load.callers }, async (_, caller) => {
    const { client } = stores[caller % stores.length];
    for (; performance.now() < startMs + 1_000 * seconds; count++) {
      await client.put(`${caller}`, value);
    }
  }));
  return 1_000 * count / (performance.now() - startMs);
}

await using server = await PostgresServer.create();
const databases: Record<string, Connect> = {
  PostgreSQL: (release, name) => release.postgresDatabase(server.url, { name }),
  SQLite: (release, name) => release.sqliteDatabase(`${server.directory}/${name}.db`),
};
const previous = only === "bytes" ? null : await previousRelease();
for (const [kind, connect] of Object.entries(databases)) {
  say(kind);
  for (const megabytes of only === "puts" ? [] : sizes) await reportBytes(connect, megabytes);
  if (previous === null) continue;
  for (const load of LOADS) {
    const sides = [CURRENT, previous].map((release) => () => putRate(connect, release, load));
    const [ours, theirs] = await alternate(sides, rounds);
    const title = `${load.instances} instances x ${load.callers} callers, ${load.valueBytes} bytes`;
    say(`  ${title}: puts/s, this checkout / ${PREVIOUS}  ${compared(ours, theirs)}`);
  }
}
