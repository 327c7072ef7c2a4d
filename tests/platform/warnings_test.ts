// deno-lint-ignore-file no-console -- the tests capture what is logged
import { assertEquals, assertMatch } from "@std/assert";
import { liveConfiguration, setWarningHandler } from "../../mod.ts";
import { logFailure } from "../../src/backend/serverless/options.ts";
import { InProcessMember } from "../../src/host/embedded/mod.ts";
import { warnOnce } from "../../src/platform/warnings.ts";
import { MemoryDisk } from "../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../src/storage/memory/memory_log_store.ts";
import { withClient } from "../client/recipes/fixture.ts";
import { captureWarnings } from "../support/warnings.ts";

/** Sets a handler until it is disposed, and collects what reaches it and the console. */
function handling(react = () => {}) {
  const warnings = captureWarnings();
  const { error } = console;
  const seen = { handled: [], warned: warnings.lines, errors: [] };
  console.error = (...parts) => seen.errors.push(parts.join(" "));
  setWarningHandler((message) => {
    seen.handled.push(message);
    return react();
  });
  return {
    seen,
    [Symbol.dispose]() {
      setWarningHandler(null);
      console.error = error;
      warnings[Symbol.dispose]();
    },
  };
}

Deno.test("setWarningHandler() receives each warning once, until it is removed", () => {
  using handler = handling();
  warnOnce("first");
  warnOnce("first");
  setWarningHandler(null);
  warnOnce("second");
  assertEquals(handler.seen, { handled: ["first"], warned: ["kvorum: second"], errors: [] });
});

Deno.test("setWarningHandler() receives the warnings of another copy of the library", async () => {
  const copy = await import(`${import.meta.resolve("../../src/platform/warnings.ts")}?copy`);
  using handler = handling();
  copy.warnOnce("from the copy");
  assertEquals(handler.seen, { handled: ["from the copy"], warned: [], errors: [] });
});

Deno.test("setWarningHandler() receives a store's warnings, but not its failures", () => {
  using handler = handling();
  logFailure({ type: "databaseWarning", error: new Error("unverified") });
  logFailure({ type: "failed", error: new Error("corrupt") });
  const errors = ["kvorum: failed: corrupt"];
  assertEquals(handler.seen, { handled: ["unverified"], warned: [], errors });
});

Deno.test("setWarningHandler() receives the reports of an embedded member", async () => {
  using handler = handling();
  await using member = await InProcessMember.open({
    storage: memoryLogStore(new MemoryDisk()),
    timing: { heartbeatIntervalMs: 20, electionTimeoutMs: 25 },
  });
  assertEquals(member.isPeer("a secret"), false);
  assertMatch(handler.seen.handled.join(), /peerSecret/);
  assertEquals(handler.seen.warned, []);
});

const FAILURES = {
  throws() {
    throw new Error("no log");
  },
  rejects: () => Promise.reject(new Error("no log")),
};

for (const [how, fail] of Object.entries(FAILURES)) {
  Deno.test(`a warning handler that ${how} does not fail the call`, () =>
    withClient(async ({ client }) => {
      await client.put("a", "1");
      using handler = handling(fail);
      await using settings = await liveConfiguration(client, "", { a: 0, b: 0 });
      await client.put("a", "no JSON");
      await client.put("b", "2");
      assertEquals(await settings.until(({ b }) => b === 2), { a: 1, b: 2 });
      const { handled, warned, errors } = handler.seen;
      assertEquals(warned, [`kvorum: ${handled}`]);
      assertEquals(errors, ["kvorum: The warning handler failed: Error: no log"]);
    }));
}
