/** `increment`, `touch`, `getWithTtl` and expiring puts, as a program sees them. */
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  compare,
  KvorumError,
  leasing,
  namespaced,
  op,
  OutcomeUnknownError,
  transact,
} from "../../src/client/mod.ts";
import { KEYS } from "../../src/proto/keys.ts";
import { LocalMember } from "../support/local_member.ts";
import { everyTransport } from "./every_transport.ts";
import { withClient } from "./recipes/fixture.ts";
import { intercept } from "./recipes/intercept.ts";

const TTL = { ttlSeconds: 60 };

/** Runs a test on a store at level 5. */
const atLevel5 = (run) =>
  withClient(async (fixture) => {
    await fixture.client.touch("missing", TTL);
    await run(fixture);
  });

/** How many requests a function makes. */
async function requestsOf(client, run) {
  let count = 0;
  const stop = intercept(client, (_method, _request, send) => (count++, send()));
  await run();
  stop();
  return count;
}

const remainingOf = async (client, key) => (await client.getWithTtl(key)).remainingSeconds;

for (const [name, connectTo] of Object.entries(everyTransport)) {
  Deno.test(`counters and expiring keys work in a namespace, ${name}`, async () => {
    await using connected = await connectTo(new LocalMember());
    const client = namespaced(connected.client, "app/");
    await client.put("old", "v", TTL);
    assertEquals(connected.member.machine.level, 2);
    const counts = await Promise.all(Array.from({ length: 20 }, () => client.increment("n", TTL)));
    assertEquals(new Set(counts.map(({ value }) => value)).size, 20);
    assertEquals((await client.get("n")).text(), "20");
    assertEquals((await client.increment("n", { by: -20 })).value, 0);
    assertEquals((await client.increment("n", { by: 0 })).value, 0);
    assertEquals(
      [await client.touch("n", { ttlSeconds: 90 }), await client.touch("no", TTL)],
      [true, false],
    );
    const { kv, remainingSeconds } = await client.getWithTtl("n");
    assertEquals(
      [kv.name, kv.text(), remainingSeconds, await client.getWithTtl("no")],
      ["n", "0", 90, null],
    );
    const { results } = await client.txn()
      .do(op.put("old", "w", { ...TTL, previous: true }), op.increment("m"), op.touch("n", TTL))
      .commit();
    assertEquals([results[0].previous.name, results[1].value, results[2]], ["old", 1, true]);
    const { kvs } = await connected.client.range({ all: true });
    assertEquals(kvs.map(({ name }) => name), ["app/m", "app/n", "app/old"]);
  });
}

Deno.test("each operation on expiring keys takes one request, and deleted keys leave no lease", () =>
  atLevel5(async ({ client }) => {
    const puts = (prefix) => Array.from({ length: 100 }, (_, i) => op.put(prefix + i, "v", TTL));
    const steps = [
      () => client.txn().do(...puts("a")).commit(),
      () => client.txn().do(...puts("b")).commit(),
      () => client.put("a0", "w", TTL),
      () => client.increment("count", TTL),
      () => client.touch("a0", { ttlSeconds: 5 }),
      () => client.getWithTtl("a0"),
    ];
    for (const step of steps) assertEquals(await requestsOf(client, step), 1, `${step}`);
    assertEquals((await client.leases.list()).length, 201);
    await client.put("count", "lasting");
    await client.delete({ from: "a", to: "c" });
    assertEquals([await client.leases.list(), await remainingOf(client, "count")], [[], null]);
  }));

Deno.test("increment() applies its TTL only when it creates the key", () =>
  withClient(async ({ client, pass }) => {
    await client.increment("window", TTL);
    await client.put("lasting", "5");
    await pass(10_000);
    for (const key of ["window", "lasting"]) await client.increment(key, TTL);
    assertEquals(
      [await remainingOf(client, "window"), await remainingOf(client, "lasting")],
      [50, null],
    );
  }));

Deno.test("increment() of a value that is no safe integer fails, and its transaction changes nothing", () =>
  withClient(async ({ client }) => {
    const cases = [
      ...["", "1.5", " 1", "1\n", "0x1", "1e3", "ten", "1".repeat(21)].map((
        value,
      ) => [value, 1, "FAILED_PRECONDITION"]),
      ["9007199254740991", 1, "OUT_OF_RANGE"],
      ["-9007199254740991", -1, "OUT_OF_RANGE"],
      ["9007199254740993", -5, "OUT_OF_RANGE"],
    ];
    for (const [value, by, code] of cases) {
      const { revision } = await client.put("n", value);
      const txn = client.txn().do(op.put("other", "", TTL), op.increment("n", { by }));
      assertEquals((await assertRejects(() => txn.commit(), KvorumError)).code, code, value);
      assertEquals(
        [(await client.range("other")).revision, await client.leases.list()],
        [revision, []],
      );
    }
  }));

Deno.test("invalid arguments are rejected before the level is raised", () =>
  withClient(async ({ client, member }) => {
    for (const options of [{ by: 1.5 }, { by: "1" }, { ttlSeconds: 0 }, { ttl: 5 }, 5, -1n]) {
      await assertRejects(() => client.increment("n", options), TypeError);
      assertThrows(() => op.increment("n", options), TypeError);
    }
    for (const options of [undefined, {}, { ttlSeconds: -1 }, { ttlSeconds: Infinity }]) {
      await assertRejects(() => client.touch("n", options), TypeError, "ttlSeconds");
    }
    await assertRejects(() => client.increment(""), KvorumError, "key is not provided");
    await assertRejects(
      () => client.touch("n", { ttlSeconds: 2 ** 40 }),
      KvorumError,
      "too large lease TTL",
    );
    const twice = client.txn().do(op.increment("n"), op.touch("n", TTL));
    await assertRejects(() => twice.commit(), KvorumError, "duplicate key");
    assertEquals([await client.getWithTtl("n"), member.machine.level], [null, 2]);
  }));

