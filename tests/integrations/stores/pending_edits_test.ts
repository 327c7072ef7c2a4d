/** What a form keeps and shows through an outage, and through several namespaces. */
import { assertEquals, assertInstanceOf, assertMatch } from "@std/assert";
import { offlineError } from "../../../src/client/errors.ts";
import {
  compare,
  KvorumError,
  namespaced,
  op,
  OutcomeUnknownError,
} from "../../../src/client/mod.ts";
import { writableKeyStore, writableListStore } from "../../../src/integrations/stores/mod.ts";
import { intercept } from "../../client/recipes/intercept.ts";
import { loaded, stored, withClient } from "./fixture.ts";
import { withForm } from "./form.ts";

/** Rejects each call as a browser replica does, until the returned function is called. */
const goOffline = (client) => intercept(client, () => Promise.reject(offlineError("no network")));

Deno.test("a form keeps its unsent edits while its user types, and shows why they are late", () =>
  withForm(async ({ rig, client, view, type, read }) => {
    rig.isCut = () => true;
    await rig.until("the outage", 60_000, () => client.status.state === "lost");
    await type("abc", 3_000);
    assertEquals(view.error, null);
    await type("defgh", 3_000);
    assertEquals(
      [view.value, view.isPending, view.error?.code],
      ["abcdefgh", true, "DEADLINE_EXCEEDED"],
    );
    rig.isCut = () => false;
    await type("ijk", 4_000);
    assertEquals([await read(), view.isPending, view.error], ["abcdefghijk", false, null]);
  }));

Deno.test("an update retries its first read, which a replica fails during an outage", () =>
  withForm(async ({ rig, client }) => {
    const error = new KvorumError("UNAVAILABLE", "no leader", { retryable: true });
    const reconnect = intercept(client, () => (reconnect(), Promise.reject(error)));
    const saving = writableKeyStore(client, "b").update(() => 1);
    assertEquals(await rig.finish("the update", 5_000, saving), true);
  }));

for (const [limit, count, pauseMs] of [["age", 26, 5_000], ["count", 1_000, 20]]) {
  Deno.test(`a form drops its overdue edits at the limit of their ${limit}`, () =>
    withForm(async ({ client, view, type, results }) => {
      const reconnect = goOffline(client);
      await type("x".repeat(count - 1), pauseMs);
      assertEquals(results, []);
      await type("x", pauseMs);
      await type("x", 500);
      reconnect();
      await type("x", 3_000);
      assertEquals([results[0], results.at(-1), view.error.code], [false, true, "UNAVAILABLE"]);
    }));
}

Deno.test("the error of an edit in doubt stays until the user pauses between two updates", () =>
  withForm(async ({ rig, store, view, type }) => {
    rig.isCut = () => true;
    await type("a", 11_000);
    rig.isCut = () => false;
    await rig.pass(20_000);
    await rig.finish("an invalid update", 10_000, store.update(() => undefined));
    await type("bcd", 6_000);
    await rig.pass(5_000);
    assertInstanceOf(view.error, OutcomeUnknownError);
    await type("e", 0);
    assertEquals(view.error, null);
  }));

Deno.test("a keystroke clears the error of a function that throws, unless its edit was shown", () =>
  withForm(async ({ rig, other, store, view, type }) => {
    await rig.finish("an invalid update", 10_000, store.update(() => undefined));
    await type("a", 5_000);
    assertEquals(view.error, null);
    other.delete("a");
    await rig.finish("an update", 10_000, store.update((text) => text.toUpperCase()));
    await type("b", 5_000);
    assertMatch(view.error.message, /null/);
  }));

Deno.test("offline, each function runs once while its basis stays the same", () =>
  withForm(async ({ rig, client, store, read }) => {
    const reconnect = goOffline(client);
    let runs = 0;
    for (let count = 0; count < 60; count++) {
      store.update((sum) => (runs++, sum + 1));
      await rig.pass(100);
    }
    reconnect();
    await rig.pass(2_000);
    assertEquals([await read(), runs], [60, 60]);
  }));

