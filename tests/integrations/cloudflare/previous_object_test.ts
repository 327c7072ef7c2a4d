import { assertEquals, assertRejects } from "@std/assert";
import { connect, KvorumError, PriorityQueue } from "../../../src/entries/client.ts";
import { runtimesIgnored } from "../../runtimes/runtimes.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { until } from "../../support/until.ts";
import { hasHistory } from "../../upgrade/releases.ts";
import { bundleWithRelease } from "./release_bundle.ts";
import { Workerd } from "./workerd.ts";

const WORKER = new URL("./previous_object_worker.js", import.meta.url);
const WAIT = { deadlineMs: 60_000 };

Deno.test("an object of 0.6.0 with jobs, users and tokens opens whole", {
  ignore: runtimesIgnored || !hasHistory,
}, async () => {
  const old = await bundleWithRelease("0.6.0", WORKER);
  await using workerd = await Workerd.start(old, { Shop: "Shop" });
  const call = (method: string, input: unknown = null) =>
    workerd.run(method, "Shop/app", JSON.stringify(input));
  const url = workerd.urlOf("Shop/app");
  const ann = { user: "ann", password: "her password" };
  const scopedToken = await call("fill");
  // This release's client does not connect to 0.6.0.
  const body = JSON.stringify({ name: ann.user, password: ann.password });
  const response = await fetch(`${url}/v3/auth/authenticate`, { method: "POST", body });
  const { token: loginToken } = await response.json();
  const written = await call("describe");
  assertEquals([written.mails.delayed, written.exports.waiting, written.roles], [1, 2, ["reader"]]);

  await workerd.deploy(await bundleProgram(WORKER));
  assertEquals(await call("describe", true), written);
  assertEquals(await call("describe", false), written);
  for (const login of [ann, { token: loginToken }, { token: scopedToken }]) {
    await using client = connect(url, { ...login, ...WAIT });
    assertEquals((await client.get("cart/1")).value.length, 50_000);
    await assertRejects(() => client.get("settings"), KvorumError, "permission denied");
  }
  await using root = connect(url, { user: "root", password: "a long secret", ...WAIT });
  await call("remindNow");
  await until(async () => await root.get("sent/dark reminder") !== null);
  assertEquals((await new PriorityQueue(root, "exports").dequeue()).text(), "urgent");
  assertEquals(workerd.log.match(/kvorum: .*|Uncaught.*/g), null);
});
