import { assertEquals } from "@std/assert";
import plugin from "../../tools/lint/rules.ts";

/** The sorted IDs of the rules that `source` violates when placed at `path`. */
function broken(path: string, source: string): string[] {
  const found = Deno.lint.runPlugin(plugin, `/repository/${path}`, source);
  return [...new Set(found.map(({ id }) => id))].sort();
}

Deno.test("kvorum/pure keeps clocks, randomness, output and locale out of pure modules", () => {
  const impure = [
    "const now = new Date();",
    "const now = Date.now();",
    "const today = new Date();",
    "const now = globalThis.performance;",
    "const random = Math.random();",
    "console.log(1);",
    "setTimeout(f, 1);",
    "const later = { setTimeout };",
    "names.sort((a, b) => a.localeCompare(b));",
    "const text = count.toLocaleString();",
    "export const wait = async (p: Promise<void>) => { await p; };",
  ];
  for (const source of impure) {
    assertEquals(broken("src/core/raft/a.ts", source), ["kvorum/pure"], source);
    assertEquals(broken("src/server/serve/a.ts", source), [], source);
  }
});

Deno.test("kvorum/pure lets keys and members have any name", () => {
  const fine = [
    "interface Edge { fetch(): void; readonly performance: number }",
    "const options = { fetch: f, crypto: g };",
    "class A { crypto = 1; fetch() { return this.crypto; } }",
    "edge.fetch();",
    "const three = Math.max(1, 3);",
  ];
  for (const source of fine) assertEquals(broken("src/core/raft/a.ts", source), [], source);
});

Deno.test("kvorum/simulated keeps real clocks and randomness out of simulated modules", () => {
  const unsimulated = [
    "const now = Date.now();",
    "const today = new Date();",
    "setTimeout(f, 1);",
    "queueMicrotask(f);",
    "const started = performance.now();",
    "const random = Math.random();",
    "const bytes = crypto.getRandomValues(new Uint8Array(4));",
    "const name = globalThis.crypto.randomUUID();",
    "const signal = AbortSignal.timeout(5);",
  ];
  for (const source of unsimulated) {
    assertEquals(broken("src/net/peer/a.ts", source), ["kvorum/simulated"], source);
    assertEquals(broken("src/client/recipes/a.ts", source), ["kvorum/simulated"], source);
    assertEquals(broken("src/platform/a.ts", source), [], source);
  }
  for (const source of ["crypto.subtle.digest(a, b);", "clock.after(1, f);", "new Date(ms);"]) {
    assertEquals(broken("src/net/peer/a.ts", source), [], source);
  }
});

Deno.test("kvorum/platform allows the Deno global only in server modules", () => {
  for (const source of ["Deno.cwd();", "let kv: Deno.Kv;", "globalThis.Deno;", "typeof Deno;"]) {
    assertEquals(broken("src/backend/member/a.ts", source), ["kvorum/platform"], source);
    assertEquals(broken("src/core/raft/a.ts", source), ["kvorum/platform"], source);
    assertEquals(broken("src/storage/deno_kv/a.ts", source), [], source);
    assertEquals(broken("tests/replica/a_test.ts", source), [], source);
  }
});

Deno.test("kvorum/page keeps locks, channels and suspension in one file", () => {
  const uses = [
    "navigator.locks.query();",
    "frame.contentWindow?.navigator.locks.query();",
    'new BroadcastChannel("name");',
    'addEventListener("pageshow", f);',
    'document.addEventListener("freeze", f);',
  ];
  for (const source of uses) {
    assertEquals(broken("src/host/browser/a.ts", source), ["kvorum/page"], source);
    assertEquals(broken("src/platform/page.ts", source), [], source);
  }
  assertEquals(broken("src/host/browser/a.ts", 'signal.addEventListener("abort", f);'), []);
});

