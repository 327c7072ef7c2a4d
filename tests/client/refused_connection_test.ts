import { assertEquals, assertRejects } from "@std/assert";
import { connect, KvorumError } from "../../src/client/mod.ts";
import { freePorts } from "../support/free_ports.ts";

Deno.test("a call that finds no connection until its deadline is retryable", async () => {
  await using client = connect(new URL(`http://127.0.0.1:${freePorts(1)[0]}`), { deadlineMs: 50 });
  for (const call of [() => client.get("a"), () => client.put("a", "")]) {
    const { name, code, retryable } = await assertRejects(call, KvorumError);
    assertEquals([name, code, retryable], ["KvorumError", "DEADLINE_EXCEEDED", true]);
  }
});
