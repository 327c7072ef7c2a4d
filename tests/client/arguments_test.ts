/** An invalid argument fails its own call, and neither the client nor the process. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import fc from "../support/packages/fast_check.ts";
import { MultiplexServer } from "../support/multiplex_server.ts";
import * as kvorum from "../../src/entries/client.ts";
import type { Connected } from "./connected_client.ts";
import { everyTransport } from "./every_transport.ts";
import { LocalMember } from "../support/local_member.ts";
import { sized } from "../support/size.ts";

const { compare, connect, op, Session } = kvorum;

/** An argument as untyped JavaScript may pass it. */
// deno-lint-ignore no-explicit-any -- the test is about what has not the type that it should have
type Any = any;

/** Each call, with valid arguments. */
const CALLS: Readonly<Record<string, [invoke: (...args: Any[]) => unknown, ...args: unknown[]]>> = {
  get: [(c, ...args) => c.get(...args), "a", {
    revision: 1,
    serializable: true,
    deadlineMs: 9_000,
  }],
  put: [(c, ...args) => c.put(...args), "a", "1", { lease: 0n, previous: true, keepLease: false }],
  delete: [(c, ...args) => c.delete(...args), { from: "x", to: "y" }, { previous: true }],
  range: [
    (c, ...args) => c.range(...args),
    { prefix: "a" },
    { limit: 1, sortBy: "key", descending: true, keysOnly: true, minModRevision: 1 },
  ],
  streamRange: [
    (c, range, how) => drain(kvorum.streamRange(c, range, how)),
    { all: true },
    { limit: 2 },
  ],
  entries: [(c, ...args) => drain(c.entries(...args)), { all: true }, { pageSize: 1, limit: 2 }],
  compact: [(c, ...args) => c.compact(...args), 1, { physical: true }],
  txn: [
    (c, key, relation, operand, value, lease) =>
      c.txn().when(compare.modRevision(key, relation, operand), compare.value(key, "==", value))
        .do(op.put(key, value, { lease }), op.get(key)).otherwise(op.range(key), op.delete(key))
        .commit(),
    "a",
    "==",
    1,
    "1",
    0n,
  ],
  "txn of anything": [
    (c, condition, operation) => c.txn().when(condition).do(operation).commit(),
    compare.exists("a"),
    op.get("a"),
  ],
  watch: [
    async (c, ...args) => {
      await using watch = c.watch(...args);
      await watch.opened();
    },
    "a",
    { startRevision: 1, previous: true, without: "puts" },
  ],
  "leases.grant": [(c, ...args) => c.leases.grant(...args), 10, { deadlineMs: 9_000 }],
  "leases.renew": [(c, ...args) => c.leases.renew(...args), 7n],
  "leases.revoke": [(c, ...args) => c.leases.revoke(...args), 7n],
  "leases.state": [(c, ...args) => c.leases.state(...args), 7n, { keys: true }],
  "leases.list": [(c, ...args) => c.leases.list(...args), { deadlineMs: 9_000 }],
  memberAdd: [kvorum.memberAdd, ["http://h:1"], { learner: true }],
  memberList: [kvorum.memberList, { deadlineMs: 9_000 }],
  memberPromote: [kvorum.memberPromote, 7n],
  memberRemove: [kvorum.memberRemove, 7n],
  memberUpdate: [kvorum.memberUpdate, 7n, ["http://h:1"]],
  alarms: [kvorum.alarms, { deadlineMs: 9_000 }],
  disarm: [kvorum.disarm, { memberId: 7n, type: "NOSPACE" }],
  defragment: [kvorum.defragment, { deadlineMs: 9_000 }],
  hashKv: [kvorum.hashKv, 1, { deadlineMs: 9_000 }],
  moveLeader: [kvorum.moveLeader, 7n],
  status: [kvorum.status, { deadlineMs: 9_000 }],
  snapshot: [(c, ...args) => drain(kvorum.snapshot(c, ...args)), { deadlineMs: 9_000 }],
  typed: [
    async (c, key, value) => {
      await kvorum.typed(c).put(key, value);
      await kvorum.typed(c).get(key);
    },
    "a",
    { b: 1 },
  ],
  transact: [
    (c, key, value, ...args) =>
      kvorum.transact(c, async (memory) => {
        await memory.get(key);
        memory.put(key, value);
      }, ...args),
    "a",
    "1",
    { prefetch: ["a"], deadlineMs: 100 },
  ],
  namespaced: [(c, prefix, key) => kvorum.namespaced(c, prefix).get(key), "a/", "a"],
  leasing: [
    async (c, prefix, key, ...args) => {
      await using cached = kvorum.leasing(c, prefix, ...args);
      await cached.get(key);
      await cached.range(key, { limit: 1 });
    },
    "lease/",
    "a",
    { ttlSeconds: 5, keysMax: 5 },
  ],
  mirror: [
    async (c, ...args) => {
      for await (const _progress of kvorum.mirror(c, c, ...args)) break;
    },
    { prefix: "a/", destPrefix: "b/", progressKey: "c" },
  ],
  watchState: [
    async (c, range, options) => {
      for await (const _update of kvorum.watchState(c, range, options)) break;
    },
    { prefix: "a" },
    {},
  ],
  lock: [
    async (c, name, ...args) => {
      await using session = await Session.open(c, { ttlSeconds: 5 });
      await using _lock = await kvorum.Lock.acquire(session, name, ...args);
    },
    "lock",
    { deadlineMs: 100 },
  ],
  session: [async (c, ...args) => {
    await using _session = await Session.open(c, ...args);
  }, { ttlSeconds: 5 }],
  writeLock: [async (c, name) => {
    await using session = await Session.open(c);
    await using _lock = await kvorum.WriteLock.tryAcquire(session, name);
  }, "rw"],
  election: [
    async (c, name, value, ...args) => {
      await using session = await Session.open(c);
      await using _leader = await kvorum.Leadership.campaign(session, name, value, ...args);
      await kvorum.leaderOf(c, name);
    },
    "election",
    "me",
    { deadlineMs: 100 },
  ],
  barrier: [async (c, name, ...args) => {
    await using _barrier = await kvorum.Barrier.hold(c, name, ...args);
    await kvorum.passBarrier(c, `${name}`, { deadlineMs: 1 });
  }, "barrier"],
  doubleBarrier: [
    async (c, name, count, ...args) => {
      await using session = await Session.open(c);
      await using _inside = await kvorum.DoubleBarrier.enter(session, name, count, ...args);
    },
    "double",
    1,
    { deadlineMs: 100 },
  ],
  queue: [
    async (c, name, value) => {
      const queue = new kvorum.Queue(c, name);
      await queue.enqueue(value);
      await queue.tryDequeue({ deadlineMs: 100 });
    },
    "queue",
    "1",
  ],
  priorityQueue: [
    async (c, name, value, priority) => {
      await new kvorum.PriorityQueue(c, name).enqueue(value, priority);
    },
    "priority",
    "1",
    2,
  ],
  services: [
    async (c, service, address) => {
      await using session = await Session.open(c);
      await using _there = await kvorum.Registration.register(session, service, address);
      await kvorum.endpointsOf(c, service);
    },
    "web",
    "10.0.0.7:80",
  ],
};

