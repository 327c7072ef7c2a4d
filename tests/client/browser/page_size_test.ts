import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { firstLoadOf, sentBytesOf } from "../../../tools/first_load.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
// A minimal page may be 10% larger than in the last release, so that only a jump in size fails.
const BROTLI_BYTES_MAX = 1.1 * 25_800;
const GZIP_BYTES_MAX = 1.1 * 28_900;

Deno.test("a page that uses connect() and lock() stays small", async () => {
  const scripts = await firstLoadOf(ROOT, "tests/client/browser/small_page.ts");
  const brotliBytes = sentBytesOf(scripts, (script) => brotliCompressSync(script));
  const gzipBytes = sentBytesOf(scripts, (script) => gzipSync(script, { level: 9 }));
  assert(brotliBytes <= BROTLI_BYTES_MAX, `${brotliBytes} bytes by Brotli`);
  assert(gzipBytes <= GZIP_BYTES_MAX, `${gzipBytes} bytes by gzip`);
  // Unused parts must be tree-shaken. Each is detected by a string that only it contains.
  const unused = {
    lead: "election: not leader",
    schedule: "everySeconds",
    work: "/hands/",
    transact: "repeatable-reads",
    FetchTransport: "application/json",
    "connection diagnosis": "has an untrusted certificate",
  };
  const found = Object.entries(unused).filter(([, word]) => scripts.join("").includes(word));
  assertEquals(found.map(([name]) => name), []);
});
