/** A scenario of the simulations: the replaced snapshots of a busy store fill its database. */
import { assertEquals, assertLess, assertStringIncludes } from "@std/assert";
import { DatabaseRejectedError } from "../../../src/backend/serverless/errors.ts";
import type { Store } from "../../../src/host/serverless/mod.ts";
import type { Deployment } from "./deployment.ts";
import { payloadBytes } from "./network.ts";

const VALUE = new Uint8Array(100_000);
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

/** Writes must resume without an operator, and a new instance must find exactly those acknowledged. */
export async function outlastFullDatabase(
  it: Deployment,
  open: () => Promise<Store>,
): Promise<void> {
  const { client } = await open();
  limitSpace(it, it.world.prng.between(0, 5 * VALUE.length));
  let written = 0;
  for (let attempt = 0; written < 8; attempt++) {
    assertLess(attempt, 12, "Writes do not resume");
    await client.put(`full/${attempt}`, VALUE)
      .then(() => written++, (error) => assertStringIncludes(error.message, FULL));
    await it.sleep(500);
  }
  const { count } = await (await open()).client.range({ prefix: "full/" }, { countOnly: true });
  assertEquals(count, written);
}
