import { assertEquals } from "@std/assert";
import type { KeyRange, Permission } from "../../src/client/mod.ts";
import { toInterval } from "../../src/client/kv/key_range.ts";
import { toText } from "../../src/client/data.ts";
import { rangeText, readableRanges } from "../../src/dashboard/session/permitted_ranges.ts";

/** The intervals that a user sees, as text. */
function seen(prefix: string, ...permissions: Permission[]): string[] {
  const principal = { user: "ann", isRoot: false, roles: [{ name: "shop", permissions }] };
  return readableRanges({ prefix }, principal).map(text);
}

function text(range: KeyRange): string {
  const { key, rangeEnd } = toInterval(range);
  return `${toText(key)}|${toText(rangeEnd)}`;
}

Deno.test("readableRanges() returns only readable ranges, without overlaps", () => {
  const orders = { access: "readwrite", range: { prefix: "orders/" } } as const;
  const some = { access: "read", range: { from: "orders/5", to: "p" } } as const;
  const one = { access: "read", range: "a" } as const;
  const hidden = { access: "write", range: { all: true } } as const;
  assertEquals(seen("", orders, some, one, hidden), ["a|a\0", "orders/|p"]);
  assertEquals(seen("orders/7", orders), ["orders/7|orders/8"]);
  assertEquals(seen("o", orders), ["orders/|orders0"]);
  assertEquals(seen("b", orders, one), []);
  assertEquals(seen("x", { access: "read", range: { from: "m" } }), ["x|y"]);
  assertEquals(seen("", { access: "read", range: { from: "m" } }, orders), ["m|\0"]);
  assertEquals(seen("", hidden), []);
});

Deno.test("readableRanges() leaves databases to their own page", () => {
  const root = { user: "", isRoot: true, roles: [] };
  assertEquals(readableRanges({ prefix: "" }, root).map(text), ["\0|\0kv", "\0kw|\0"]);
  assertEquals(readableRanges({ prefix: "a" }, root).map(text), ["a|b"]);
});

Deno.test("rangeText() describes each kind of range", () => {
  const rows: [KeyRange, string][] = [
    ["a", "a"],
    [{ prefix: "a/" }, "a/…"],
    [{ from: "a", to: "c" }, "a up to c"],
    [{ from: "a" }, "a and all later keys"],
    [{ all: true }, "all keys"],
  ];
  for (const [range, expected] of rows) assertEquals(rangeText(range), expected);
});
