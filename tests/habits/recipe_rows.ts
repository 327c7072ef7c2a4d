/** Habits with locks, elections, live views and the extras. */
import * as K from "../../mod.ts";
import * as kv from "../../src/extras/deno_kv/mod.ts";
import * as stores from "../../src/integrations/stores/mod.ts";
import { until } from "../client/recipes/fixture.ts";
import { readRows } from "./key_rows.ts";
import { each, SECRET, type Table } from "./row.ts";

const OWNER = { fails: "store.client" };
const GENERATOR = { fails: "generator function" };
const generator = async function* () {};

/** Counts the terms of a lone candidate in two seconds. */
const termsOf = (run) => async ({ client, pass }) => {
  const stop = new AbortController();
  let count = 0;
  const leading = K.lead(client, "l", { signal: stop.signal }, (held) => {
    if (++count === 100) stop.abort();
    return run(count, held, client);
  });
  await until(() => count > 0);
  await pass(2_000);
  stop.abort();
  await pass(300);
  await leading;
  return count > 1 && count <= 12 ? "few" : count;
};

/** The value of a setting whose key has this text. */
const setting = (key, text, fallback) => async ({ client }) => {
  await client.put(key, text);
  const opening = K.liveConfiguration(client, "web/", { on: fallback });
  await using live = await opening.catch(async (error) => {
    await client.delete({ prefix: "web/" });
    throw error;
  });
  return JSON.stringify(live.value.on);
};

/** The number of waiting jobs that a purge leaves, of one. A refusal must leave it too. */
const purged = (options) => async ({ client }) => {
  const queue = new K.Queue(client, "q");
  await queue.enqueue("job");
  const outcome = await queue.purge(options).then(() => "purged", ({ name }) => name);
  return `${outcome} ${(await queue.counts()).waiting}`;
};

const enqueued = (...args) => ({ client }) => new K.Queue(client, "q").enqueue(...args);

async function loaded(store) {
  const unsubscribe = store.subscribe(() => {});
  await until(() => !store.getSnapshot().isLoading);
  const { value } = store.getSnapshot();
  unsubscribe();
  return value.map(({ name }) => name).join();
}

