import { assert, assertEquals, assertRejects } from "@std/assert";
import { type Isolation, KvorumError, transact } from "../../../../src/client/mod.ts";
import { testOnBoth, turn, watched, withClient } from "../fixture.ts";

const LEVELS: readonly Isolation[] = [
  "serializable-snapshot",
  "serializable",
  "repeatable-reads",
  "read-committed",
];

testOnBoth("transact() preserves the total under concurrent transfers", async ({ client }) => {
  const accounts = ["a", "b", "c", "d"];
  const expected = [100, 100, 100, 100];
  for (const account of accounts) await client.put(account, "100");
  for (const isolation of LEVELS.slice(0, 3)) {
    await Promise.all(Array.from({ length: 8 }, async (_, i) => {
      for (let round = 1; round < 5; round++) {
        const from = i % 4;
        const to = (i + round) % 4;
        const amount = i * round;
        const keys = [accounts[from], accounts[to]];
        await transact(client, async (memory) => {
          const [source] = await Promise.all(keys.map((key) => memory.get(key)));
          memory.put(keys[0], String(Number(source?.text()) - amount));
          // This sees the write above if both are the same account.
          const target = await memory.get(keys[1]);
          memory.put(keys[1], String(Number(target?.text()) + amount));
        }, { isolation, prefetch: round % 2 === 0 ? keys : [] });
        expected[from] -= amount;
        expected[to] += amount;
      }
    }));
    const { kvs } = await client.range({ from: "a", to: "e" });
    assertEquals(kvs.map((kv) => Number(kv.text())), expected, isolation);
  }
  assertEquals(expected.reduce((sum, balance) => sum + balance), 400);
});

/** Write skew: two transactions each take one person off duty, having seen the other on duty. */
testOnBoth("transact() prevents write skew, except at read-committed", async (fixture) => {
  const { client } = fixture;
  const skewed: Isolation[] = [];
  for (const isolation of LEVELS) {
    await client.put("ann", "on");
    await client.put("bob", "on");
    await transact(client, async (memory) => {
      const isOn = (await memory.get("bob"))?.text() === "on" &&
        (await memory.get("ann"))?.text() === "on";
      if (!isOn) return;
      // The other transaction runs meanwhile, and commits first.
      const other = await transact(client, async (theirs) => {
        if ((await theirs.get("ann"))?.text() === "on") theirs.put("bob", "off");
      }, { isolation });
      assertEquals(other.attempts, 1);
      memory.put("ann", "off");
    }, { isolation });
    const both = await Promise.all(["ann", "bob"].map((key) => client.get(key)));
    if (both.every((kv) => kv?.text() === "off")) skewed.push(isolation);
  }
  assertEquals(skewed, ["read-committed"]);
});

testOnBoth("transact() reads as of one revision at the serializable levels", async (fixture) => {
  const { client } = fixture;
  const torn: Isolation[] = [];
  for (const isolation of LEVELS) {
    await client.put("a", "1");
    await client.put("b", "1");
    const { attempts } = await transact(client, async (memory) => {
      const a = (await memory.get("a"))?.text();
      if (a === "1") {
        await client.put("a", "2");
        await client.put("b", "2");
      }
      if ((await memory.get("b"))?.text() !== a) torn.push(isolation);
      memory.put("c", "");
    }, { isolation });
    assertEquals(attempts, isolation === "read-committed" ? 1 : 2, isolation);
  }
  assertEquals(torn, ["repeatable-reads", "read-committed"]);
});

testOnBoth(
  "transact() detects a write-write conflict at serializable-snapshot",
  async (fixture) => {
    const { client } = fixture;
    for (const isolation of LEVELS) {
      await client.put("read", "");
      const { attempts } = await transact(client, async (memory) => {
        await memory.get("read");
        if (!(await client.get("written"))?.text().includes(isolation)) {
          await client.put("written", isolation);
        }
        memory.put("written", `${isolation} again`);
      }, { isolation });
      assertEquals(attempts, isolation === "serializable-snapshot" ? 2 : 1, isolation);
    }
    // A transaction without reads has no snapshot, and so no conflict.
    const blind = await transact(client, async (memory) => {
      await client.put("written", "");
      memory.put("written", "blind");
    });
    assertEquals(blind.attempts, 1);
  },
);

testOnBoth(
  "transact() sees its own uncommitted writes, and other clients do not",
  async ({ client, sessions }) => {
    const [{ lease }] = await sessions(1);
    await client.put("a", "old");
    const before = await client.put("b", "old");
    const { value, revision, attempts } = await transact(client, async (memory) => {
      memory.put("a", "new", { lease });
      memory.delete("b");
      const [a, b, none] = await Promise.all(["a", "b", "c"].map((key) => memory.get(key)));
      assertEquals([a?.text(), a?.modRevision, a?.lease], ["new", 0, lease]);
      assertEquals([b, none], [null, null]);
      assertEquals((await client.get("a"))?.text(), "old");
      return [await memory.modRevision("b"), await memory.modRevision("c")];
    });
    assertEquals([value, revision, attempts], [[before.revision, 0], before.revision + 1, 1]);
    const a = await client.get("a");
    assertEquals([a?.text(), a?.lease, await client.get("b")], ["new", lease, null]);
  },
);

testOnBoth("transact() writes nothing when its function throws", async ({ client }) => {
  const failing = transact(client, (memory) => {
    memory.put("a", "1");
    throw new RangeError("not enough");
  });
  await assertRejects(() => failing, RangeError, "not enough");
  assertEquals(await client.get("a"), null);
});

