import { assertEquals, assertRejects } from "@std/assert";
import { parseServeOptions } from "../../../src/server/flags/serve_flags.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

async function passwordIn(text) {
  const path = `${tempDirectory()}/password`;
  Deno.writeTextFileSync(path, text);
  return (await parseServeOptions(["--auth-root-password-file", path], () => undefined))
    .rootPassword;
}

Deno.test("a password file may have a million blank lines only after the password", async () => {
  const blank = "\n".repeat(1_000_000);
  assertEquals(await passwordIn(`a password\r${blank}`), "a password");
  for (const text of [`${blank}a password`, `a${blank}password`, blank]) {
    await assertRejects(() => passwordIn(text), Error, "must hold one line");
  }
});

Deno.test("a password file may end with a line of spaces", async () => {
  for (const end of ["\n  ", "\r\n\t\r\n", "\n \n \n"]) {
    assertEquals(await passwordIn(`a password${end}`), "a password");
  }
  assertEquals(await passwordIn("a password \n "), "a password ");
  await assertRejects(() => passwordIn("a password\n more"), Error, "must hold one line");
});
