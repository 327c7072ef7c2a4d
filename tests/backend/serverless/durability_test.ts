/**
 * Entries that are readable before they are durable, and freezes inside a read, in virtual time.
 */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { type Append, EMPTY_TIP, type Mail } from "../../../src/backend/serverless/database.ts";
import { decodeEntry } from "../../../src/backend/serverless/entry.ts";
import { DatabaseUnavailableError } from "../../../src/backend/serverless/errors.ts";
import { connect, OutcomeUnknownError } from "../../../src/client/mod.ts";
import { Deployment, type Instance, NEAR } from "./deployment.ts";

const FAR = { requestMs: 40, responseMs: 40 };

function simulated(name: string, scenario: (it: Deployment) => Promise<void>, hasClock = false) {
  Deno.test(`SharedLog ${name}`, () => new Deployment(1, hasClock).run(scenario));
}

/** From the first append that `starts` selects, durable commits become readable and then fail. */
function failSyncs({ database }: Deployment, starts: (append: Append) => boolean = () => true) {
  const [append, post] = [database.append.bind(database), database.post.bind(database)];
  let isFailing = false;
  database.append = async (request) => {
    const appended = await append(request);
    isFailing ||= appended !== null && starts(request);
    if (isFailing && appended !== null) throw new Error("sync failed");
    return appended;
  };
  database.post = async (mail) => {
    await post(mail);
    if (isFailing && mail.isBarrier) throw new Error("sync failed");
  };
  return { heal: () => Object.assign(database, { append, post }) };
}

async function writeUntilMailIsTaken(instance: Instance): Promise<void> {
  let count = 0;
  // The revision jumps when an entry holds another instance's write too.
  do await instance.put("near", `${++count}`); while (
    instance.log.machine.store.revision === count + 1
  );
}

simulated("does not acknowledge a readable entry while no commit succeeds", async (it) => {
  const a = await it.start();
  failSyncs(it);
  await assertRejects(() => a.put("k", "unknown"), DatabaseUnavailableError);
  assertEquals(a.log.machine.store.revision, 2);
});

simulated("acknowledges a readable entry, once, after a later commit", async (it) => {
  const a = await it.start();
  const { heal } = failSyncs(it);
  const healed = it.sleep(300).then(heal).then(() => it.world.nowMs);
  assertEquals(await a.put("k", "v"), 2);
  assert(it.world.nowMs > await healed);
  assertEquals(await a.put("k", "next"), 3);
});

simulated("does not acknowledge mail that another instance failed to sync", async (it) => {
  const near = await it.start();
  const far = await it.start({ fate: () => FAR });
  failSyncs(it, ({ bytes }) => decodeEntry(bytes).batches.length > 1);
  const busy = assertRejects(async () => {
    for (;;) await near.put("near", "v");
  }, DatabaseUnavailableError);
  await assertRejects(() => far.put("far", "unknown"), DatabaseUnavailableError);
  await busy;
  assertEquals(await (await it.start()).get("far"), "unknown");
});

simulated("does not confirm mail on a database that has lost it meanwhile", async (it) => {
  const { database } = it;
  const near = await it.start();
  const far = await it.start({
    fate(method, mail) {
      if (method === "post" && (mail as Mail).isBarrier) {
        database.entries.clear();
        database.tip = EMPTY_TIP;
      }
      return FAR;
    },
  });
  writeUntilMailIsTaken(near);
  await assertRejects(() => far.put("far", "lost"));
  assertStringIncludes(`${await far.log.closed}`, "failed over");
});

simulated("confirms mail with a commit of its own if no later entry does", async (it) => {
  const [near, far] = [await it.start(), await it.start({ fate: () => FAR })];
  writeUntilMailIsTaken(near);
  await far.put("far", "v");
  assertEquals(far.calls.slice(-2), ["post", "read"]);
  await near.get("far");
  await near.put("near", "v");
  assertEquals(it.database.mail.size, 0);
});

simulated("needs no commit of its own to confirm mail beside a busy instance", async (it) => {
  let barrierCount = 0;
  const near = await it.start();
  const other = await it.start({
    fate(method, mail) {
      if (method === "post" && (mail as Mail).isBarrier) barrierCount++;
      return { requestMs: 5, responseMs: 5 };
    },
  });
  let isBusy = true;
  const busy = (async () => {
    while (isBusy) await near.put("near", "v");
  })();
  for (let i = 0; i < 20; i++) await other.put("other", "v");
  isBusy = false;
  await busy;
  assertEquals([other.calls.filter((call) => call === "post").length, barrierCount], [20, 0]);
});

simulated(
  "does not return a retry's stored result from a database that is read-only",
  async (it) => {
    const a = await it.start();
    const { database } = it;
    const append = database.append.bind(database);
    database.append = async (request) => {
      await append(request);
      database.isReadOnly = true;
      throw new Error("sync failed");
    };
    const client = connect(() => a.stack.sockets.connect(), { clock: a.clock, prng: a.log.prng });
    await assertRejects(() => client.put("k", "v"), OutcomeUnknownError);
  },
);

simulated("expires a lease before a write after a freeze inside a read", async (it) => {
  let isArmed = false;
  const a = await it.start({
    fate(method) {
      if (method === "read" && isArmed) a.clock.pause(3_300);
      isArmed = false;
      return NEAR;
    },
  });
  await a.putFor("leased", 2);
  isArmed = true;
  await a.get("other");
  await a.put("other", "v");
  assertEquals(a.log.machine.leases.size, 0);
}, true);

simulated("expires a lease before a write after a slow first read", async (it) => {
  await (await it.start()).putFor("leased", 2);
  let responseMs = 3_300;
  const a = await it.start({
    fate: (method) => method === "read" ? { ...NEAR, responseMs } : NEAR,
  });
  responseMs = 4;
  await a.put("other", "v");
  assertEquals(a.log.machine.leases.size, 0);
}, true);

simulated("expires a lease before a write after its monotonic clock has stopped", async (it) => {
  const a = await it.start();
  await a.putFor("leased", 2);
  await it.sleep(3_300);
  a.clock.jump(-3_300, 0);
  await a.put("other", "v");
  assertEquals(a.log.machine.leases.size, 0);
}, true);
