import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { firstLoadOf, sentBytesOf } from "../../../tools/first_load.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
// Limits on the compressed size of the client in a minimal page.
const BROTLI_BYTES_MAX = 25_800;
const GZIP_BYTES_MAX = 28_900;

Deno.test("a page that uses connect() and lock() loads at most 25.8 kB", async () => {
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
