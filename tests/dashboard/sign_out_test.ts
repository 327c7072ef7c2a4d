import { assertEquals } from "@std/assert";
import { authEnable, logIn, Users } from "../../src/client/mod.ts";
import { lacks } from "../support/programs.ts";
import { until } from "../support/until.ts";
import { servedDashboard } from "./served_dashboard.ts";

Deno.test("Signing out of the dashboard", { ignore: lacks("chromium") }, async (t) => {
  await using dashboard = await servedDashboard();
  const { url, client, page, button, shows, hides, holdResponses, pictures } = dashboard;
  await new Users(client).add("root", "root!");
  await new Users(client).grant("root", "root");
  await authEnable(client);
  await page.reload();
  async function signInAndCopyToken() {
    await page.getByLabel("User", { exact: true }).fill("root");
    await page.getByLabel("Password").fill("root!");
    await button("Sign in").click();
    await button("Sign out").waitFor();
    const token = await page.evaluate("JSON.parse(Object.values(sessionStorage)[0]).token");
    return await logIn(url, { token });
  }
  async function statusWith(authorization) {
    const request = { method: "POST", headers: { authorization }, body: '{"key":"YQ=="}' };
    const response = await fetch(`${url}/v3/kv/range`, request);
    await response.body.cancel();
    return response.status;
  }

  await t.step("ends a renewed copy of the token", async () => {
    const copy = await signInAndCopyToken();
    assertEquals(await statusWith(copy), 200);
    await button("Sign out").click();
    await until(async () => await statusWith(copy) === 401);
  });

  await t.step("reports an outage, and completes after it", async () => {
    const copy = await signInAndCopyToken();
    const release = holdResponses();
    await button("Sign out").click();
    await shows("The cluster has not confirmed the sign-out.");
    await pictures("unconfirmed_sign_out");
    release();
    await hides("The cluster has not confirmed the sign-out.");
    assertEquals(await statusWith(copy), 401);
  });
});
