/** Stores of 0.14.0, which records no `rootPasswordVersion`. */
import { assertEquals } from "@std/assert";
import { pathToFileURL } from "node:url";
import * as current from "../../src/entries/serverless.ts";
import { MemoryDatabase } from "../backend/serverless/memory_database.ts";
import { cheapHashes } from "../support/cheap_hashes.ts";
import { cachedRelease, hasHistory, RELEASES } from "./releases.ts";

const start = (password: string, version: number) => ({ password, version });
const startOld = (password: string) => ({ password, isOld: true });
const setByHand = (password: string) => ({ manual: password });

/** After each story, root has the password `final`, and its last start reports no conflict. */
const STORIES = {
  "an upgrade": { steps: [startOld("a"), startOld("b"), start("b", 0), start("a", 0)], final: "b" },
  "an upgrade after user passwd": {
    steps: [startOld("a"), setByHand("h"), start("a", 0)],
    final: "h",
  },
  "an upgrade after user passwd and a restore": {
    steps: [startOld("a"), setByHand("h"), "restore", start("a", 0)],
    final: "h",
  },
  "an upgrade with a change": {
    steps: [startOld("a"), start("b", 1), start("a", 0)],
    final: "b",
  },
};

async function play(old, steps): Promise<{ accepted: string[]; conflicts: string[] }> {
  let database = new MemoryDatabase();
  const warnings: string[] = [];
  const onEvent = ({ type, error }) => type === "databaseWarning" && warnings.push(error.message);
  for (const step of steps) {
    const { password: rootPassword, version: rootPasswordVersion } = step;
    await using store = step.isOld
      ? await old.openStore({ database, rootPassword, onEvent })
      : await current.openStore({
        database,
        rootPassword,
        rootPasswordVersion,
        onEvent,
      });
    if (step.manual) await new current.Users(store.client).setPassword("root", step.manual);
    if (step === "restore") {
      database = new MemoryDatabase();
      await current.restoreStore(current.snapshot(store.client), { database });
    }
  }
  await using store = await current.openStore({ database });
  const accepted: string[] = [];
  for (const password of ["a", "b", "c", "h"]) {
    const init = { method: "POST", body: JSON.stringify({ name: "root", password }) };
    const response = await store.fetch(new Request("http://localhost/v3/auth/authenticate", init));
    if ((await response.json()).token !== undefined) accepted.push(password);
  }
  return { accepted, conflicts: warnings.filter((text) => text.includes("cannot log in")) };
}

for (const [name, { steps, final }] of Object.entries(STORIES)) {
  Deno.test(
    `no old root password returns in a store of 0.14.0: ${name}`,
    { ignore: !hasHistory },
    async () => {
      using _hashes = cheapHashes();
      const { root } = await cachedRelease(RELEASES["0.14.0"]);
      const old = await import(pathToFileURL(`${root}/src/host/serverless/mod.ts`).href);
      assertEquals(await play(old, steps), { accepted: [final], conflicts: [] });
    },
  );
}
