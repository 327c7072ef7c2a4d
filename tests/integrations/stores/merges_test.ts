/** Updates that merge two stored objects, of which the schema hides some data. */
import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { z } from "../../support/packages/zod.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import { toBytes, toText } from "../../../src/client/data.ts";
import { transformOf } from "../../../src/integrations/stores/stored_form/encoders.ts";
import { SEED } from "../../support/seed.ts";

const updated = (schema, json, change) =>
  JSON.parse(toText(transformOf(change, schema)(toBytes(JSON.stringify(json)))));

const lower = z.string().toLowerCase();
const items = z.array(z.object({ id: z.number(), tag: lower }));
const [a, b] = [{ id: 1, tag: "A" }, { id: 2, tag: "B" }];

Deno.test("update() merges two items only if it keeps the hidden data of the first", () => {
  const state = z.enum(["open", "done"]).catch("open");
  const schema = z.object({
    rows: z.array(z.object({ id: z.number(), tag: lower, state })),
    patches: items,
  });
  const merged = (row, patch) => {
    const json = { rows: [{ ...a, state: "done", ...row }], patches: [{ ...b, ...patch }] };
    return updated(schema, json, (it) => ({ ...it, rows: [{ ...it.rows[0], ...it.patches[0] }] }));
  };
  const lossy = [[{ x: 1 }, {}], [{ x: null }, {}], [{ x: 1 }, { y: 2 }], [
    { state: "archived" },
    {},
  ]];
  for (const [row, patch] of lossy) {
    assertThrows(() => merged(row, patch), TypeError, "drops or replaces");
  }
  for (const [row, patch] of [[{}, {}], [{}, { x: 2 }], [{ x: 1 }, { x: 2 }]]) {
    assertEquals(merged(row, patch).rows, [{ ...b, state: "done", ...patch }]);
  }
  assertEquals(merged({ x: 1 }, { tag: "b" }).rows, [{ id: 2, tag: "b", state: "done", x: 1 }]);
});

Deno.test("update() refuses every form of merge that would drop a hidden field", () => {
  const item = items.element;
  const schema = z.object({ rows: items, others: items, one: item.optional() });
  const json = { rows: [b], others: [{ ...b, hidden: true }], one: { ...a, hidden: 1 } };
  let count = 10;
  const merges = [
    (it) => (Object.assign(it.rows[0], it.others.pop()), it),
    (it) => (Object.assign(it.rows[0], it.others.pop(), { id: count++ }), it),
    (it) => (Object.assign(it.one, it.others.pop()), it),
    (it) => ({ ...it, rows: [{ ...it.others[0], ...it.rows[0] }], others: [] }),
  ];
  for (const merge of merges) {
    assertThrows(() => updated(schema, json, merge), TypeError, "drops or replaces");
  }
  const withRoot = schema.extend(item.partial().shape);
  const intoRoot = ({ one, ...root }) => ({ ...root, ...one });
  assertThrows(() => updated(withRoot, json, intoRoot), TypeError, "drops or replaces");

  const copies = (it) => (Object.assign(it.rows[0], it.others[0]), it);
  assertEquals(updated(schema, json, copies), json);
});

Deno.test("update() never replaces a stored value with a fallback in a merge", () => {
  const state = z.enum(["open", "done"]).catch("open");
  const schema = z.object({ own: items.element.extend({ state }), other: items.element });
  const json = { own: { ...a, state: "archived" }, other: { ...b, hidden: true } };
  const merge = (it) => ({ ...it, own: { ...it.own, ...it.other } });
  assertThrows(() => updated(schema, json, merge), TypeError, "drops or replaces");

  const list = z.array(schema.shape.own);
  const inPlace = (it) => (Object.assign(it[0], it.pop()), it);
  assertThrows(() => updated(list, [b, json.own], inPlace), TypeError, "drops or replaces");
});

Deno.test("update() refuses a merge by a function that rejects unknown fields", () => {
  const json = [{ ...a, x: 1 }, { ...b, y: 2 }];
  const check = (item) => items.element.strict().parse(item);
  const merge = (it) => (check(it[1]), Object.assign(it[0], it.pop()), it);
  assertThrows(() => updated(items, json, merge), TypeError, "drops or replaces");

  const edit = (it) => (check(it[1]), it[1].id = 3, it);
  assertEquals(updated(items, json, edit), [json[0], { ...json[1], id: 3 }]);
});