Deno.test("touch() of an expiring key lengthens or shortens its time, without a revision", () =>
  atLevel5(async ({ client, pass }) => {
    const { revision } = await client.put("k", "v", TTL);
    await pass(5_000);
    for (const [ttlSeconds, expected] of [[60, 60], [600, 600], [10, 10], [0.1, 1]]) {
      await client.touch("k", { ttlSeconds });
      assertEquals(
        [await remainingOf(client, "k"), (await client.range("k")).revision],
        [expected, revision],
      );
    }
    assertEquals((await client.leases.list()).length, 1);
  }));

Deno.test("touch() extends no lease of a session or of other keys", () =>
  atLevel5(async ({ client, sessions }) => {
    const [session] = await sessions(1);
    await client.put("in session", "v", { lease: session.lease });
    await client.put("lender", "v", TTL);
    const { lease } = await client.get("lender");
    await client.put("borrower", "v", { lease });
    await client.put("lasting", "v");
    for (const key of ["in session", "lender", "lasting"]) {
      await client.touch(key, { ttlSeconds: 600 });
      assertEquals([(await client.get(key)).text(), await remainingOf(client, key)], ["v", 600]);
    }
    for (const id of [session.lease, lease]) {
      assertEquals((await client.leases.state(id)).remainingSeconds, 60);
    }
    assertEquals((await client.get("borrower")).lease, lease);
  }));

Deno.test("a short TTL is rounded up to one second in a put and in an increment", () =>
  atLevel5(async ({ client }) => {
    await client.put("put", "v", { ttlSeconds: 0.1 });
    await client.increment("counted", { ttlSeconds: 0.1 });
    assertEquals([await remainingOf(client, "put"), await remainingOf(client, "counted")], [1, 1]);
  }));

Deno.test("the lease of a deleted key does not reach the next key of that name", () =>
  atLevel5(async ({ client }) => {
    await client.put("k", "first", TTL);
    const { lease } = await client.get("k");
    await client.delete("k");
    await client.put("k", "second", TTL);
    await assertRejects(() => client.leases.revoke(lease), KvorumError, "lease not found");
    assertEquals((await client.get("k")).text(), "second");
  }));

Deno.test("a client's lease outlives its only key, and touch() does not extend it", () =>
  withClient(async ({ client }) => {
    const { id: before } = await client.leases.grant(60);
    await client.put("old", "v", { lease: before });
    await client.touch("old", { ttlSeconds: 600 });
    const { id: after } = await client.leases.grant(60);
    await client.put("new", "v", { lease: after });
    await client.delete("new");
    for (const id of [before, after]) {
      assertEquals((await client.leases.state(id)).remainingSeconds, 60);
    }
  }));

Deno.test("a transaction may move a key's lease to another key", () =>
  atLevel5(async ({ client }) => {
    await client.put("a", "v", TTL);
    const { lease } = await client.get("a");
    await client.txn().do(op.delete("a"), op.put("b", "v", { lease })).commit();
    assertEquals(await remainingOf(client, "b"), 60);
  }));

Deno.test("increment() takes part in transact() and in conditions, and invalidates a leasing() cache", () =>
  withClient(async ({ client, connect }) => {
    await using reader = leasing(client, "leasing/");
    await using writer = leasing(connect(), "leasing/");
    assertEquals(await reader.get("n"), null);
    await transact(writer, (memory) => memory.do(op.increment("n")));
    assertEquals((await reader.get("n")).text(), "1");
    const { succeeded, results } = await writer.txn().when(compare.missing("n"))
      .do(op.increment("n")).otherwise(op.increment("n", { by: 10 })).commit();
    assertEquals([succeeded, results[0].value, (await reader.get("n")).text()], [false, 11, "11"]);
  }));

Deno.test("below level 5, expiring puts try a single request once a minute", () =>
  withClient(async ({ client, connect, pass }) => {
    const put = () => client.put("k", "v", TTL);
    const [first, second] = [await requestsOf(client, put), await requestsOf(client, put)];
    assertEquals([first, second], [3, 4]);
    await connect().increment("n");
    await pass(60_000);
    assertEquals(await requestsOf(client, put), 1);
  }));

Deno.test("a client's expiring puts take one request right after its own first increment", () =>
  withClient(async ({ client }) => {
    await client.put("k", "v", TTL);
    await client.increment("n");
    assertEquals(await requestsOf(client, () => client.put("k", "v", TTL)), 1);
  }));

Deno.test("an expiring put whose retry reaches an older server is repeated only below level 5", () =>
  withClient(async ({ client, connect }) => {
    const failingOver = () => {
      const own = connect();
      const error = new OutcomeUnknownError("UNIMPLEMENTED", "unknown method");
      intercept(
        own,
        (method, _request, send) => method === KEYS.Txn ? Promise.reject(error) : send(),
      );
      return own;
    };
    await failingOver().put("k", "v", TTL);
    await client.increment("n");
    await assertRejects(() => failingOver().put("k", "v", TTL), OutcomeUnknownError);
    assert((await client.get("k")).version === 1);
  }));
