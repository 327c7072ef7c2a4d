/**
 * Tests each safeguard of a sign-out alone. In `leaving_test.ts`, one can hide another's failure.
 */
import { assertEquals } from "@std/assert";
import { ChromiumPage } from "../../support/chromium.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { run } from "./driven_page.ts";
import { Site } from "./site.ts";

const PAGE = new URL("unfinished_sign_out_page.ts", import.meta.url);

Deno.test("an unfinished sign-out", { ignore: lacks("chromium") }, async (t) => {
  await using site = await Site.open({ "/page.js": PAGE });
  await using chromium = await ChromiumPage.open(tempDirectory(), site.url);
  const { page } = chromium;

  await t.step("holds if another tab's listener clears localStorage", async () => {
    assertEquals(await run(page, "clearNoteInListener", "listener"), "erased");
  });

  await t.step("keeps a cached page from resuming, with only its note", async () => {
    assertEquals(await run(page, "resumes", "cached"), { before: true, after: false });
  });

  for (const trace of ["note", "marker"]) {
    await t.step(`hides the copy from an offline visitor, with only its ${trace}`, async () => {
      const opens = await run(page, "opensLastCopy", `visitor-${trace}`, trace);
      assertEquals(opens, { before: true, after: false });
    });
  }

  await t.step("holds if the disk has no room for a marker", async () => {
    assertEquals(await run(page, "leaveWithoutMarker", "full"), "erased");
  });

  await t.step("spares a later sign-in once it has erased an unmarked copy", async () => {
    assertEquals(await run(page, "signInAfterErasure", "later"), "kept");
  });
});