/** The rows. */
export const RECIPE_ROWS: Table = {
  ...each("lock tryLock", (name) => [
    ["no function", ({ client }) => K[name](client, "l"), { fails: "a function" }],
    ["a store", ({ client }) => K[name]({ client }, "l", () => {}), OWNER],
    ["options last", ({ client }) => K[name](client, "l", () => {}, {}), { fails: "a function" }],
    ["{ ifAvailable }", ({ client }) => K[name](client, "l", { ifAvailable: true }, () => {}), {
      fails: "Unknown option",
    }],
    ["an undefined name", ({ client }) => K[name](client, undefined, () => {}), { fails: "name" }],
    ["a generator", ({ client }) => K[name](client, "l", generator), GENERATOR],
    ["a TTL as a number", ({ client }) => K[name](client, "l", 30, () => {}), {
      fails: "ttlSeconds",
    }],
    ["{ ttlSeconds: 0 }", ({ client }) => K[name](client, "l", { ttlSeconds: 0 }, () => {}), {
      fails: "Invalid ttlSeconds",
    }],
  ]),
  semaphore: [
    ["a generator", ({ client }) => K.semaphore(client, "s", { permits: 2 }, generator), GENERATOR],
    ["permits as text", ({ client }) => K.semaphore(client, "s", { permits: "2" }, () => {}), {
      fails: "permits",
    }],
  ],
  ...each(
    "Lock ReadLock WriteLock Leadership Session Barrier Presence",
    "Its only habits are options, which unknown_options_test.ts covers.",
  ),
  schedule: [
    [
      "a generator",
      ({ client }) => K.schedule(client, "s", { everySeconds: 1 }, generator),
      GENERATOR,
    ],
  ],
  ...each("queryLock passBarrier", "It only reads."),
  lead: [
    ["a generator", ({ client }) => K.lead(client, "l", generator), GENERATOR],
    ["a function that returns at once", termsOf(() => {}), {
      gives: "few",
    }],
    [
      "a few handovers",
      termsOf((count, { signal }) =>
        count > 3 && new Promise((resolve) => signal.addEventListener("abort", resolve))
      ),
      {
        gives: "few",
      },
    ],
    [
      "terms that take a while",
      termsOf((_count, _held, { clock }) => new Promise((resolve) => clock.after(200, resolve))),
      { gives: "few" },
    ],
  ],
  ownPartitions: [
    ["a store", ({ client }) => K.ownPartitions({ client }, "p", { count: 2 }, () => {}), OWNER],
    ["no options", ({ client }) => K.ownPartitions(client, "p", () => {}), { fails: "options" }],
    [
      "a generator",
      ({ client }) => K.ownPartitions(client, "p", { count: 2 }, generator),
      GENERATOR,
    ],
  ],
  liveOwners: [
    ["a store", ({ client }) => K.liveOwners({ client }, "p"), OWNER],
    ["an undefined name", ({ client }) => K.liveOwners(client), { fails: "name" }],
    ["a numeric ID", async ({ client }) => {
      await using owners = await K.liveOwners(client, "p");
      return owners.of(17);
    }, { fails: "Invalid text" }],
  ],
  partitionOf: [["an undefined text", () => K.partitionOf(undefined, 8), {
    fails: "Invalid text",
  }]],
  leaderOf: [["an undefined name", ({ client }) => K.leaderOf(client), { fails: "name" }]],
  DoubleBarrier: [
    ["no count", ({ client }) => K.DoubleBarrier.enter(client, "b"), { fails: "Invalid count" }],
  ],
  Live: readRows("follow", async (client, range) => {
    await using live = await K.Live.follow(client, range, (keys) => [...keys.keys()]);
    return live.value;
  }),
  liveList: readRows("liveList", async (client, range) => {
    await using live = await K.liveList(client, range, K.bytesCodec);
    return live.value.map(({ name }) => name);
  }),
  liveConfiguration: [
    ...["off", "0", SECRET].map((text) => [
      `the setting ${text}`,
      setting("web/on", text, true),
      { fails: "onInvalid" },
    ]),
    ["the setting False", setting("web/on", "False", true), { gives: "false" }],
    ["the setting false", setting("web/on", "false\n", true), { gives: "false" }],
    ["a number for a list", setting("web/on", "5", []), { fails: "web/on" }],
    ["a missing setting", setting("web/other", "5", 1), { gives: "1" }],
  ],
  registerService: [
    ["an unset address", ({ client }) => K.registerService(client, "web"), { fails: "address" }],
    ["an empty address", ({ client }) => K.registerService(client, "web", ""), { fails: "empty" }],
    [
      "metadata as the options",
      ({ client }) => K.registerService(client, "web", "a", { zone: 1 }),
      {
        fails: "Unknown option zone",
      },
    ],
    [
      "a session",
      async ({ sessions }) => K.registerService(...await sessions(1), "web", "a"),
      OWNER,
    ],
  ],
  Registration: [
    [
      "metadata as the options",
      async ({ sessions }) =>
        K.Registration.register(...await sessions(1), "web", "a:1", { zone: "b" }),
      {
        fails: "Unknown option zone",
      },
    ],
  ],
  endpointsOf: [["an undefined name", ({ client }) => K.endpointsOf(client), { fails: "service" }]],
  ItemQueue: [
    ...["dead", "", ["dead"], { status: "dead" }, { type: "failed" }, { dead: true }, 5].map((
      options,
    ) => [
      `purge(${Deno.inspect(options)})`,
      purged(options),
      { gives: "TypeError 1" },
    ]),
    ...[{ state: undefined }, { olderThan: 5 }, { status: "dead", deadlineMs: 500 }].map((
      options,
    ) => [
      `purge(${Deno.inspect(options)})`,
      purged(options),
      { gives: "TypeError 1" },
    ]),
    ["purge({ state })", purged({ state: "dead" }), { gives: "purged 1" }],
    ["purge()", purged(), { gives: "purged 0" }],
  ],
  Queue: [
    ["enqueue(name, data)", enqueued("mail", { to: SECRET }), { fails: "{ name, data }" }],
    ["enqueue(name, list)", enqueued("mail", [SECRET]), { fails: "Invalid options" }],
    ["enqueue(name, text)", enqueued("mail", SECRET), { fails: "Invalid options" }],
    ["enqueue { priority }", enqueued("mail", { priority: 1 }), { fails: "PriorityQueue" }],
    ["enqueue { delay }", enqueued("mail", { delay: 5 }), { fails: "use delayMs" }],
    ["enqueue with a Request", enqueued("mail", new Request("http://localhost"))],
    ["enqueue with no option", enqueued("mail", {})],
  ],
  PriorityQueue: [
    ["enqueue(name, data)", ({ client }) => new K.PriorityQueue(client, "q").enqueue("mail", {}), {
      fails: "priority",
    }],
  ],
  DeadLetters: [
    ["delete()", ({ client }) => new K.Queue(client, "q").deadLetters.delete(), { fails: "id" }],
  ],
  work: [
    ["a generator", ({ client }) => K.work(client, "q", { untilEmpty: true }, generator), {
      fails: "generator function",
    }],
    ["options last", ({ client }) => K.work(client, "q", () => {}, {}), { fails: "a function" }],
  ],
  rateLimit: [
    [
      "peek as text",
      ({ client }) => K.rateLimit(client, "r", { count: 1, perSeconds: 1, peek: "false" }),
      {
        fails: "Invalid peek",
      },
    ],
    ["an undefined count", ({ client }) => K.rateLimit(client, "r", { perSeconds: 1 }), {
      fails: "Invalid count",
    }],
  ],
  ...each(
    "listStore writableListStore",
    (name) => readRows(name, (client, range) => loaded(stores[name](client, range, K.bytesCodec))),
  ),
  keyStore: [["a range", ({ client }) => stores.keyStore(client, { prefix: "a" }), {
    fails: "key",
  }]],
  writableKeyStore: [
    [
      "a lock as the options",
      ({ client }) => stores.writableKeyStore(client, "a").remove({ token: 1 }),
      {
        fails: "Unknown option",
      },
    ],
    [
      "a held lock as the options",
      ({ client }) =>
        K.lock(client, "l", (held) => stores.writableKeyStore(client, "a").remove(held)),
      { fails: "{ lock }" },
    ],
    [
      "the null of a lock that is not held as the options",
      ({ client }) => stores.writableKeyStore(client, "a").remove(null),
      { fails: "{ lock }" },
    ],
    [
      "the false of `isHeld && { lock }` as the options",
      ({ client }) => stores.writableKeyStore(client, "a").remove(false),
      { fails: "{ lock }" },
    ],
  ],
  ...each("lockStore presenceStore", "It passes its arguments to lock or to Presence.join."),
  ...each(
    "useKey useList useWritableKey useWritableList useLock usePresence useClient useBrowserReplica",
    "It passes its arguments to the store, client or replica that it is named for.",
  ),
  Kv: [
    ...[60, { ttl: 60 }, { expirationTtl: 60 }, { EX: 60 }, { nx: true }].map((options) => [
      `set with ${Deno.inspect(options)}`,
      async ({ client }) => (await kv.openKv(client)).set(["a"], 1, options),
      { fails: "expireIn" },
    ]),
    [
      "list with a bound of another name",
      async ({ client }) => (await kv.openKv(client)).list({ prefix: [], to: ["b"] }),
      {
        fails: "prefix, start, end",
      },
    ],
    [
      "a key with half an emoji",
      async ({ client }) => (await kv.openKv(client)).set(["😀".slice(0, 1)], 1),
      {
        fails: "toWellFormed()",
      },
    ],
    ["set with a library's own options", async ({ client }) => {
      (await kv.openKv(client)).atomic().set(["a"], 1, { expireIn: 5, overwrite: true, retry: 2 });
    }],
    ["await without commit", async ({ client }) => await (await kv.openKv(client)).atomic(), {
      fails: "call commit()",
    }],
  ],
  ...each("openKv installDenoKv", (name) => [
    ["a path for the client", () => kv[name]("app.db"), { fails: "pass a Kvorum client" }],
  ]),
  KvU64: [["a number", () => new kv.KvU64(1), { fails: "bigint" }]],
};
