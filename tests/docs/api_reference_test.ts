import { assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import {
  inIndexOrder,
  linkedName,
  listedPages,
  sectionOfExport,
  withPageLinks,
} from "../../tools/docs/api_index.ts";
import { apiPages } from "../../tools/docs/api_reference.ts";
import { readEntryPoints } from "../../tools/docs/exports.ts";
import { linksIn } from "../../tools/docs/links.ts";
import { oneLine, signatureAt } from "../../tools/docs/signature.ts";
import { pagesOf } from "./examples.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url)).slice(0, -1);
const ENTRY_POINTS = await readEntryPoints(ROOT);
const PAGES = apiPages(ENTRY_POINTS);
const ALL = PAGES.map(({ markdown }) => markdown).join("\n");

Deno.test("signatureAt() ends before a body or a value, and not inside a type", () => {
  for (
    const [signature, rest] of [
      ["function f<T>(run: () => T, { a }: A = {}): Promise<{ b: T }>", " {\n  return;\n}"],
      ["f(): { a: 1 } | { b: 2 }", " {}"],
      ["class A<T extends { b: 1 }> extends B", " { c = 1; }"],
      ['readonly operator: "<" | ";"', ' = "<";'],
      ["f(/** a < b; */ a: number): void", ";\nf(): void {}"],
    ]
  ) assertEquals(signatureAt(signature + rest), signature);
  assertEquals(signatureAt("export type A = { b: 1; c: 2 };\n", true), "type A = { b: 1; c: 2 }");
  assertEquals(oneLine("f(\n  a: A,\n  /** B. */\n  b: B,\n): void"), "f(a: A, b: B): void");
});

Deno.test("the API reference has a section for every export", () => {
  const names = new Set(ENTRY_POINTS.flatMap(({ exports }) => exports.map(({ name }) => name)));
  assertEquals(["connect", "openStore", "KvorumObject"].filter((name) => !names.has(name)), []);
  assertEquals([...names].filter((name) => !ALL.includes(`## ${name} {#${name}}\n`)), []);
  assertStringIncludes(ALL, "function rateLimit(");
  assertStringIncludes(ALL, "### KvorumClient.put ");
});

Deno.test("the API reference lists each function once, and no type or deprecated name", () => {
  const listedOn = (name: string) =>
    PAGES.filter(({ markdown }) => markdown.includes(`\n## ${name} {`)).map(({ path }) => path);
  const names = ["lock", "Users", "work", "schedule", "rateLimit", "WatchOptions"];
  assertEquals(names.map(listedOn), [
    ["."],
    ["./admin"],
    ["./jobs"],
    ["./schedules"],
    ["./rate-limits"],
    [],
  ]);
  assertEquals([listedOn("InProcessMember"), listedOn("EmbeddedReplica")], [["./embedded"], []]);
  const index = Deno.readTextFileSync(`${ROOT}/docs/reference/api.md`);
  const paths = listedPages(index, PAGES).map(({ path }) => path);
  assertEquals(["./jobs", "./client", "./replica"].filter((it) => paths.includes(it)), ["./jobs"]);
});

Deno.test("no doc comment of an export shows a raw tag", () => {
  const prose = ALL.replace(/^ *```.*?^ *```$/gms, "").replace(/`[^`\n]*`/g, "");
  assertEquals(
    prose.match(/^.*@(?:returns?|throws|param|default|example|deprecated|internal|link).*$/gm),
    null,
    "A tag counts only at the start of a line",
  );
});

Deno.test("the API index describes and links every entry point, the core first", () => {
  const index = Deno.readTextFileSync(`${ROOT}/docs/reference/api.md`);
  const paths = [...new Set(inIndexOrder(index, PAGES).map(({ path }) => path))];
  const sample = [".", "./embedded", "./serverless", "./storage/file", "./serverless/bucket"];
  assertEquals(paths[0], ".");
  assertEquals(paths.filter((path) => sample.includes(path)), sample);
  assertEquals(withPageLinks(index, PAGES).match(/\]\(api\//g).length, ENTRY_POINTS.length);
});

Deno.test("the main page of the API starts with connect, the client and lock", () => {
  const { markdown } = PAGES.find(({ file }) => file === "index.md")!;
  assertEquals(markdown.match(/(?<=^## )\w+/gm)!.slice(0, 3), ["connect", "KvorumClient", "lock"]);
});

Deno.test("a function or method lists its own and its inherited options", () => {
  const optionsOf = (anchor: string) => {
    const [section] = ALL.split(`{#${anchor}}\n`)[1].split(/^#+ /m);
    return section.split("**Options**")[1]?.match(/(?<=^- \*\*`` (?:readonly )?)\w+(?=\??[:(])/gm);
  };
  assertEquals(optionsOf("lock"), ["mode", "ttlSeconds", "signal", "deadlineMs", "label"]);
  assertEquals(optionsOf("lead"), ["value", "ttlSeconds", "signal"]);
  assertEquals(optionsOf("KvorumClient-put"), ["lease", "previous", "keepLease", "ttlSeconds"]);
  assertEquals(optionsOf("namespaced"), undefined);
});

Deno.test("sectionOfExport() finds the section of an export by its name and its file", () => {
  const sectionOf = (markdown: string) =>
    sectionOfExport(ROOT, PAGES, linksIn("docs/a.md", markdown)[0]);
  for (
    const [markdown, section] of [
      ["[`lock`](../src/client/recipes/locks/lock_call.ts)", "index.md#lock"],
      ["[`tryLock()`](../src/client/recipes/locks/lock_call.ts)", "recipes.md#tryLock"],
      ["[`KvorumClient.put`](../src/client/client.ts)", "index.md#KvorumClient-put"],
      ["[`KvorumClient.status`](../src/client/client.ts)", "index.md#KvorumClient"],
      ["[`lock`](../src/client/client.ts)", null],
      ["[the client](../src/client/client.ts)", null],
    ]
  ) assertEquals(sectionOf(markdown), section, markdown);
});

Deno.test("each link from the manual to an export leads to the file that declares it", () => {
  const wrong = pagesOf(ROOT).flatMap((page) =>
    linksIn(page, Deno.readTextFileSync(`${ROOT}/${page}`)).filter((link) => {
      const name = linkedName(link)?.split(".")[0];
      return /^src\/.*\.ts$/.test(link.path) && PAGES.some(({ sources }) => sources.has(name)) &&
        sectionOfExport(ROOT, PAGES, link) === null;
    }).map(({ text, path }) => `${page}: ${text} is not in ${path}`)
  );
  assertEquals(wrong, []);
});
