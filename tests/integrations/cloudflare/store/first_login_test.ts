import { assertEquals } from "@std/assert";
import { firstLogin } from "../../../../src/integrations/cloudflare/store/first_login.ts";
import { replaceTimers, track } from "../../../support/virtual_time.ts";

Deno.test("firstLogin() takes a second to check a password, although it needs no hash", async () => {
  using time = replaceTimers();
  const failures = { load: () => [], save() {} };
  const logIn = firstLogin({ rootPassword: "secret" }, failures, () => Promise.resolve({}));
  for (const [password, state] of [["secret", "resolved"], ["wrong", "rejected"]]) {
    const login = track(logIn({ name: "root", password, token: "" }, {}));
    await time.pass(999);
    assertEquals(login.state, "pending");
    await time.pass(1);
    assertEquals(login.state, state);
  }
});