async function drain(all: AsyncIterable<unknown>): Promise<void> {
  for await (const _each of all) continue;
}

/** Values that may be passed by mistake. */
const MISTAKES = [
  NaN,
  Infinity,
  -Infinity,
  -1,
  0.5,
  1,
  2 ** 60,
  -1n,
  1n,
  2n ** 64n,
  2n ** 80n,
  undefined,
  null,
  true,
  "",
  "text",
  {},
  [],
  [undefined],
  { signal: 1 },
  { deadlineMs: NaN },
  () => {},
  Symbol("s"),
  new Date(),
  new Uint8Array(1),
  new Uint16Array(1),
  new ArrayBuffer(1),
];

/** Replaces one argument, or one value nested in an argument. */
function withMistake(args: readonly unknown[], places: number, wrong: unknown): unknown[] {
  const paths: (readonly (string | number)[])[] = [];
  const visit = (value: unknown, path: readonly (string | number)[]): void => {
    if (path.length > 0) paths.push(path);
    const isPlain = Array.isArray(value) ||
      Object.getPrototypeOf(Object(value)) === Object.prototype;
    if (!isPlain) return;
    for (const key of Object.keys(value as object)) visit((value as Any)[key], [...path, key]);
  };
  visit(args, []);
  const path = paths[places % paths.length];
  const put = (value: Any, [key, ...rest]: readonly (string | number)[]): unknown => {
    const copy = Array.isArray(value) ? [...value] : { ...value };
    copy[key] = rest.length === 0 ? wrong : put(copy[key], rest);
    return copy;
  };
  return put(args, path) as unknown[];
}