Deno.test("update() moves no fallback into another object in place of a stored value", () => {
  const part = z.object({ state: z.enum(["open", "done"]).catch("open") });
  const schema = z.object({ kept: part, gone: part.optional() });
  const json = { kept: { state: "done" }, gone: { state: "archived" } };
  const merge = ({ kept, gone }) => ({ kept: Object.assign(kept, gone) });
  assertThrows(() => updated(schema, json, merge), TypeError, "drops or replaces");
});

Deno.test("update() takes no hidden field from a row, even if another copy keeps it", () => {
  const json = [{ ...a, x: 1 }, { ...b, y: 2 }];
  const merge = ([row, other]) => [{ ...row, ...other, id: row.id }, other, { ...row, id: 3 }];
  assertThrows(() => updated(items, json, merge), TypeError, "drops or replaces");
});

Deno.test("update() sees the merges and edits of a function that skips blank values", () => {
  const json = [{ ...a, x: 1 }, b];
  const compact = (row) => Object.fromEntries(Object.entries(row).filter(([, part]) => part));
  const merge = ([row, other]) => [compact({ ...row, ...other })];
  assertThrows(() => updated(items, json, merge), TypeError, "drops or replaces");

  const edit = (it) => it.map((row) => Object.values(row).every(Boolean) ? { ...row, id: 3 } : row);
  assertEquals(updated(items, json, edit), json.map((row) => ({ ...row, id: 3 })));
});

Deno.test("update() maps the values of a record in which one is a fallback", () => {
  const schema = z.object({ lists: z.record(z.string(), z.array(z.number()).catch([])) });
  const mapping = (map) => ({ lists }) => ({
    lists: Object.fromEntries(Object.entries(lists).map(([name, list]) => [name, map(list)])),
  });
  const json = { lists: { open: [1, 2], done: "invalid" } };
  const removes = mapping((list) => list.filter((id) => id !== 1));
  assertEquals(updated(schema, json, removes), { lists: { open: [2], done: "invalid" } });
});

Deno.test("update() takes no other object in a merged one's place for its copy", () => {
  const amounts = z.record(z.string(), z.number().catch(0));
  const schema = z.object({ pending: amounts, total: amounts });
  const json = { pending: { a: "invalid" }, total: { b: 2 } };
  const merge = ({ pending, total }) => {
    const entries = Object.entries({ ...total, ...pending });
    return { pending: {}, total: Object.fromEntries(entries.map(([it, n]) => [it, +n.toFixed()])) };
  };
  assertThrows(() => updated(schema, json, merge), TypeError, "drops or replaces");
});

/** Each works on the shown rows and on the stored JSON alike, so the latter is the oracle. */
const EDITS = [
  (rows, at, other) => rows.with(at, { ...rows[at], ...rows[other] }),
  (rows, at, other) => rows.with(at, { ...rows[at], ...rows[other], id: rows[at].id }),
  (rows, at, other) => (Object.assign(rows[at], rows[other]), rows),
];

Deno.test("update() keeps all hidden data of two merged rows, or refuses the merge", () => {
  const prng = new SeededPrng(SEED);
  const hiddenOf = (rows) => new Set(JSON.stringify(rows).match(/hidden \d+/g));
  const outcomes = new Set();
  let count = 0;
  const rowOf = (_, id) => {
    const names = ["x", "y"].filter(() => prng.chance(0.4));
    return { id, tag: "t", ...Object.fromEntries(names.map((it) => [it, `hidden ${count++}`])) };
  };
  for (let round = 0; round < 300; round++) {
    const json = Array.from({ length: 3 }, rowOf);
    const [edit, at] = [EDITS[prng.between(0, EDITS.length)], prng.between(0, 2)];
    const length = prng.between(2, 4);
    const change = (rows) => edit(rows, at, 2).slice(0, length);
    let stored;
    try {
      stored = hiddenOf(updated(items, json, change));
    } catch (error) {
      assertStringIncludes(error.message, "drops or replaces");
      outcomes.add("refused");
      continue;
    }
    const expected = hiddenOf(change(structuredClone(json)));
    assert(expected.isSubsetOf(stored), `${JSON.stringify(json)} ${edit} ${at} ${length}`);
    outcomes.add("stored");
  }
  assertEquals(outcomes.size, 2);
});
