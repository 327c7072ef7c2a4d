import { assertEquals, assertRejects } from "@std/assert";
import * as kvorum from "../../../../src/client/mod.ts";
import { withClient } from "../fixture.ts";

const { compare, KvorumError, Lock, Session, transact } = kvorum;
const test = (name: string, run) => Deno.test(name, () => withClient(run));

const inSession = (acquire) => async (client, run) => {
  await using session = await Session.open(client);
  await using held = await acquire(session);
  await run(held);
};

const HOLDERS = {
  "lock()": (client, run) => kvorum.lock(client, "job", run),
  "tryLock()": (client, run) => kvorum.tryLock(client, "job", run),
  "semaphore()": (client, run) => kvorum.semaphore(client, "job", { permits: 2 }, run),
  "lead()"(client, run) {
    const stop = new AbortController();
    const once = (held) => run(held).finally(() => stop.abort());
    return kvorum.lead(client, "job", { signal: stop.signal }, once);
  },
  "Lock": inSession((session) => Lock.acquire(session, "job")),
  "ReadLock": inSession((session) => kvorum.ReadLock.acquire(session, "job")),
  "Leadership": inSession((session) => kvorum.Leadership.campaign(session, "job", "")),
};

for (const [name, hold] of Object.entries(HOLDERS)) {
  test(`the fence of ${name} holds until the release`, async ({ client }) => {
    const holds = async (fence) => (await client.txn().when(fence).commit()).succeeded;
    let fence, during;
    await hold(client, async (held) => void (during = await holds(fence = held.fence)));
    assertEquals({ during, after: await holds(fence) }, { during: true, after: false });
  });
}

test("transact() retries a conflict, but not a failed condition", async ({ client, sessions }) => {
  const [session] = await sessions(1);
  const held = await Lock.acquire(session, "job");
  let attempts = 0;
  const increment = (disturb) =>
    transact(client, async (memory) => {
      memory.put("count", `${Number((await memory.get("count"))?.text() ?? 0) + 1}`);
      if (attempts++ % 2 === 0) await disturb();
    }, { when: [held.fence, compare.missing("frozen")] });
  await increment(() => client.put("count", "10"));
  assertEquals(
    { attempts, count: (await client.get("count")).text() },
    { attempts: 2, count: "11" },
  );
  const error = await assertRejects(() => increment(() => held.release()), KvorumError);
  assertEquals(
    { code: error.code, attempts, count: (await client.get("count")).text() },
    { code: "FAILED_PRECONDITION", attempts: 3, count: "11" },
  );
});

test("transact() refuses a missing fence instead of writing without it", async ({ client }) => {
  for (const when of [undefined, null, [undefined], compare.exists("a"), [{ key: "a" }]]) {
    const write = () => transact(client, (memory) => memory.put("a", ""), { when });
    await assertRejects(write, TypeError, "Invalid when");
  }
  assertEquals(await client.get("a"), null);
});