for (const [name, connected] of Object.entries(everyTransport)) {
  Deno.test(`KvorumClient ${name} fails a call with a wrong argument, and serves all others`, async () => {
    using member = new LocalMember();
    await using together: Connected = await connected(member);
    const { client } = together;
    const begun: Promise<unknown>[] = [];
    const call = fc.constantFrom(...Object.keys(CALLS));
    await fc.assert(
      fc.property(call, fc.nat(), fc.constantFrom(...MISTAKES), async (name, place, wrong) => {
        const [invoke, ...args] = CALLS[name];
        // Some arguments happen to be valid, and some calls wait forever.
        begun.push(
          (async () => await invoke(client, ...withMistake(args, place, wrong)))()
            .catch((error) => assert(error instanceof Error, `${error}`)),
        );
        await client.get("neighbour");
      }),
      { numRuns: sized(70, 700) },
    );
    for (const [name, [invoke, ...args]] of Object.entries(CALLS)) {
      // Each call must reject at least one of these; the others may be valid for it.
      const outcomes = await Promise.allSettled(
        [null, {}, 5n].map(async (wrong) => await invoke(client, ...withMistake(args, 0, wrong))),
      );
      const isRefused = outcomes.some(({ reason }: Any) => reason instanceof TypeError);
      assert(isRefused, `${name} accepts invalid arguments`);
    }
    await client.close();
    await Promise.all(begun);
  });
}

