import { assertEquals, assertThrows } from "@std/assert";
import { Tag } from "../../../src/base/der.ts";
import { decodeString } from "../../../src/net/x509/strings.ts";

function decode(tag: number, hex: string): string {
  return decodeString({ tag, content: Uint8Array.fromHex(hex) });
}

Deno.test("decodeString() decodes by ASN.1 type and keeps a byte order mark", () => {
  assertEquals(decode(Tag.Utf8String, "efbbbf726f6f74"), "\uFEFFroot");
  assertEquals(decode(Tag.BmpString, "0072006f006f0074"), "root");
  assertEquals(decode(Tag.BmpString, "726f6f74"), "\u726f\u6f74");
  assertEquals(decode(Tag.BmpString, "feff0072"), "\uFEFFr");
  assertEquals(decode(Tag.T61String, "6ee980"), "n\u00e9\u0080");
});

Deno.test("decodeString() rejects content that is invalid for its type", () => {
  const cases: [tag: number, hex: string][] = [
    [Tag.Utf8String, "72ff"],
    [Tag.Utf8String, "c0af"],
    [Tag.PrintableString, "7240"],
    [Tag.NumericString, "72"],
    [Tag.Ia5String, "c3a9"],
    [Tag.BmpString, "007200"],
    [Tag.BmpString, "d83dde00"],
    [Tag.BitString, "726f6f74"],
  ];
  for (const [tag, hex] of cases) assertThrows(() => decode(tag, hex), RangeError, "", hex);
});
