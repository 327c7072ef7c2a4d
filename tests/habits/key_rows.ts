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
  [{ prefix: "log/", from: "", to: "log/2" }, "log/1"],
  [{ prefix: "log/", to: "log/" }, ""],
  [{ prefix: "log/", from: "log0" }, ""],
  [{ prefix: "", to: "b" }, "a"],
  [{ prefix: undefined, from: "a", to: "b" }, "a"],
  [{ prefix: "log/", label: "Logs", endpoints: ["a"] }, "log/1,log/2,log/3"],
  [{ all: true, from: "z" }, "z"],
  [{ prefix: "log/", key: (id) => id, from: (row) => row, to: (it) => it }, "log/1,log/2,log/3"],
];

/** Ranges with a bound that cannot be applied, and the keys that they select without it. */
export const MISTAKEN = [
  [{ prefix: "log/", to: "2" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", to: "m" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", to: "" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", to: 2 }, "log/1,log/2,log/3"],
  [{ prefix: "log/", to: () => "log/2" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", until: "log/2" }, "log/1,log/2,log/3"],
  [{ from: "log/3", until: "2026-01-01" }, "log/3,z"],
  [{ prefix: "log/", from: "a" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", start: "log/2" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", form: "log/2" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", max: "log/2" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", lt: "log/2" }, "log/1,log/2,log/3"],
  [{ prefix: "log/", match: SECRET }, "log/1,log/2,log/3"],
  [{ prefix: "", to: "\0" }, KEYS],
  [{ from: "log/3", end: "m" }, "log/3,z"],
  [{ from: "log/3", rangeEnd: "m" }, "log/3,z"],
  [{ all: true, to: "b" }, KEYS],
  [{ all: true, from: "log/", to: "" }, KEYS],
];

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
    ...MISTAKEN.map(([range]) => row(range, { fails: "Invalid range" })),
    row({ prefix: "log/", to: undefined }, { leaves: "a,z", warns: "to is unset" }),
    row({ from: "log/", to: undefined }, { leaves: "a", warns: "to is unset" }),
    row({ all: true, prefix: undefined }, { leaves: "", warns: "prefix is unset" }),
    row({ prefix: "" }, { leaves: "", warns: "{ all: true }" }),
    row({ prefix: "log/", limit: 1 }, { leaves: "a,z", warns: "ignores limit" }),
    row({ prefix: "log/", max: 500 }, { leaves: "a,z", warns: "ignores max" }),
    row({ prefix: "log/", match() {} }, { leaves: "a,z", warns: "ignores match" }),
    row({ prefix: "log/", filter: (key) => key }, { leaves: "a,z", warns: "ignores filter" }),
    row({ prefix: "log/", until: "2026-01-01" }, { fails: "Invalid range" }),
    row({ key: "logs", prefix: "log/", sort: "title" }, { leaves: "a,z" }),
    row({ prefix: "log/", readOnly: false }, { leaves: "a,z" }),
    row({ all: true }, { leaves: "" }),
    row({ key: "a" }, { fails: "Invalid range" }),
    row({ start: "a", end: "b" }, { fails: "Invalid range" }),
    row(["a", "z"], { fails: "Invalid range" }),
    row(undefined, { fails: "Invalid range" }),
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
    row({ from: "log/3", end: "m" }, { gives: "log/3,z" }),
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

const put = (key) => op.put(key, "new");
const valueOfA = async (client) => (await client.get("a")).text();
const DROPPED = "Each step returns a new builder";

/** The rows. */
export const KEY_ROWS: Table = {
  KvorumClient: [
    ...deleteRows("delete", (client, range) => client.delete(range)),
    ...[...EXACT, ...MISTAKEN].map(([range, gives]) => [
      `range ${Deno.inspect(range)}`,
      ({ client }) => namesIn(client, range),
      { gives },
    ]),
    ...readRows("entries", (client, range) => namesOf(client.entries(range, { pageSize: 1 }))),
    ["range { prefix: '' }", ({ client }) => namesIn(client, { prefix: "" }), { gives: KEYS }],
    ["a query whose limit is passed too", async ({ client }) => {
      const query = { prefix: "log/", limit: 2, revision: 1 };
      await client.range(query, { limit: query.limit });
      await client.watch(query, { startRevision: query.revision + 1 }).close();
      return await namesOf(client.entries(query, { limit: query.limit }));
    }, { gives: "log/1,log/2" }],
    ["keys.map with a method", async ({ client }) => {
      await Promise.all(["a", "z"].map(client.get, client));
      await Promise.all(["a", "z"].map(client.delete, client));
      const grants = await Promise.all([60, 60].map((ttl) => client.leases.grant(ttl)));
      await Promise.all(grants.map(({ id }) => id).map(client.leases.revoke, client.leases));
    }, { leaves: "log/1,log/2,log/3" }],
    ["delete(key, key)", ({ client }) => client.delete("a", "z"), { fails: "Unknown option" }],
    ["put(key, value, 60)", ({ client }) => client.put("a", "1", 60)],
    ["put(key, value, false)", ({ client }) => client.put("a", "1", false)],
    ["put { EX }", ({ client }) => client.put("a", "1", { EX: 60 }), { fails: "Unknown option" }],
    ["put { ttlSeconds: 0 }", ({ client }) => client.put("a", "1", { ttlSeconds: 0 }), {
      warns: "omit it for no expiry",
    }],
    ["put { ttlSeconds: null }", ({ client }) => client.put("a", "1", { ttlSeconds: null })],
    ["put of undefined", ({ client }) => client.put("a", undefined), { fails: "Invalid value" }],
    ["increment(key, 5)", ({ client }) => client.increment("n", 5), {
      fails: "with by",
    }],
    ["touch(key, 60)", ({ client }) => client.touch("a", 60), {
      fails: "ttlSeconds",
    }],
    ["txn(function)", async ({ client }) => void await client.txn(() => {}), { warns: "transact" }],
  ],
  deleteAll: deleteRows("deleteAll", K.deleteAll),
  keyHistory: [
    ["a prefix", ({ client }) => K.keyHistory(client, { prefix: "a" }), { fails: "key" }],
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
    ["op.delete with a read's options", () => op.delete("a", { keysOnly: true, limit: 0 })],
    ["op.put { expireIn }", () => op.put("a", "1", { expireIn: 5 }), { warns: "use ttlSeconds" }],
    ["op.put { NX }", () => op.put("a", "1", { NX: true }), { warns: "compare.missing" }],
    ["keys.map(op.get)", () => [["a", "b"].map(op.get), ["a", "b"].map(op.delete)]],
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
    ["do in a loop", async ({ client }) => {
      const txn = client.txn();
      for (const key of ["b", "c"]) txn.do(put(key));
      await txn.commit();
    }, { leaves: KEYS, warns: DROPPED }],
    ["a dropped when", async ({ client }) => {
      const txn = client.txn();
      txn.when(compare.missing("a"));
      await txn.do(put("a")).commit();
      return await valueOfA(client);
    }, { gives: "new", warns: "without an earlier when" }],
    ["a dropped last step", async ({ client }) => {
      const txn = client.txn().do(put("a"));
      txn.do(put("b")).do(put("c"));
      await txn.commit();
    }, { leaves: KEYS, warns: DROPPED }],
    ["one of two alternatives", async ({ connect }) => {
      await using client = connect();
      const base = client.txn().when(compare.exists("a"));
      const [_unused, chosen] = [base.do(put("b")), base.do(put("a"))];
      await chosen.commit();
    }, { leaves: KEYS }],
    ["a clean-up that is built first", async ({ connect }) => {
      await using client = connect();
      const base = client.txn().when(compare.exists("a"));
      const finish = base.do(op.delete("busy"));
      await base.do(put("busy")).commit();
      await client.get("a");
      await finish.commit();
    }, { leaves: KEYS }],
    ["a check before the write", async ({ client }) => {
      const guard = client.txn().when(compare.exists("a"));
      const write = guard.do(put("a"));
      if ((await guard.commit()).succeeded) await write.commit();
    }],
    ["a reused base", async ({ client }) => {
      const base = client.txn().when(compare.exists("a"));
      await base.do(put("b")).commit();
      await base.do(put("c")).commit();
      await base.commit();
      base.do(put("unused"));
      await base.do(put("d")).commit();
    }],
    ...[[0, 1, 2], [2, 1, 0]].map((
      order,
    ) => [`builders that commit in the order ${order}`, async ({ client }) => {
      const base = client.txn().do(put("a"));
      const builders = [base.do(put("b")), base.do(put("c")), base];
      for (const at of order) await builders[at].commit();
    }]),
    ["builders that commit together", async ({ client }) => {
      const base = client.txn().do(put("a"));
      const builders = [base.when(compare.exists("a")), base.when(compare.missing("a"))];
      await Promise.all(builders.toReversed().map((txn) => txn.commit()));
    }],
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
    ["commit(operation)", ({ client }) => client.txn().commit(put("b")), { warns: "do()" }],
    ["when(false)", ({ client }) => client.txn().when(false).do(put("b")).commit(), {
      fails: "Invalid compare",
    }],
  ],
  transact: [
    ["a write after the function", async ({ client }) => {
      let late;
      await K.transact(client, (memory) => {
        late = memory.get("a").then(() => memory.delete("a"));
      });
      await late;
    }, { leaves: KEYS, warns: "is lost" }],
    ["a write after a failure", async ({ client }) => {
      let late;
      await K.transact(client, (memory) => {
        late = memory.get("a").then(() => memory.delete("a"));
        throw new Error("stop");
      }).finally(() => late);
    }, { fails: "stop" }],
    ["do(a, b)", ({ client }) => K.transact(client, (memory) => memory.do(put("b"), put("c"))), {
      warns: "call it for each",
    }],
    [
      "an unknown isolation",
      ({ client }) => K.transact(client, () => {}, { isolation: "snapshot" }),
      {
        warns: "serializable-snapshot",
      },
    ],
  ],
  Watch: readRows("watch", watchedNames),
  ...each("watchState observeLeader observeEndpoints", "It only reads."),
  Leases: [
    ["grant(undefined)", ({ client }) => client.leases.grant(undefined), { fails: "ttlSeconds" }],
    ["grant('')", ({ client }) => client.leases.grant(""), { warns: "expires within seconds" }],
  ],
  mirror: [
    ["a prefix as text", mirrored("log/"), { fails: "an object with prefix" }],
    ["an empty prefix as text", mirrored(""), { fails: "an object with prefix" }],
    ["a list of prefixes", mirrored(["log/"]), { fails: "an object with prefix" }],
    ...[{ prefix: undefined }, { prefix: "" }, { path: "log/" }].map((options) => [
      Deno.inspect(options),
      mirrored(options),
      { leaves: "log/9", warns: "mirror deletes" },
    ]),
    ["{ prefix, destPrefix: '' }", mirrored({ prefix: "log/", destPrefix: "" }), { leaves: "9" }],
    ["{ destPrefix: '' }", mirrored({ destPrefix: "" }), {
      leaves: "log/9",
      warns: "mirror deletes",
    }],
    ["{ prefix }", mirrored({ prefix: "log/" }), { leaves: "a,log/9,z" }],
    ["{ prefix: '', destPrefix }", mirrored({ prefix: "", destPrefix: "z" }), {
      leaves: "a,log/1,log/2,log/3,zlog/9",
    }],
    ["no options", mirrored(), { leaves: "log/9" }],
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
    ["a prefix from undefined", ({ client }) => K.namespaced(client, `t/${undefined}/`), {
      warns: "each tenant's ID",
    }],
    ["t1 beside t12", ({ client }) => ["t12", "t1"].map((it) => K.namespaced(client, it))],
    ...readRows("range", async (client, range) => {
      const inner = K.namespaced(client, "n/");
      for (const key of KEYS.split(",")) await inner.put(key, "");
      return await namesIn(inner, range);
    }),
  ],
  leasing: [["a TTL as a number", ({ client }) => K.leasing(client, "c/", 5).close()]],
  typed: [
    ...readRows(
      "range",
      async (client, range) => namesOf(await K.typed(client, K.bytesCodec).range(range)),
    ),
    ["put of a Map", ({ client }) => K.typed(client).put("a", { m: new Map([[SECRET, 1]]) }), {
      warns: "stores a Map as {}",
    }],
  ],
  jsonCodec: [
    [
      "a Map that toJSON omits",
      () => K.jsonCodec().encode({ m: new Map([[1, 1]]), toJSON: () => ({}) }),
    ],
    ["a promise", () => K.jsonCodec().encode(Promise.resolve(1)), { warns: "await it" }],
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