Deno.test("KvorumClient names the invalid argument", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  await using client: Any = connect(() => server.connect());
  const rows: readonly (readonly [invoke: () => Promise<unknown>, named: RegExp])[] = [
    [() => client.range("a", { limit: NaN }), /^TypeError: Invalid limit: .*, got NaN/],
    [() => client.get("a", { revision: -1 }), /^TypeError: Invalid revision: .*, got -1/],
    [() => client.range("a", { revision: -1 }), /^TypeError: Invalid revision: .*, got -1/],
    [() => client.get("a", { revision: NaN }), /^TypeError: Invalid revision:/],
    [() => client.get("a", { revision: 1n }), /^TypeError: Invalid revision:/],
    [() => client.get(undefined), /^TypeError: Invalid key: .*, got undefined/],
    [() => client.get(5), /^TypeError: Invalid key: expected a string or bytes, got 5/],
    [() => client.put("a"), /^TypeError: Invalid value: .*, got undefined/],
    [
      () => client.put("a", "1", { lease: 7.5 }),
      /^TypeError: Invalid lease: expected an ID, got 7.5/,
    ],
    [() => client.put("a", "1", { lease: 2n ** 64n + 7n }), /^TypeError: Invalid lease:/],
    [() => client.delete({ prefix: 5 }), /^TypeError: Invalid prefix:/],
    [() => client.delete({ from: "a", to: "" }), /^TypeError: Invalid range:/],
    [() => client.delete({ from: "a", to: new Uint8Array(1) }), /^TypeError: Invalid range:/],
    [() => client.delete({}), /^TypeError: Invalid range:/],
    [() => client.delete(undefined), /^TypeError: Invalid range:/],
    [() => client.range("a", { sortBy: "size" }), /^TypeError: Invalid sortBy:/],
    [() => client.leases.grant(NaN), /^TypeError: Invalid ttlSeconds: .*, got NaN/],
    [() => client.leases.grant(), /^TypeError: Invalid ttlSeconds:/],
    [() => client.leases.revoke("lease 7"), /^TypeError: Invalid id: .*, got string/],
    [() => client.leases.renew({}), /^TypeError: Invalid id: .*, got object/],
    [() => client.compact(), /^TypeError: Invalid revision:/],
    [() => client.get("a", { deadlineMs: NaN }), /^TypeError: Invalid deadlineMs: .*, got NaN/],
    [() => client.get("a", { signal: {} }), /^TypeError: Invalid signal:/],
    [() => kvorum.memberRemove(client, -0.5), /^TypeError: Invalid id: .*, got -0.5/],
    [() => kvorum.moveLeader(client, "the second"), /^TypeError: Invalid to:/],
    [() => Session.open(client, { ttlSeconds: NaN }), /^TypeError: Invalid ttlSeconds:/],
    [
      () => kvorum.leaderOf(client, undefined as Any),
      /^TypeError: Invalid name: .*, got undefined/,
    ],
    // A misspelled option would otherwise be ignored.
    [
      () => client.get("a", { revison: 3 }),
      /^TypeError: Unknown option revison: expected signal, /,
    ],
    [() => client.put("a", "1", { limit: 3 }), /^TypeError: Unknown option limit: expected /],
    [() => client.delete("a", { prefix: true }), /^TypeError: Unknown option prefix/],
    [() => client.range("a", { deadlineMS: 3 }), /^TypeError: Unknown option deadlineMS/],
    [() => client.watch("a", { revision: 3 }).opened(), /^TypeError: Unknown option revision/],
    [
      () => Session.open(client, { ttl: 3 } as Any),
      /^TypeError: Unknown option ttl: .*ttlSeconds$/,
    ],
    [async () => await connect("http://h", { timeout: 3 } as Any), /^TypeError: .*option timeout/],
    ...["lock", "semaphore", "lead", "work", "schedule"].map((name) =>
      [
        () => (kvorum as Any)[name](client, "a", { ttl: 3 }, () => {}),
        /^TypeError: Unknown option ttl/,
      ] as const
    ),
    [() => kvorum.rateLimit(client, "a", { ttl: 3 } as Any), /^TypeError: Unknown option ttl/],
    [() => kvorum.Presence.join(client, "a", 1, { ttl: 3 } as Any), /^TypeError: .*option ttl/],
    [() => kvorum.Lock.acquire(client, "a"), /^TypeError: Invalid session: /],
    [() => kvorum.Leadership.campaign(client, "a", "me"), /^TypeError: Invalid session: /],
    [() => kvorum.Registration.register(client, "a", "b"), /^TypeError: Invalid session: /],
    // `undefined` must not count as zero, which means "the key does not exist".
    [
      () => client.txn().when(compare.modRevision("a", "==", undefined as Any)).commit(),
      /^TypeError: Invalid modRevision: .*, got undefined/,
    ],
    [
      () => client.txn().when(compare.version("a", "=" as Any, 1)).commit(),
      /^TypeError: Invalid relation: .*, got undefined/,
    ],
  ];
  for (const [invoke, named] of rows) {
    assertMatch(String(await assertRejects(async () => await invoke())), named);
  }
});

Deno.test("KvorumClient sends bytes as they were when the call was made", async () => {
  using server = new MultiplexServer({ backend: new LocalMember() });
  await using client = connect(() => server.connect());
  const value = new Uint8Array([1, 2, 3]);
  // Nothing can have been sent yet: there is no connection.
  const put = client.put("a", value);
  value.fill(9);
  await put;
  assertEquals((await client.get("a"))?.value, new Uint8Array([1, 2, 3]));
});
