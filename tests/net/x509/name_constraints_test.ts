import { assertEquals } from "@std/assert";
import { der, Tag } from "../../../src/base/der.ts";
import { isPermitted } from "../../../src/net/x509/name_constraints.ts";
import { NameTag } from "../../../src/net/x509/x509.ts";

/** The names that the constraints allow. A name or constraint is text or a list of bytes. */
function allowed(tag: number, names, permitted, excluded = []) {
  const of = (name) => ({
    tag,
    content: typeof name === "string" ? new TextEncoder().encode(name) : Uint8Array.from(name),
  });
  const authority = { permittedNames: permitted.map(of), excludedNames: excluded.map(of) };
  return names.filter((name) => isPermitted(of(name), authority as never));
}

Deno.test("a DNS constraint matches whole labels, and an exclusion also a wildcard that covers it", () => {
  const names = ["a.test", "x.A.test.", "xa.test", "*.a.test", "b.test"];
  assertEquals(allowed(NameTag.Dns, names, ["a.test"]), ["a.test", "x.A.test.", "*.a.test"]);
  assertEquals(allowed(NameTag.Dns, names, [".a.test", "b.test"]), [
    "x.A.test.",
    "*.a.test",
    "b.test",
  ]);
  assertEquals(allowed(NameTag.Dns, names, ["a.test"], ["x.a.test"]), ["a.test"]);
  assertEquals(allowed(NameTag.Dns, names, [], [""]), []);
});

Deno.test("an address constraint applies its mask, within its family", () => {
  const names = [[192, 0, 2, 127], [192, 0, 2, 128], [192, 0, 2, ...Array(13).fill(0)]];
  assertEquals(allowed(NameTag.Address, names, [[192, 0, 2, 0, 255, 255, 255, 128]]), [names[0]]);
  assertEquals(allowed(NameTag.Address, names, [Array(8).fill(0)]), names.slice(0, 2));
});

Deno.test("a mailbox constraint ignores case in the domain only", () => {
  const names = ["ann@A.test", "Ann@a.test", "ann@b.test", '"x@a.test"@b.test'];
  assertEquals(allowed(NameTag.Email, names, ["ann@a.test"]), ["ann@A.test"]);
  assertEquals(allowed(NameTag.Email, names, ["b.test"]), names.slice(2));
});

Deno.test("a name that a constraint cannot evaluate is rejected", () => {
  const names = [
    "https://a.test:1/p",
    "https://b.test",
    "https://192.0.2.1",
    "https://[::1]",
    "urn:a",
  ];
  assertEquals(allowed(NameTag.Uri, names, [], ["b.test"]), [names[0]]);
  assertEquals(allowed(NameTag.Uri, names, []), names);
  assertEquals(allowed(0xa0, ["other"], [], ["name"]), []);
});

Deno.test("a directory constraint permits names with its prefix, and an exclusion none", () => {
  const name = (...parts) =>
    der(Tag.Sequence, ...parts.map((part) => der(Tag.Set, Uint8Array.of(part))));
  const names = [name(1, 2, 3), name(1, 2), name(1), name(1, 3)];
  assertEquals(allowed(NameTag.Directory, names, [name(1, 2)]), names.slice(0, 2));
  assertEquals(allowed(NameTag.Directory, names, [], [name(9)]), []);
});