Deno.test("a client and its namespaces show each other's writes, and keep their order", () =>
  withClient(async ({ client }) => {
    const nested = namespaced(namespaced(client, "a/"), "b/");
    using list = await loaded(writableListStore(namespaced(client, "a/"), { all: true }));
    using outside = await loaded(writableListStore(namespaced(client, "x/"), { all: true }));
    const deletes = [
      () => client.delete("a/b/c"),
      () => namespaced(client, "a/b/").delete({ all: true }),
      () => writableKeyStore(namespaced(client, "a/"), "b/c").remove(),
    ];
    for (const remove of deletes) {
      const first = writableKeyStore(nested, "c").set(1);
      assertEquals([[...list.pending], outside.value], [["b/c"], []]);
      await null;
      await Promise.all([first, writableKeyStore(nested, "c").set(2), remove()]);
      assertEquals(await stored(client, "a/b/c"), undefined);
    }
  }));

Deno.test("a view shows only its namespace's pending writes, also after its twin has left", () =>
  withClient(async ({ client }) => {
    const viewOf = (prefix) => loaded(writableListStore(namespaced(client, prefix), { all: true }));
    using first = await viewOf("a/");
    (await viewOf("a/"))[Symbol.dispose]();
    using second = await viewOf("b/");
    using nested = await viewOf("b/c/");
    const writes = ["a", "a/1", "b/c/2"].map((key) => writableKeyStore(client, key).set(1));
    assertEquals([first, second, nested].map((it) => [...it.pending]), [["1"], ["c/2"], ["2"]]);
    await Promise.all(writes);
  }));

const DIRECT_WRITES = {
  "delete": (client) => client.delete("a"),
  "conditional transaction": (client) =>
    client.txn().when(compare.version("a", ">", 0)).do(op.put("a", '"last"')).commit(),
};

for (const [name, write] of Object.entries(DIRECT_WRITES)) {
  Deno.test(`conflicting edits do not outlast their deadline while a ${name} waits`, () =>
    withForm(async ({ rig, client, other, type, results }) => {
      const writing = other.clock.every(100, () => other.put("a", '""'));
      await type("a", 3_000);
      const written = write(client);
      await rig.pass(4_000);
      await type("b", 0);
      await rig.finish("the direct write", 5_000, written);
      assertEquals(results, [false]);
      writing.stop();
      await rig.pass(3_000);
    }));
}

Deno.test("conflicting edits keep their whole deadline while a put waits", () =>
  withForm(async ({ rig, client, other, type, view, read, results }) => {
    const writing = other.clock.every(100, () => other.put("a", '""'));
    other.clock.after(6_500, () => writing.stop());
    await type("a", 10);
    await rig.finish("the put", 10_000, client.put("a", '"last"'));
    assertEquals([await read(), results, view.error], ["last", [true], null]);
  }));

Deno.test("an update is not repeated after a connected store has reported UNAVAILABLE", () =>
  withForm(async ({ rig, client, store, read }) => {
    const restore = intercept(client, async (_method, _request, send) => {
      restore();
      await send();
      throw new KvorumError("UNAVAILABLE", "the database has failed", { retryable: true });
    });
    const isStored = await rig.finish("the update", 10_000, store.update((count) => count + 1));
    assertEquals([isStored, await read()], [false, 1]);
  }));

Deno.test("edits do not give way to a put that has failed", () =>
  withForm(async ({ client, other, type, read }) => {
    const writing = other.clock.every(100, () => other.put("a", '">"'));
    other.clock.after(12_000, () => writing.stop());
    await type("a", 10);
    const failing = client.put("a", '""', { deadlineMs: 100 }).catch(({ code }) => code);
    await type("bc", 8_000);
    assertEquals([await failing, await read()], ["DEADLINE_EXCEEDED", ">abc"]);
  }));
