/** Habits with keys, ranges, transactions and watches. */
import * as K from "../../mod.ts";
import { withClient } from "../client/recipes/fixture.ts";
import { each, KEYS, namesIn, type Row, SECRET, type Table } from "./row.ts";

const { compare, op } = K;

/** Ranges that select what was meant, with their keys. */
const EXACT = [
  [{ prefix: "log/", to: "log/3" }, "log/1,log/2"],
  [{ prefix: "log/", from: "log/2" }, "log/2,log/3"],
  [{ prefix: "log/", from: "log/2", to: "log/3" }, "log/2"],
  [{ prefix: "log/", from: "log/", to: "log0" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", to: "log/" }, ""],
  [{ prefix: "log/", from: "log0" }, ""],
  [{ from: "\0", to: "b" }, "a"],
  [{ all: true, from: "z" }, "z"],
];

/** Ranges that only a read accepts, with their keys. */
const OPEN = [
  [{ prefix: "" }, KEYS],
  [{ from: "" }, KEYS],
  [{ from: "", to: "b" }, "a"],
  [{ prefix: "", to: "b" }, "a"],
  [{ prefix: new Uint8Array() }, KEYS],
  [{ all: true, prefix: undefined }, KEYS],
  [{ prefix: undefined, from: "a", to: "b" }, "a"],
  [{ from: "log/3", to: undefined }, "log/3,z"],
  [{ from: "log/3", to: null }, "log/3,z"],
  [{ from: "log/3", end: undefined }, "log/3,z"],
  [{ prefix: "log/", to: undefined }, "log/1,log/2,log/3"],
  [{ prefix: "log/", from: "", to: "log/2" }, "log/1"],
  [{ prefix: "log/", from: "\0", to: "log/2" }, "log/1"],
  [{ prefix: "log/", from: "a" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", from: "y" }, ""],
];

/** Ranges that no call accepts. */
const INVALID = [
  { prefix: "log/", to: "2" },
  { prefix: "log/", to: "m" },
  { prefix: "log/", to: "" },
  { prefix: "log/", until: "log/2" },
  { prefix: "log/", start: "log/2" },
  { prefix: "log/", form: "log/2" },
  { prefix: "log/", limit: 1 },
  { prefix: "log/", match: SECRET },
  { prefix: "log/", filter: (key) => key },
  { prefix: "log/", key: "log/1" },
  { prefix: "log/", label: "Logs" },
  { prefix: "", to: "\0" },
  { prefix: undefined },
  { from: "log/3", end: "m" },
  { from: "log/3", until: new Date(0) },
  { from: "log/", to: "" },
  { to: "b" },
  { all: true, to: "b" },
  { all: "false" },
  { key: "a" },
  {},
  ["a", "z"],
  undefined,
];

/** The ranges that a delete and a permission refuse. */
export const MISTAKEN = [...OPEN.map(([range]) => range), ...INVALID];

const without = (names) => KEYS.split(",").filter((key) => !names.split(",").includes(key)).join();

/** The rows of a call that deletes a range. */
function deleteRows(name, remove) {
  const row = (range, outcome) => [
    `${name} ${Deno.inspect(range)}`,
    ({ client }) => remove(client, range),
    outcome,
  ];
  return [
    ...EXACT.map(([range, names]) => row(range, { leaves: without(names) })),
    ...MISTAKEN.map((range) => row(range, { fails: "Invalid range" })),
    row({ prefix: "" }, { fails: "{ all: true }" }),
    row({ prefix: "log/", to: 2 }, { fails: "Invalid to" }),
    row({ all: true }, { leaves: "" }),
  ];
}

/** The rows of a call that reads a range, and returns the names of its keys. */
export function readRows(
  name: string,
  read: (client: K.KvorumClient, range: K.KeyRange) => unknown,
): Row[] {
  const row = (range, outcome) => [
    `${name} ${Deno.inspect(range)}`,
    ({ client }) => read(client, range),
    outcome,
  ];
  return [
    row(EXACT[0][0], { gives: EXACT[0][1] }),
    row({ from: "log/3", end: "m" }, { fails: "no field end" }),
    row({ prefix: "log/", from: null }, { gives: "log/1,log/2,log/3" }),
  ];
}

const namesOf = async (kvs) => (await Array.fromAsync(kvs, ({ name }) => name)).join();

async function watchedNames(client, range) {
  await using watch = client.watch(range, { startRevision: 1 });
  for await (const { events } of watch) return events.map(({ kv }) => kv.name).join();
}

/** Runs a mirror's first comparison, from a store with `log/9` into the fixture's. */
const mirrored = (options) => async ({ client }) => {
  await withClient(async ({ client: source }) => {
    await source.put("log/9", "new");
    for await (const _base of K.mirror(source, client, options)) break;
  });
};

const ERASING = { all: true, progressKey: "at" };

const put = (key) => op.put(key, "new");
const valueOfA = async (client) => (await client.get("a")).text();

/** Deletes two keys in callbacks that `transact` does not await, as with `forEach(async …)`. */
const unawaitedDeletes = (prefetch) => ({ client }) => {
  let deletes;
  return K.transact(client, (memory) => {
    memory.put("b", "new");
    deletes = ["a", "z"].map(async (key) => await memory.get(key) && memory.delete(key));
  }, { prefetch }).finally(() => Promise.allSettled(deletes));
};

const BAD_TTLS = [0, -1, -0.5, "", "0", true, NaN];
const DROPPED = "Each step returns a new builder";

/** The rows. */
export const KEY_ROWS: Table = {
  KvorumClient: [
    ...deleteRows("delete", (client, range) => client.delete(range)),
    ...[...EXACT, ...OPEN].map(([range, gives]) => [
      `range ${Deno.inspect(range)}`,
      ({ client }) => namesIn(client, range),
      { gives },
    ]),
    ...readRows("entries", (client, range) => namesOf(client.entries(range, { pageSize: 1 }))),
    ...INVALID.map((range) => [
      `range ${Deno.inspect(range)}`,
      ({ client }) => client.range(range),
      { fails: "Invalid range" },
    ]),
    ["delete(key, key)", ({ client }) => client.delete("a", "z"), { fails: "Invalid options" }],
    ["put(key, value, 60)", ({ client }) => client.put("b", "1", 60), { fails: "ttlSeconds" }],
    ["put(key, value, 'EX', 60)", ({ client }) => client.put("b", "1", "EX", 60), {
      fails: "ttlSeconds",
    }],
    ["get { serializable: 'false' }", ({ client }) => client.get("a", { serializable: "false" }), {
      fails: "expected a boolean",
    }],
    ["put of half an emoji", ({ client }) => client.put("😀".slice(0, 1), "1"), {
      fails: "toWellFormed()",
    }],
    ["a prefix with half an emoji", ({ client }) => client.delete({ prefix: "😀".slice(0, 1) }), {
      fails: "toWellFormed()",
    }],
    ["half an emoji as a value", ({ client }) => client.put("😀", "😀".slice(0, 1))],
    ["put(key, value, false)", ({ client }) => client.put("a", "1", false)],
    ["put { EX }", ({ client }) => client.put("a", "1", { EX: 60 }), { fails: "Unknown option" }],
    ...BAD_TTLS.map((ttlSeconds) => [
      `put ${Deno.inspect({ ttlSeconds })}`,
      ({ client }) => client.put("b", "1", { ttlSeconds }),
      { fails: "Invalid ttlSeconds" },
    ]),
    ["put { ttlSeconds: '60' }", async ({ client }) => {
      await client.put("b", "1", { ttlSeconds: "60" });
      return (await client.getWithTtl("b")).remainingSeconds > 50;
    }, { gives: "true" }],
    ["put { ttlSeconds: null }", ({ client }) => client.put("a", "1", { ttlSeconds: null })],
    ["put of undefined", ({ client }) => client.put("a", undefined), { fails: "Invalid value" }],
    ["increment(key, 5)", ({ client }) => client.increment("n", 5), {
      fails: "by, ttlSeconds",
    }],
    ["touch(key, 60)", ({ client }) => client.touch("a", 60), {
      fails: "ttlSeconds",
    }],
    ["txn(function)", async ({ client }) => void await client.txn(() => {}), { fails: "transact" }],
  ],
  deleteAll: deleteRows("deleteAll", K.deleteAll),
  keyHistory: [
    ["a prefix", ({ client }) => K.keyHistory(client, { prefix: "a" }), { fails: "key" }],
  ],
  keepChanges: [
    ["a range", ({ client }) => K.keepChanges(client, { prefix: "a/" }), { fails: "prefix" }],
    ["an unset prefix", ({ client }) => K.keepChanges(client), { fails: "prefix" }],
    ["a budget from the environment", ({ client }) => K.keepChanges(client, "a/", { bytes: "" }), {
      fails: "Invalid bytes",
    }],
    ["a budget of zero", ({ client }) => K.keepChanges(client, "a/", { bytes: Number("") }), {
      fails: "eraseJournal",
    }],
  ],
  eraseJournal: [
    ["an unset prefix", ({ client }) => K.eraseJournal(client), { fails: "prefix" }],
    ["an empty prefix", ({ client }) => K.eraseJournal(client, ""), { fails: "empty" }],
  ],
  listChanges: [
    ["no journal", ({ client }) => K.listChanges(client, { prefix: "a/" }), {
      fails: "no journal",
    }],
    ["an unset range", ({ client }) => K.listChanges(client), { fails: "range" }],
    ["a prefix as text", ({ client }) => K.listChanges(client, "a/"), { fails: "{ prefix }" }],
  ],
  revert: [
    ["a prefix as text", ({ client }) => K.revert(client, "a/", { to: 1 }), {
      fails: "{ prefix }",
    }],
    ["revert(range, 41)", ({ client }) => K.revert(client, { prefix: "a/" }, 41), {
      fails: "to, dryRun",
    }],
    ["a revision option", ({ client }) => K.revert(client, "a", { revision: 1 }), {
      fails: "revision",
    }],
    ["an unset prefix", ({ client }) => K.revert(client, { prefix: undefined }, { to: 1 }), {
      fails: "prefix",
    }],
  ],
  listFolder: [
    ["a range", ({ client }) => K.listFolder(client, { prefix: "a" }), { fails: "prefix" }],
    ["an unset prefix", ({ client }) => K.listFolder(client), { fails: "prefix" }],
    ["S3's delimiter", ({ client }) => K.listFolder(client, "", { delimiter: ":" }), {
      fails: "Unknown option delimiter",
    }],
  ],
  streamRange: readRows("streamRange", (client, range) => namesOf(K.streamRange(client, range))),
  op: [
    ...deleteRows("op.delete", (client, range) => client.txn().do(op.delete(range)).commit()),
    ...["limit", "maxModRevision"].map((name) => [
      `op.delete { ${name} }`,
      () => op.delete({ prefix: "log/" }, { [name]: 1 }),
      { fails: `Unknown option ${name}` },
    ]),
    ["op.put { expireIn }", () => op.put("a", "1", { expireIn: 5 }), { fails: "use ttlSeconds" }],
    ["op.put { NX }", () => op.put("a", "1", { NX: true }), { fails: "compare.missing" }],
  ],
  compare: [
    [
      "an undefined revision",
      ({ client }) =>
        client.txn().when(compare.modRevision("b", "==", undefined)).do(put("b")).commit(),
      {
        fails: "Invalid modRevision",
      },
    ],
    [
      "the relation =",
      ({ client }) => client.txn().when(compare.value("a", "=", "x")).do(put("b")).commit(),
      {
        fails: "Invalid relation",
      },
    ],
  ],
  Txn: [
    ["a call as an operation", ({ client }) => client.txn().do(client.get("a")).commit(), {
      fails: "as in op.put",
    }],
    ["do in a loop", async ({ client }) => {
      const txn = client.txn();
      for (const key of ["b", "c"]) txn.do(put(key));
      await txn.commit();
    }, { fails: DROPPED }],
    ["a dropped when", async ({ client }) => {
      const txn = client.txn();
      txn.when(compare.missing("a"));
      await txn.do(put("b")).commit();
    }, { fails: DROPPED }],
    ["a dropped last step", async ({ client }) => {
      const txn = client.txn().do(put("a"));
      txn.do(put("b")).do(put("c"));
      await txn.commit();
    }, { fails: DROPPED }],
    ["a reused base", async ({ client }) => {
      const base = client.txn().when(compare.exists("a"));
      await base.do(op.get("a")).commit();
      await base.do(put("b")).commit();
    }, { fails: DROPPED }],
    ["a plan that a dry run skips", async ({ connect }) => {
      await using client = connect();
      await Promise.resolve(client.txn().do(put("b")));
    }, { leaves: KEYS }],
    ["a builder from an async helper", async ({ connect }) => {
      await using client = connect();
      const build = async () => client.txn().do(put(await valueOfA(client)));
      const [first, second] = [await build(), await build()];
      await first.commit();
      await second.do(put("b")).commit();
    }],
    ["commit(operation)", ({ client }) => client.txn().commit(put("b")), { fails: "do()" }],
    ["when(false)", ({ client }) => client.txn().when(false).do(put("b")).commit(), {
      fails: "Invalid compare",
    }],
  ],
  transact: [
    ["reads that nothing awaits", unawaitedDeletes([]), { fails: "for…of" }],
    ["reads that nothing awaits, and that end at once", unawaitedDeletes(["a", "z"]), {
      leaves: "b,log/1,log/2,log/3",
    }],
    ["a write after the commit", async ({ client }) => {
      const { value: memory } = await K.transact(client, (memory) => memory);
      memory.delete("a");
    }, { fails: "for…of" }],
    ["delete(a, b)", ({ client }) => K.transact(client, (memory) => memory.delete("a", "z")), {
      fails: "one key",
    }],
    ["a generator", ({ client }) => K.transact(client, function* () {}), { fails: "generator" }],
    ["a write after a failure", async ({ client }) => {
      let late;
      await K.transact(client, (memory) => {
        late = memory.get("a").then(() => memory.delete("a"));
        throw new Error("stop");
      }).finally(() => late);
    }, { fails: "stop" }],
    ["do(a, b)", ({ client }) => K.transact(client, (memory) => memory.do(put("b"), put("c"))), {
      leaves: "a,b,c,log/1,log/2,log/3,z",
    }],
    [
      "an unknown isolation",
      ({ client }) => K.transact(client, () => {}, { isolation: "snapshot" }),
      {
        fails: "serializable-snapshot",
      },
    ],
  ],
  Watch: readRows("watch", watchedNames),
  ...each("watchState observeLeader observeEndpoints", "It only reads."),
  Leases: [
    ["grant(undefined)", ({ client }) => client.leases.grant(undefined), { fails: "ttlSeconds" }],
    ...[...BAD_TTLS, null].map((ttl) => [
      `grant(${Deno.inspect(ttl)})`,
      ({ client }) => client.leases.grant(ttl),
      { fails: "Invalid ttlSeconds" },
    ]),
  ],
  mirror: [
    ...["log/", "", ["log/"]].map((options) => [Deno.inspect(options), mirrored(options), {
      fails: "expected { prefix",
    }]),
    ["{ path }", mirrored({ path: "log/" }), { fails: "Unknown option path" }],
    ...[undefined, { prefix: undefined }, { prefix: "" }, { prefix: "log/", destPrefix: "" }].map((
      options,
    ) => [Deno.inspect(options), mirrored(options), { fails: "to an empty prefix" }]),
    ["{ prefix, destPrefix: '', all }", mirrored({ prefix: "log/", destPrefix: "", ...ERASING }), {
      leaves: "9,at,at.source",
    }],
    ["{ prefix }", mirrored({ prefix: "log/" }), { fails: "{ all: true }" }],
    ["{ prefix, all }", mirrored({ prefix: "log/", all: true }), { fails: "a progressKey" }],
    ["{ prefix, all, progressKey }", mirrored({ prefix: "log/", ...ERASING }), {
      leaves: "a,at,at.source,log/9,z",
    }],
    ["{ prefix: '', destPrefix }", mirrored({ prefix: "", destPrefix: "z/" }), {
      leaves: "a,log/1,log/2,log/3,z,z/log/9",
    }],
    ["{ all, progressKey }", mirrored(ERASING), { leaves: "at,at.source,log/9" }],
  ],
  syncEndpoints: [
    ["an interval as a number", ({ client }) => K.syncEndpoints(client, 5_000), {
      fails: "intervalMs",
    }],
    ["etcd's option", ({ client }) => K.syncEndpoints(client, { autoSyncInterval: 5 }), {
      fails: "autoSyncInterval",
    }],
    ["an interval of 0", ({ client }) => K.syncEndpoints(client, { intervalMs: 0 }), {
      fails: "intervalMs",
    }],
    ["URLs for the client", () => K.syncEndpoints(["http://a"]), { fails: "connect()" }],
  ],
  namespaced: [
    ["an undefined prefix", ({ client }) => K.namespaced(client), { fails: "Invalid prefix" }],
    ...["t/undefined/", "t-undefined:", "undefined_", "t/null/", "t/NaN/", "t//", `${{}}/`].map((
      prefix,
    ) => [prefix, ({ client }) => K.namespaced(client, prefix), { fails: "each tenant's ID" }]),
    ...["t1", "acme", "café"].map((
      prefix,
    ) => [prefix, ({ client }) => K.namespaced(client, prefix), {
      fails: 'End a new namespace with "/"',
    }]),
    ...["undefined-behaviour/", "annull/", "/", "a:", new TextEncoder().encode("t1")].map((
      prefix,
    ) => [`${prefix}`, ({ client }) => K.namespaced(client, prefix)]),
    ...readRows("range", async (client, range) => {
      const inner = K.namespaced(client, "n/");
      for (const key of KEYS.split(",")) await inner.put(key, "");
      return await namesIn(inner, range).finally(() => inner.delete({ all: true }));
    }),
  ],
  leasing: [["a TTL as a number", ({ client }) => K.leasing(client, "c/", 5), {
    fails: "ttlSeconds",
  }]],
  typed: [
    ...readRows(
      "range",
      async (client, range) => namesOf(await K.typed(client, K.bytesCodec).range(range)),
    ),
    ["put of a Map", ({ client }) => K.typed(client).put("a", { m: new Map([[SECRET, 1]]) }), {
      fails: "type Map",
    }],
  ],
  jsonCodec: [
    [
      "a Map that toJSON omits",
      () => K.jsonCodec().encode({ m: new Map([[1, 1]]), toJSON: () => ({}) }),
    ],
    ["a promise", () => K.jsonCodec().encode(Promise.resolve(1)), { fails: "await it" }],
    ...[new Set([1]), new Map(), new Error(SECRET), /a/, new Headers(), new ArrayBuffer(1)].map((
      part,
    ) => [`a nested ${part.constructor.name}`, () => K.jsonCodec().encode([{ part }]), {
      fails: `type ${part.constructor.name}`,
    }]),
    ["a Set from toJSON", () => K.jsonCodec().encode({ toJSON: () => ({ tags: new Set() }) }), {
      fails: "type Set",
    }],
    ["a proxy that rejects symbols", () => {
      const get = (target, name) => target[`${name}`];
      return K.jsonCodec().encode(new Proxy({ a: {} }, { get }));
    }, { gives: '{"a":{}}' }],
    ["empty objects", () => K.jsonCodec().encode([{}, "{}", null, { size: 1 }])],
  ],
  bytesCodec: [
    ["an object", ({ client }) => K.typed(client, K.bytesCodec).put("a", {}), { fails: "Invalid" }],
  ],
  setWarningHandler: [
    ["a logger for its method", () => K.setWarningHandler(console), { fails: "a function" }],
  ],
  latestWriter: [
    ["a key for the function", ({ client }) => K.latestWriter(client, "a"), {
      fails: "a function",
    }],
  ],
};
