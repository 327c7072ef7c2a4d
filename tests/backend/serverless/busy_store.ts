/** A scenario of the simulations: instances behind slow links catch up with a large, busy store. */
import { assert, assertEquals } from "@std/assert";
import type { Store } from "../../../src/host/serverless/mod.ts";
import type { Deployment } from "./deployment.ts";

const VALUE = new Uint8Array(100_000);
/** The writer puts 1 MB a second. */
const PUT_INTERVAL_MS = 100;
const CATCH_UP_MS_MAX = 20_000;

/** @param open Opens an instance whose link has this bandwidth. */
export async function catchUpWithBusyStore(
  it: Deployment,
  open: (bytesPerMs: number) => Promise<Store>,
): Promise<void> {
  const { clock, world: { prng } } = it;
  const keyCount = prng.between(80, 120);
  const bytesPerMs = prng.between(3_000, 5_000);
  const { client: writer } = await open(Infinity);
  for (let i = 0; i < keyCount; i++) await writer.put(`large/${i}`, VALUE);
  const idle = await open(bytesPerMs);

  const idleMs = prng.between(3_000, 8_000);
  const endMs = clock.nowMs() + idleMs + CATCH_UP_MS_MAX;
  let hasCaughtUp = false;
  let revision = 0;
  const write = async () => {
    // Overwrites all over the store make a compaction replace most segments.
    const compactedAt = prng.between(0, 200);
    for (let i = 0; !hasCaughtUp; i++) {
      assert(clock.nowMs() < endMs, "An instance does not catch up with a busy store");
      const putting = writer.put(`large/${prng.between(0, keyCount)}`, VALUE);
      [{ revision }] = await Promise.all([putting, it.sleep(PUT_INTERVAL_MS)]);
      if (i === compactedAt) await writer.compact(revision);
    }
  };
  const read = async ({ client }: Store) => {
    const acknowledged = revision;
    const options = { keysOnly: true, deadlineMs: CATCH_UP_MS_MAX };
    const result = await client.range({ prefix: "large/" }, options);
    assert(result.revision >= acknowledged, "A read was stale");
    assertEquals(result.kvs.length, keyCount);
  };
  const catchUp = async () => {
    await it.sleep(idleMs);
    await Promise.all([read(idle), open(bytesPerMs).then(read)]);
    hasCaughtUp = true;
  };
  await Promise.all([write(), catchUp()]);
  await read(await open(Infinity));
}
