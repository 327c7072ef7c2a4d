/** A store inside its object's `storage.transaction` and `blockConcurrencyWhile`. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { connect } from "../../../../src/client/mod.ts";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { until } from "../../../support/until.ts";
import { startReporting } from "../reporting_worker.ts";
import { KEEPS_CONNECTION } from "../workerd.ts";

const range = (length: number) => Array.from({ length }, (_, at) => at);

Deno.test("localClient() inside a critical section", { ignore }, async (t) => {
  const { workerd, run, call, reports, failures } = await startReporting(
    new URL("./transactions_worker.js", import.meta.url),
    ["Shop", "OldShop"],
  );
  await using _ = workerd;
  /** Checks that the rows, keys and jobs of exactly these orders exist. */
  async function assertOrders(object: string, ids: string[]) {
    const mails = () => reports(`mail ${object.split("/")[1]}`);
    await until(() => mails().length >= ids.length);
    assertEquals(mails().sort(), ids.toSorted());
    assertEquals((await call(object, "rows", "orders")).sort(), ids.toSorted());
    assertEquals(await run("keys", object, "order/"), ids.toSorted());
  }

  for (const object of ["Shop/paged", "OldShop/memory"]) {
    await t.step(`a row and a job commit or roll back together in ${object}`, async () => {
      // The first transaction also creates the store, and undoes that.
      const ends = ["throw", "commit", "rollback", "throw", "commit"];
      const results = [];
      for (const [at, end] of ends.entries()) {
        results.push(await call(object, "order", `${at}`, end));
      }
      assertEquals(results, ["refused", "commit", "rollback", "refused", "commit"]);
      await call(object, "nested");
      await assertOrders(object, ["1", "4", "inner"]);
    });
  }

  await t.step("a call inside transactionSync fails, and rolls the transaction back", async () => {
    for (const kind of ["put", "expiring", "increment", "enqueue", "transact", "lock"]) {
      const [transaction, outcome] = await call("Shop/sync", "orderSync", kind);
      assertMatch(transaction, /use storage\.transaction/, kind);
      assertEquals(outcome, "TypeError", kind);
    }
    await call("Shop/sync", "order", "after", "commit");
    await assertOrders("Shop/sync", ["after"]);
  });

  const keptKeys = {
    commit: ["order/inside", "outside"],
    rollback: ["outside"],
    blocking: ["inside", "outside"],
  };
  for (const [kind, keys] of Object.entries(keptKeys)) {
    await t.step(`a section can begin while another call creates the store: ${kind}`, async () => {
      for (const turns of [0, 1, 3, 10, 100]) {
        for (const className of ["Shop", "OldShop"]) {
          const object = `${className}/${className}-${kind}-${turns}`;
          assertEquals(await call(object, "whileCreating", kind, turns), [kind, ...keys]);
          if (kind === "commit") await assertOrders(object, ["inside"]);
        }
      }
    });
  }

  await t.step("a call after rollback() does not see the undone writes", async () => {
    await run("put", "Shop/undone", "before", 1);
    assertEquals(await call("Shop/undone", "readAfterRollback"), false);
  });

  await t.step("a transaction does not bring back a deleted store", async () => {
    assertEquals(await call("Shop/deleted", "writeAfterDeletion"), "The store was deleted");
  });

  await t.step("a constructor's blockConcurrencyWhile can use the store", async () => {
    assertEquals(await run("keys", "Shop/seeded", "seed"), [""]);
    await assertOrders("Shop/seeded", ["seed"]);
  });

  await t.step("other clients do not notice sections or rollbacks", async () => {
    await using client = connect(workerd.urlOf("Shop/busy"), KEEPS_CONNECTION);
    const { revision } = await client.put("start", "");
    const watcher = client.watch({ prefix: "order/" }, { startRevision: revision });
    const { connectionCount } = client.status;
    const revisions = [];
    let isOver = false;
    const writers = range(3).map(async (writer) => {
      for (let at = 0; !isOver; at++) {
        revisions.push(await run("put", "Shop/busy", `w/${writer}/${at}`, 1));
      }
    });
    try {
      for (const at of range(12)) {
        await call("Shop/busy", "order", `${at}`, at % 2 === 0 ? "throw" : "commit");
        await call("Shop/busy", "blocking", `blocking/${at}`);
      }
    } finally {
      isOver = true;
      await Promise.all(writers);
    }
    const committed = ["1", "3", "5", "7", "9", "11"];
    const seen = [];
    for await (const { events } of watcher) {
      seen.push(...events.map(({ kv }) => kv.name.slice("order/".length)));
      if (seen.at(-1) === "11") break;
    }
    assertEquals(seen, committed);
    assertEquals(client.status.connectionCount, connectionCount);
    assertEquals(new Set(revisions).size, (await run("keys", "Shop/busy", "w/")).length);
    assertEquals((await run("keys", "Shop/busy", "blocking/")).length, 12);
    await assertOrders("Shop/busy", committed);
  });

  await t.step("calls outside a transaction neither block it nor roll back with it", async () => {
    for (const id of ["a", "b"]) await call("Shop/beside", "beside", id);
    await until(() => reports("mail beside").length >= 4);
    assertEquals(reports("mail beside"), ["a first", "a second", "b first", "b second"]);
    await using client = connect(workerd.urlOf("Shop/beside"));
    assertEquals((await client.get("count")).text(), "6");
  });

  await t.step("a call that cannot work in a transaction names the cause", async () => {
    for (const message of await call("Shop/waiting", "waiting")) {
      assertMatch(message, /inside storage\.transaction/);
    }
  });

  await t.step(
    "a transaction that outgrows memory fails with its cause, and keeps history",
    async () => {
      const revision = await run("put", "Shop/oversized", "before", 1);
      assertMatch(await call("Shop/oversized", "oversized"), /inside storage\.transaction/);
      await using client = connect(workerd.urlOf("Shop/oversized"));
      assertEquals((await client.range({ all: true }, { revision })).count, 1);
      assert((await client.range({ prefix: "large/" }, { countOnly: true })).count > 10);
    },
  );

  await t.step("an alarm rolls back too, and the store's own still rings", async () => {
    assertEquals(await call("Shop/alarm", "undoneAlarm"), null);
    await until(() => reports("mail alarm").length > 0);
    assertEquals(reports("onAlarm"), []);
  });

  await t.step("the log of transactions is checkpointed", async () => {
    for (const at of range(4)) await call("Shop/log", "order", `${at}`, "commit", 300_000);
    await until(async () => {
      const { length } = await call("Shop/log", "rows", "kvorum:default:log");
      return reports("mail log").length === 4 && length < 8;
    });
  });

  await t.step("no acknowledged key is lost to a rollback, also after a kill", async () => {
    await run("fill", "Shop/pages");
    for (const at of range(20)) {
      await run("put", "Shop/pages", `key/${at}`, 4_100);
      await call("Shop/pages", "readAndRollBack", 20 * at, 20);
    }
    await run("put", "Shop/pages", "key/large", 300_000);
    await call("Shop/pages", "order", "undone", "throw");
    await run("put", "Shop/pages", "key/last", 300_000);
    await workerd.restart();
    assertEquals((await run("keys", "Shop/pages", "key/")).length, 22);
    assertEquals((await run("keys", "Shop/pages", "doc/")).length, 400);
    assert((await run("keys", "Shop/pages", "order/")).length === 0);
  });

  // The unpaged store's pin causes a warning.
  assertEquals(failures().filter((line) => !line.includes("The option featureLevel is 3")), []);
});
