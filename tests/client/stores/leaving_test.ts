/** The pending writes of a page that leaves. */
import { assertEquals, assertMatch } from "@std/assert";
import { compare, op } from "../../../src/client/mod.ts";
import { withForm } from "./form.ts";

const REPLACEMENTS = {
  "put": [(client) => client.put("a", '"last"'), "last"],
  "expiring put": [(client) => client.put("a", '"last"', { ttlSeconds: 60 }), "last"],
  "delete": [(client) => client.delete("a"), undefined],
  "transaction": [(client) => client.txn().do(op.put("a", '"last"')).commit(), "last"],
};

for (const [name, [write, expected]] of Object.entries(REPLACEMENTS)) {
  Deno.test(`a direct ${name} at pagehide is sent at once, and replaces the key's edits`, () =>
    withForm(async ({ rig, page, client, view, type, read, results }) => {
      // This raises the feature level, so that an expiring put takes one request.
      await rig.finish("a counter", 10_000, client.increment("count"));
      await type("ab", 10);
      page.fire("pagehide", true, () => write(client));
      await rig.pass(400);
      assertEquals(await read(), expected);
      page.fire("pageshow", true);
      await rig.pass(5_000);
      assertEquals([await read(), results, view.error], [expected, [true, true], null]);
    }));
}

Deno.test("direct writes that wait at pagehide keep their order, and later edits follow", () =>
  withForm(async ({ rig, page, client, type, read }) => {
    await type("ab", 10);
    client.put("a", '"1"');
    await type("c", 10);
    client.put("a", '"2"');
    await type("d", 10);
    page.fire("pagehide", true);
    await rig.pass(400);
    assertEquals(await read(), "2");
    page.fire("pageshow", true);
    await rig.pass(5_000);
    assertEquals(await read(), "2d");
  }));

Deno.test("a page that returns shows the edits that a conditional write has overtaken as failed", () =>
  withForm(async ({ rig, page, client, view, type, results }) => {
    await type("ab", 10);
    page.fire("pagehide", true);
    client.txn().when(compare.version("b", "==", 7)).do(op.delete("a")).commit();
    page.fire("pageshow", true);
    await rig.pass(5_000);
    assertMatch(view.error.message, /as the page left/);
    await type("c", 10);
    client.txn().when(compare.version("b", "==", 7)).do(op.delete("a")).commit();
    await rig.pass(5_000);
    assertEquals(results, [false, false, true]);
  }));
