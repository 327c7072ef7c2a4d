/**
 * The CPU time of one caller's put in a store on a Deno KV file, beside Deno KV's own `set`.
 *
 * deno task bench deno_kv_puts [--puts N] [--rounds N]
 *
 * Values have 250 bytes, and the first round is discarded. The row "floor" is the commit that the
 * store needs for a put: one check and two sets.
 */
import process from "node:process";
import type * as Serverless from "../src/entries/serverless.ts";
import { tempDirectory } from "../tests/support/temp_directory.ts";
import { integerFlag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { importInstalled } from "./support/installed_library.ts";
import { compared } from "./support/ratios.ts";

const KEY_COUNT = 100;
const TTL_SECONDS = 3_600;
const VALUE = "v".repeat(250);
const putCount = integerFlag("puts", 2_000);
const { openStore } = await importInstalled<typeof Serverless>("@kvorum/kvorum/serverless");

const directory = tempDirectory();
using plain = await Deno.openKv(`${directory}/plain`);
using log = await Deno.openKv(`${directory}/log`);
using kv = await Deno.openKv(`${directory}/store`);
await using store = await openStore({ kv });

let versionstamp: string | null = null;
let entryCount = 0;

async function append(): Promise<void> {
  const result = await log.atomic().check({ key: ["tip"], versionstamp })
    .set(["tip"], ++entryCount).set(["entry", entryCount], VALUE).commit();
  if (!result.ok) throw new Error("The only writer of a log met a conflict");
  versionstamp = result.versionstamp;
}

type Put = (key: string) => Promise<unknown>;

const set: Put = (key) => plain.set([key], VALUE);
const ROWS: Readonly<Record<string, readonly [Put, Put]>> = {
  "floor": [append, set],
  "put": [(key) => store.client.put(key, VALUE), set],
  "put with a TTL": [
    (key) => store.client.put(key, VALUE, { ttlSeconds: TTL_SECONDS }),
    (key) => plain.set([key], VALUE, { expireIn: 1_000 * TTL_SECONDS }),
  ],
};

async function microsecondsOf(put: Put): Promise<number> {
  const before = process.cpuUsage();
  for (let at = 0; at < putCount; at++) await put(`keys/${at % KEY_COUNT}`);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / putCount;
}

say("CPU µs per put, Kvorum / Deno KV");
for (const [name, [own, peer]] of Object.entries(ROWS)) {
  const [owns, peers]: number[][] = [[], []];
  while (owns.length <= integerFlag("rounds", 5)) {
    owns.push(await microsecondsOf(own));
    peers.push(await microsecondsOf(peer));
  }
  say(`${name.padEnd(16)} ${compared(owns.slice(1), peers.slice(1))}`);
}