testOnBoth("transact() reads its prefetched keys in one request", async (fixture) => {
  const { client, member } = fixture;
  for (const key of ["a", "b", "c"]) await client.put(key, key);
  const before = member.linearized;
  const { value } = await transact(client, async (memory) => {
    const read = [];
    for (const key of ["a", "b", "c", "d"]) read.push((await memory.get(key))?.text());
    memory.put("e", "");
    return read;
  }, { prefetch: ["a", "b", "c", "d"] });
  assertEquals(value, ["a", "b", "c", undefined]);
  assertEquals(member.linearized - before, 1);
});

testOnBoth("transact() retries when its snapshot is compacted", async ({ client }) => {
  await client.put("a", "1");
  await client.put("b", "1");
  let runs = 0;
  const { attempts, value } = await transact(client, async (memory) => {
    const a = await memory.get("a");
    if (++runs === 1) {
      const { revision } = await client.put("b", "2");
      await client.compact(revision);
    }
    return [a?.text(), (await memory.get("b"))?.text()];
  });
  assertEquals([attempts, value], [2, ["1", "2"]]);
});

testOnBoth(
  "transact() retries even if the function catches the CompactedError",
  async ({ client }) => {
    await client.put("a", "1");
    await client.put("b", "1");
    const { attempts } = await transact(client, async (memory) => {
      await memory.get("a");
      if (await client.get("c") === null) {
        const { revision } = await client.put("c", "");
        await client.compact(revision);
      }
      const b = await memory.get("b").catch(() => null);
      memory.put("sum", `1 + ${b?.text() ?? 0}`);
    });
    assertEquals([attempts, (await client.get("sum"))?.text()], [2, "1 + 1"]);
  },
);

Deno.test("transact() rejects at its deadline if it always conflicts", () =>
  withClient(async ({ client, pass }) => {
    const options = { deadlineMs: 1_000 };
    const beaten = assertRejects(
      () =>
        transact(client, async (memory) => {
          await memory.get("a");
          await client.put("a", "faster");
          await turn();
          memory.put("a", "slower");
        }, options),
      KvorumError,
    );
    await pass(1_100);
    assertEquals((await beaten).code, "DEADLINE_EXCEEDED");
    assertEquals((await client.get("a"))?.text(), "faster");
  }));

Deno.test("transact() reports its commit even if its signal aborts meanwhile", () =>
  withClient(async ({ client, member }) => {
    const { propose } = member;
    const sent = Promise.withResolvers<void>();
    const held = Promise.withResolvers<void>();
    member.propose = async (...args) => {
      sent.resolve();
      await held.promise;
      return await propose.apply(member, args);
    };
    const controller = new AbortController();
    const done = transact(client, (memory) => memory.put("a", "1"), { signal: controller.signal });
    await sent.promise;
    controller.abort(new Error("aborted"));
    await turn();
    held.resolve();
    assertEquals((await done).revision, 2);
    const { signal } = controller;
    await assertRejects(() => transact(client, () => {}, { signal }), Error, "aborted");
  }));

Deno.test("transact() rejects more operations than the server allows", () =>
  withClient(async ({ client }) => {
    const many = transact(client, (memory) => {
      for (let i = 0; i < 129; i++) memory.put(`${i}`, "");
    });
    const text = "in txn request: split it, or raise the limit, which is 128 by default";
    await assertRejects(() => many, KvorumError, `etcdserver: too many operations ${text}`);
  }));

const increment = (client, options = {}) =>
  transact(client, async (memory) => {
    memory.put("n", `${Number((await memory.get("n"))?.text() ?? 0) + 1}`);
  }, options);

Deno.test("transact() lets the callers of one client take turns", () =>
  withClient(async ({ client }) => {
    const counts = [0, 0, 0, 0];
    let total = 0;
    await Promise.all(counts.map(async (_, i) => {
      while (total++ < 200) await increment(client).then(() => counts[i]++);
    }));
    assert(Math.min(...counts) >= 45, `${counts}`);
    assertEquals((await client.get("n"))?.text(), "200");
  }));

Deno.test("transact() stops retrying at the client's deadline, but lets a slow function finish", () =>
  withClient(async ({ client, pass }) => {
    const wait = (durationMs) => new Promise((resolve) => client.clock.after(durationMs, resolve));
    let runs = 0;
    const slow = transact(client, async (memory) => {
      await memory.get("slow");
      if (runs++ === 0) await client.put("slow", "");
      await wait(10_500);
      memory.put("slow", "done");
    });
    const beaten = transact(client, async (memory) => {
      await memory.get("a");
      await client.put("a", "faster");
      await wait(100);
      memory.put("a", "slower");
    }).catch(({ code }) => code);
    const state = watched(beaten);
    await pass(11_000);
    assert(state.isSettled);
    await pass(11_000);
    assertEquals([await beaten, (await slow).attempts], ["DEADLINE_EXCEEDED", 2]);
  }));

Deno.test("transact() rejects at its deadline while its function runs, and commits nothing", () =>
  withClient(async ({ client, pass }) => {
    const finish = Promise.withResolvers();
    const call = transact(client, (memory) => (memory.put("a", ""), finish.promise), {
      deadlineMs: 500,
    }).catch(({ code }) => code);
    await pass(500);
    assertEquals(await call, "DEADLINE_EXCEEDED");
    finish.resolve();
    await turn();
    assertEquals(await client.get("a"), null);
  }));

Deno.test("transact() does not deadlock when the call whose turn it is runs another", () =>
  withClient(async ({ client, pass }) => {
    let runs = 0;
    const outer = transact(client, async (memory) => {
      await memory.get("n");
      if (++runs <= 2) await increment(client);
      memory.put("n", "outer");
    });
    await pass(3_000);
    assertEquals((await outer).attempts, 3);
  }));
