import { assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { compareBytes } from "../../../src/base/bytes.ts";
import { KeySet } from "../../../src/core/mvcc/key_set.ts";
import { bytesOf, text } from "../../simulator/model/kv_model.ts";

const KEYS = ["\0", "a", "a\0", "ab", "b", "c", "\xff"];
/** Every interval bound is one of these keys, so they are representative of all keys. */
const PROBES = KEYS.flatMap((key) => [key, `${key}\0`]).map(bytesOf);

const key = fc.constantFrom(...KEYS.map(bytesOf));
/** An empty end selects a single key, and a zero byte all keys from the start on. */
const rangeEnd = fc.oneof(key, fc.constant(new Uint8Array(0)));
const span = fc.record({ key, rangeEnd });
const spans = fc.array(span, { maxLength: 4 });

/** The probe keys that a request selects, by etcd's definition of a range end. */
function probesIn({ key, rangeEnd }: { key: Uint8Array; rangeEnd: Uint8Array }): string[] {
  return PROBES.filter((probe) => {
    if (rangeEnd.length === 0) return text(probe) === text(key);
    if (compareBytes(probe, key) < 0) return false;
    return text(rangeEnd) === "\0" || compareBytes(probe, rangeEnd) < 0;
  }).map(text);
}

Deno.test("KeySet agrees with a plain set on membership, intersection and inclusion", async () => {
  await fc.assert(
    fc.property(spans, spans, span, (spans, otherSpans, request) => {
      const set = new KeySet(spans);
      const other = new KeySet(otherSpans);
      const [plain, otherPlain] = [spans, otherSpans].map((all) => new Set(all.flatMap(probesIn)));
      const common = set.commonWith(other);
      for (const probe of PROBES) {
        assertEquals(set.has(probe), plain.has(text(probe)));
        assertEquals(common.has(probe), plain.has(text(probe)) && otherPlain.has(text(probe)));
      }
      assertEquals(set.includes(other), otherPlain.isSubsetOf(plain));
      // As in etcd, the start key of an empty interval must be covered too.
      const requested = new Set([text(request.key), ...probesIn(request)]);
      assertEquals(set.covers(request.key, request.rangeEnd), requested.isSubsetOf(plain));
      assertEquals(new KeySet(set.spans).spans, set.spans);
    }),
    { numRuns: 1_000 },
  );
});

Deno.test("KeySet has the same intervals whether it joins spans or sets of them", async () => {
  await fc.assert(
    fc.property(spans, fc.array(spans, { maxLength: 3 }), (spans, parts) => {
      const union = new KeySet(spans, parts.map((part) => new KeySet(part)));
      assertEquals(union.spans, new KeySet([...spans, ...parts.flat()]).spans);
    }),
    { numRuns: 1_000 },
  );
});
