import { assertEquals, assertRejects } from "@std/assert";
import { connect, KvorumError } from "../../../../src/client/mod.ts";
import { runtimesIgnored } from "../../../runtimes/runtimes.ts";
import { until } from "../../../support/until.ts";
import { Workerd } from "../workerd.ts";

Deno.test("a Durable Object applies a replaced KVORUM_ROOT_PASSWORD", {
  ignore: runtimesIgnored,
}, async () => {
  await using workerd = await Workerd.start(undefined, undefined, {
    KVORUM_ROOT_PASSWORD: "first",
  });
  const readAs = async (password: string) => {
    await using root = connect(workerd.urlOf("Closed/a"), { user: "root", password });
    return await root.get("k", { deadlineMs: 60_000 });
  };
  assertEquals(await readAs("first"), null);
  const config = `${workerd.directory}/config.capnp`;
  await Deno.writeTextFile(config, Deno.readTextFileSync(config).replace('"first"', '"second"'));
  await workerd.restart();
  await assertRejects(() => readAs("first"), KvorumError, "authentication failed");
  assertEquals(await readAs("second"), null);
  await until(() => workerd.log.includes("root's password was changed"));
});
