import { assert, assertEquals } from "@std/assert";
import { lead, lock, Queue, schedule, semaphore, work } from "../../../../src/entries/client.ts";
import { countBelow, until, watched, withClient } from "../fixture.ts";

/** Each runs a function while holding the name `x`. */
const RECIPES = {
  lock: (client, run) => lock(client, "x", run),
  semaphore: (client, run) => semaphore(client, "x", { permits: 1 }, run),
  lead: (client, run) => lead(client, "x", run),
  schedule: (client, run) => schedule(client, "x", { everySeconds: 0.1 }, run),
  work: (client, run) => new Queue(client, "x").enqueue("job").then(() => work(client, "x", run)),
};

for (const [name, start] of Object.entries(RECIPES)) {
  Deno.test(`close() aborts the function of ${name}(), and releases once it has returned`, () =>
    withClient(async ({ client, connect, pass }) => {
      const closing = connect();
      const finish = Promise.withResolvers();
      let held;
      const running = start(closing, (given) => (held = given, finish.promise));
      await until(async () => (await pass(100), held !== undefined));
      const closed = closing.close();
      assert(held.signal.aborted);
      await pass(500);
      assertEquals((await client.get(held.key)).createRevision, held.token);
      finish.resolve();
      await Promise.all([closed, running]);
      await client.delete("__x/.rule");
      assertEquals([await client.leases.list(), await countBelow(client, "__x/")], [[], 0]);
    }));

  Deno.test(`close() inside the function of ${name}() returns, and leaves the lease to expire`, () =>
    withClient(async ({ client, connect, pass }) => {
      const closing = connect();
      let isHeld;
      const running = watched(start(closing, async ({ key }) => {
        await closing.close();
        isHeld = await client.get(key) !== null;
      }));
      await until(async () => (await pass(100), running.isSettled));
      assertEquals(isHeld, true);
    }));
}