Deno.test("kvorum/no-silent-catch reports a swallowed rejection", () => {
  const silent = [
    "p.catch(() => {});",
    "p.then(f).catch(() => undefined);",
    "p.catch(function () {});",
    "p.catch((_error) => {});",
  ];
  for (const source of silent) {
    assertEquals(broken("src/server/serve/a.ts", source), ["kvorum/no-silent-catch"], source);
    assertEquals(broken("tests/server/a_test.ts", source), ["kvorum/no-silent-catch"], source);
  }
  for (const source of ["p.catch(report);", "p.catch((error) => report(error));", "void 0;"]) {
    assertEquals(broken("tests/server/a_test.ts", source), [], source);
  }
  assertEquals(broken("src/server/serve/a.ts", "void p;"), ["kvorum/no-silent-catch"]);
});

Deno.test("kvorum/no-silent-catch reports a rejection replaced by a constant, outside tests", () => {
  const constants = ['"gone"', "`gone`", "null", "false", "-1", "[]", "({})", "({ ok: false })"];
  for (const constant of [...constants, "void 0", '"gone" as const', '{ return "gone"; }']) {
    for (const source of [`p.catch(() => ${constant});`, `p.then(f, (_error) => ${constant});`]) {
      for (const path of ["src/server/serve/a.ts", "tools/a.ts", "bench/a.ts"]) {
        assertEquals(broken(path, source), ["kvorum/no-silent-catch"], source);
      }
      assertEquals(broken("tests/server/a_test.ts", source), [], source);
    }
  }
  const handled = [
    "p.catch((error) => ({ error }));",
    "p.catch(() => retry());",
    "p.then(() => 1);",
  ];
  for (const source of handled) assertEquals(broken("src/server/serve/a.ts", source), [], source);
});

Deno.test("kvorum/no-silent-catch reports allSettled() of one promise whose outcome is not read", () => {
  for (const start of ["", "await ", "const ended = ", "const f = () => "]) {
    const source = `${start}Promise.allSettled([p]);`;
    assertEquals(broken("src/client/a.ts", source), ["kvorum/no-silent-catch"], source);
  }
  const allowed = [
    "const [outcome] = await Promise.allSettled([p]);",
    "await Promise.allSettled([p, q]);",
    "await Promise.allSettled([...all]);",
  ];
  for (const source of allowed) assertEquals(broken("src/client/a.ts", source), [], source);
});

Deno.test("kvorum/conventions reports enums, access keywords and default exports", () => {
  const foreign = [
    "enum Role { Leader }",
    "class A { private x = 1; }",
    "class A { private m() {} }",
    "class A { constructor(protected x: number) {} }",
    "export default 1;",
  ];
  for (const source of foreign) {
    assertEquals(broken("src/client/a.ts", source), ["kvorum/conventions"], source);
  }
  for (const source of ["export class A { #x = 1; }", "class A { private constructor() {} }"]) {
    assertEquals(broken("src/client/a.ts", source), [], source);
  }
});

Deno.test("kvorum/comment-tags reports a tag in the middle of a line", () => {
  const rulesFor = (comment: string) => broken("src/client/a.ts", `${comment}\nlet count = 1;`);
  for (const comment of ["/** Keys. @throws {Error} */", "/**\n * Keys. @default {1}\n */"]) {
    assertEquals(rulesFor(comment), ["kvorum/comment-tags"], comment);
  }
  const fine = [
    "/** @default {1} */",
    "/**\n * Keys.\n * @default {1}\n */",
    "/** A `@default`. */",
  ];
  for (const comment of fine) assertEquals(rulesFor(comment), [], comment);
});

Deno.test("kvorum/comment-width reports a comment beyond column 100", () => {
  const words = "word ".repeat(19);
  for (const source of [`// ${words}end`, `/**\n * ${words}end\n */`, `let a; // ${words}`]) {
    assertEquals(broken("src/client/a.ts", source), ["kvorum/comment-width"], source);
  }
  for (const source of [`// ${words}ok`, `// https://example.com/${"a".repeat(100)}`]) {
    assertEquals(broken("src/client/a.ts", source), [], source);
  }
});
