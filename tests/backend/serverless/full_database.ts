/** A scenario of the simulations: the replaced snapshots of a busy store fill its database. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { DatabaseRejectedError } from "../../../src/backend/serverless/errors.ts";
import type { Store } from "../../../src/host/serverless/mod.ts";
import type { Deployment } from "./deployment.ts";
import { payloadBytes } from "./network.ts";

const VALUE = new Uint8Array(100_000);
const WRITES = 8;
const ATTEMPTS_MAX = 12;
const FULL = "the disk is full";

/** Leaves the database this much space for further entries and objects. */
function limitSpace({ database }: Deployment, freeBytes: number): void {
  const usedBytes = () =>
    payloadBytes([...database.entries.values(), ...database.objects.values()]);
  const capacityBytes = usedBytes() + freeBytes;
  for (const method of ["append", "putObject"]) {
    const write = database[method].bind(database);
    database[method] = (...args) =>
      usedBytes() + payloadBytes(args) > capacityBytes
        ? Promise.reject(new DatabaseRejectedError(FULL))
        : write(...args);
  }
}

/** Whether the database holds a snapshot or an entry that its current snapshot has replaced. */
function hasReplacedData({ database: { pointer, entries, objects } }: Deployment): boolean {
  const isOlder = (name) => name.includes("/manifest-") && parseInt(name) < pointer.generation;
  return entries.has(pointer.index) || [...objects.keys()].some(isOlder);
}

/**
 * Writes must resume without an operator, until the current snapshot and its log fill the database.
 * A new instance must then find as many keys as were acknowledged.
 */
export async function outlastFullDatabase(
  it: Deployment,
  open: () => Promise<Store>,
): Promise<void> {
  const { client } = await open();
  limitSpace(it, it.world.prng.between(0, 5 * VALUE.length));
  let written = 0;
  for (let attempt = 0; attempt < ATTEMPTS_MAX && written < WRITES; attempt++) {
    await client.put(`full/${attempt}`, VALUE)
      .then(() => written++, (error) => assertStringIncludes(error.message, FULL));
    await it.sleep(500);
  }
  assert(written === WRITES || !hasReplacedData(it), "Writes do not resume");
  const { count } = await (await open()).client.range({ prefix: "full/" }, { countOnly: true });
  assertEquals(count, written);
}
