import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { runtimesIgnored as ignore } from "../../../runtimes/runtimes.ts";
import { until } from "../../../support/until.ts";
import { bundleProgram } from "../../../support/bundle_program.ts";
import { Workerd } from "../workerd.ts";

Deno.test("connectObject() keeps tenants apart", { ignore }, async (t) => {
  const script = await bundleProgram(new URL("./tenants_worker.js", import.meta.url));
  await using workerd = await Workerd.start(script, { Store: "Store" }, {}, [], ["nodejs_als"]);
  const act = (action: string, ...input: string[]) =>
    workerd.run(action, "Store/any", JSON.stringify(input));

  await t.step("a name or an ID works in a module variable, and after a reset", async () => {
    for (const value of ["first", "second"]) {
      assertEquals(await act("named", value), [value, value, value]);
    }
    assertNotMatch(workerd.log, /kvorum:/);
  });

  await t.step("a function may choose one object per request, with a warning", async () => {
    for (const name of ["cy", "di"]) {
      assertEquals(await act("batch", "put", name, name), ["ok", "ok"]);
      assertEquals(await act("values", name), [name]);
    }
    await until(() => /two objects, so a call can reach the wrong one/.test(workerd.log));
  });

  await t.step("a callback that has lost its context keeps its request's object", async () => {
    assertEquals(await act("loseContext", "eve"), "ok");
    assertEquals(await act("values", "eve"), ["eve", "outside"]);
  });

  await t.step("a second tenant fails after the first one's context is emptied", async () => {
    for (const prefix of ["", "tenant:"]) {
      const [, second] = await act("clearContexts", prefix, "fay", "gil");
      assertMatch(second, /connectObject\(namespace, name\)/);
      assertEquals(await act("values", `${prefix}fay`), ["fay"]);
    }
  });

  await t.step("a function may choose among the shards of one tenant, but not of two", async () => {
    for (const count of ["2", "64", "1000000"]) {
      const outcomes = await act("chooseShards", count, ...Array(6).fill("hal"));
      assertEquals(new Set(outcomes), new Set(["ok"]));
    }
    const [, ...others] = await act("chooseShards", "64", "hal", "ivy", "ivy", "ivy");
    for (const other of others) assertMatch(other, /connectObject\(namespace, name\)/);
  });

  await t.step("an object that two tenants share does not open the first one's own", async () => {
    await act("shareObject", "jo", "kim", "kim");
    assertEquals(await act("values", "own"), ["jo"]);
  });

  for (const use of ["put", "get", "enqueue", "lock", "watch"]) {
    await t.step(`${use} fails in a second tenant's context`, async () => {
      const [first, second, other, last] = await act("batch", use, "ann", "ann", "bob", "ann");
      assertEquals([first, second, last], ["ok", "ok", "ok"]);
      assertMatch(other, /connectObject\(namespace, name\)/);
      assertNotMatch(`${await act("values", "ann")}`, /bob/);
    });
  }

  await t.step(
    "writes keep their object and their order when a shared variable changes",
    async () => {
      assertEquals(await act("changeVariable"), [2, 3, 4, 5]);
      assertEquals([await act("values", "kept"), await act("values", "other")], [["3"], []]);
    },
  );
});
