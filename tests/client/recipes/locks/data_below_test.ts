/** A waiter does not receive the deletions of data that lies between the entries of its line. */
import { assertEquals, assertLessOrEqual } from "@std/assert";
import { lock, op, semaphore } from "../../../../src/client/mod.ts";
import { LEASE } from "../../../../src/proto/lease.ts";
import { countBelow, until, watched, withClient } from "../fixture.ts";

const BATCH = 20;
/** These keys are spread over the range of the entries, which are named in hexadecimal. */
const dataKeys = (round) =>
  Array.from({ length: BATCH }, (_, i) => `l/${(i % 16).toString(16)}-data/${round}/${i}`);

/** Counts the streams that a client opens, and the events that they deliver. */
function countEvents({ transport }) {
  const counts = { streams: 0, events: 0 };
  const { open } = transport;
  transport.open = (...args) => {
    const stream = open.apply(transport, args);
    counts.streams++;
    const next = async () => {
      const response = await stream.next();
      counts.events += response?.events?.length ?? 0;
      return response;
    };
    return { next, send: (request) => stream.send(request), cancel: () => stream.cancel() };
  };
  return counts;
}

const RECIPES = {
  lock: (client, run) => lock(client, "l", run),
  semaphore: (client, run) => semaphore(client, "l", { permits: 1 }, run),
};

for (const [name, hold] of Object.entries(RECIPES)) {
  for (const isThereFirst of [true, false]) {
    Deno.test(`${name}() does not watch the data below its name (older: ${isThereFirst})`, () =>
      withClient(async ({ client, connect }) => {
        const rounds = Array.from({ length: 20 }, (_, round) => dataKeys(round));
        const fill = async () => {
          for (const keys of rounds) {
            await client.txn().do(...keys.map((it) => op.put(it, ""))).commit();
          }
        };
        // The holder's key sorts before all the data.
        const { id: lease } = await client.call(
          LEASE.LeaseGrant,
          () => ({ ttl: 60, id: -1n }),
          (it) => it,
        );
        await client.put("l/-1", "", { lease });
        if (isThereFirst) await fill();
        const waiter = connect();
        const counts = countEvents(waiter);
        const waiting = hold(waiter, () => "held");
        await until(() => counts.streams > 0);
        if (!isThereFirst) await fill();
        for (const keys of rounds) {
          await client.txn().do(...keys.map((it) => op.delete(it))).commit();
        }
        const state = watched(waiting);
        assertEquals([await countBelow(client, "l/"), state.isSettled], [2, false]);
        await client.leases.revoke(lease);
        assertEquals(await waiting, "held");
        assertLessOrEqual(counts.events, isThereFirst ? 1 : 2 * BATCH);
      }));
  }
}
