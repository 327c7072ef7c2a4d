import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { firstLoadOf } from "../../../tools/first_load.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

Deno.test("a page that uses connect() and lock() loads no other recipe", async () => {
  const scripts = await firstLoadOf(ROOT, "tests/client/browser/small_page.ts");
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
