/** Which requests a store's Durable Object admits. */
import { assertEquals } from "@std/assert";
import { connect } from "../../../src/client/mod.ts";
import { runtimesIgnored as ignore } from "../../runtimes/runtimes.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { Workerd } from "./workerd.ts";

Deno.test("KvorumObject guards the access of its binding", { ignore }, async (t) => {
  const script = await bundleProgram(new URL("./access_worker.js", import.meta.url));
  const secrets = { KVORUM_ROOT_PASSWORD: "secret" };
  await using workerd = await Workerd.start(script, { Secure: "Secure" }, secrets);
  const issue = () => workerd.run("ticket", "Secure/a");
  const redeem = (ticket: string, object = "Secure/a") => workerd.run("redeem", object, ticket);
  const post = async (path: string, body: object, headers = {}) => {
    const init = { method: "POST", body: JSON.stringify(body), headers };
    const response = await fetch(workerd.urlOf("Secure/a") + path, init);
    return { headers: response.headers, status: response.status, text: await response.text() };
  };

  await t.step("a ticket opens one WebSocket, to the object that issued it", async () => {
    const [first, second] = [await issue(), await issue()];
    assertEquals([await redeem(second), await redeem(second)], [101, 403]);
    assertEquals([await redeem(first, "Secure/b"), await redeem(first)], [403, 101]);
  });

  await t.step("a ticket expires", async () => {
    const ticket = await issue();
    await workerd.run("pass", "Secure/a", "10001");
    assertEquals(await redeem(ticket), 403);
  });

  await t.step("the root secret enables authentication, and cors admits its origins", async () => {
    const range = (origin: string) => post("/v3/kv/range", { key: "aw==" }, { origin });
    const { headers, text } = await range("https://shop.example");
    assertEquals(headers.get("access-control-allow-origin"), "https://shop.example");
    assertEquals(JSON.parse(text).message, "etcdserver: user name is empty");
    assertEquals((await range("https://other.example")).status, 403);
  });

  await t.step("a client logs in over a WebSocket below basePath", async () => {
    await using client = connect(workerd.urlOf("Secure/a"), {
      user: "root",
      password: "secret",
      deadlineMs: 60_000,
    });
    await client.put("below", "a path");
    assertEquals((await client.get("below")).text(), "a path");
  });

  await t.step("a client does not retry a call to an overloaded object", async () => {
    const outcome = await workerd.run("overload", "Secure/a");
    assertEquals(outcome, { name: "OutcomeUnknownError", callCount: 1 });
  });
});
