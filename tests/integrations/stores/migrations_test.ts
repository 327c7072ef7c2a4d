/** Updates of a value that its schema still migrates, with every combination of other features. */
import { assertEquals, assertInstanceOf } from "@std/assert";
import { z } from "../../support/packages/zod.ts";
import { toBytes, toText } from "../../../src/client/data.ts";
import { transformOf } from "../../../src/integrations/stores/stored_form/encoders.ts";

const FEATURES = ["unit", "random ID", "derived field", "trim", "clock", "list"];
const EDITS = [{ done: true }, { tags: ["x "] }, { title: "b" }, { price: 7 }, { note: undefined }];

function schemaWith(has) {
  let count = 0;
  const migrate = (old) => ({
    ...old,
    ...{ version: 2, done: false, tags: [], note: "imported" },
    price: has("unit") ? old.price / 100 : old.price,
    id: has("random ID") ? count++ : 0,
  });
  const current = z.object({
    version: z.number(),
    id: z.number(),
    title: z.string(),
    price: z.number(),
    done: z.boolean(),
    tags: z.array(has("trim") ? z.string().trim() : z.string()),
    note: z.string().optional(),
    at: z.number().default(() => has("clock") ? count++ >> 4 : 0),
  }).transform((it) => has("derived field") ? { ...it, tagCount: it.tags.length } : it);
  const item = z.preprocess((it) => it.version === 2 ? it : migrate(it), current);
  return has("list") ? z.array(item) : item;
}

const fieldsOf = (value) =>
  [value].flat().map((it) => [it.title, it.price, it.done, it.tags.join().trim(), it.note]);

Deno.test("update() stores exactly its change in an old value, or refuses a converted unit", () => {
  for (let bits = 0; bits < 2 ** FEATURES.length; bits++) {
    const features = FEATURES.filter((_, at) => bits >> at & 1);
    const has = (feature) => features.includes(feature);
    const schema = schemaWith(has);
    const items = [{ title: "a", price: 500 }, { title: "a", price: 900 }];
    const json = has("list") ? items : items[0];
    for (const edit of EDITS) {
      const change = (it) => has("list") ? it.with(0, { ...it[0], ...edit }) : { ...it, ...edit };
      const name = `${features}: ${Object.keys(edit)}`;
      let stored;
      try {
        stored = JSON.parse(toText(transformOf(change, schema)(toBytes(JSON.stringify(json)))));
      } catch (error) {
        assertInstanceOf(error, TypeError);
        assertEquals(has("unit"), true, `${name}: ${error.message}`);
        continue;
      }
      assertEquals(fieldsOf(schema.parse(stored)), fieldsOf(change(schema.parse(json))), name);
    }
  }
});
