import { assertEquals } from "@std/assert";
import { Lock, Presence, ReadLock } from "../../src/client/mod.ts";
import { findLocks } from "../../src/dashboard/locks/locks.ts";
import { countBelow, until, withClient } from "../client/recipes/fixture.ts";

Deno.test("findLocks() lists holders and waiters, and no other key under a lock's name", () =>
  withClient(async ({ client, sessions }) => {
    const [first, second] = await sessions(2);
    await client.put("card/title", "");
    await using _participant = await Presence.join(client, "room");
    const held = await Lock.acquire(first, "card", { label: "Ann" });
    const waiting = Lock.acquire(second, "card");
    await until(async () => await countBelow(client, "card/") === 3);
    for (const session of [first, second]) await ReadLock.acquire(session, "shelf");

    const { items: locks } = await findLocks(client, []);
    assertEquals(
      locks.map(({ name, contenders }) => [name, ...contenders.map(({ isHolder }) => isHolder)]),
      [["card", true, false], ["shelf", true, true]],
    );
    assertEquals(locks[0].contenders.map(({ label }) => label), ["Ann", ""]);
    await held.release();
    assertEquals(locks[0].contenders.map(({ lease, token }) => [lease, token]), [
      [first.lease.toString(16), held.token],
      [second.lease.toString(16), (await waiting).token],
    ]);
  }));
