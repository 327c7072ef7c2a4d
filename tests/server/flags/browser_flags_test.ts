import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { OriginPolicy } from "../../../src/api/cors/origin_policy.ts";
import {
  BROWSER_FLAGS,
  dashboardDirectory,
  parseBrowsers,
} from "../../../src/server/flags/browser_flags.ts";
import { CommandError } from "../../../src/base/command_error.ts";
import { parseFlags } from "../../../src/server/flags/flags.ts";

const parse = (...args: string[]) => parseBrowsers(parseFlags(BROWSER_FLAGS, args));

Deno.test("--cors normalizes origins and rejects anything else", () => {
  const originsOf = (text: string) => parse("--cors", text).pages.origins;
  assertEquals(originsOf("https://Shop.example:443/, http://a:80,http://b:1"), [
    "https://shop.example",
    "http://a",
    "http://b:1",
  ]);
  assertEquals(originsOf("*"), ["*"]);
  assertEquals(originsOf("chrome-extension://abc"), [
    "chrome-extension://abc",
  ]);
  for (
    const text of [
      "shop.example",
      "https://shop.example/cart",
      "null",
      "https://a@b",
      "https://*",
      "https://a*.b",
    ]
  ) {
    assertThrows(() => originsOf(text), CommandError, `it has "${text}"`);
  }
});

Deno.test("dashboardDirectory() returns the build output, a given directory, or null for off", () => {
  assertMatch(dashboardDirectory("") ?? "", /\/dist\/site$/);
  assertEquals(dashboardDirectory("/srv/page"), "/srv/page");
  assertEquals(dashboardDirectory("off"), null);
});

Deno.test("--cors https://*.example allows subdomains with that scheme and port only", () => {
  const policy = new OriginPolicy(parse("--cors=https://*.Shop.example").pages);
  const allowed = ["https://a.shop.example", "https://b.a.shop.example"];
  const others = [
    "https://shop.example",
    "https://ashop.example",
    "http://a.shop.example",
    "https://a.shop.example:8443",
    "https://a.shop.example.test",
  ];
  const origins = [...allowed, ...others];
  assertEquals(origins.filter((origin) => policy.allows(origin, "http://h:1/", false)), allowed);
});
