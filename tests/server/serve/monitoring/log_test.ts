import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { CommandError } from "../../../../src/base/command_error.ts";
import { createLogger, logConsole } from "../../../../src/server/serve/monitoring/log.ts";
import { LogOutputs } from "../../../../src/server/serve/monitoring/log_outputs.ts";

Deno.test("LogOutputs appends whole lines to files and rejects unwritable paths", async () => {
  const file = await Deno.makeTempFile();
  await Deno.writeTextFile(file, "before\n");
  // The subprocess exits without disposing the outputs, as in a crash.
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: [
      "eval",
      `import { LogOutputs } from "${new URL(
        "../../../../src/server/serve/monitoring/log_outputs.ts",
        import.meta.url,
      )}";
       new LogOutputs(["${file}"]).write("a line\\n");`,
    ],
  }).output();
  assertEquals(success, true);
  assertEquals(await Deno.readTextFile(file), "before\na line\n");
  assertThrows(() => new LogOutputs(["/dev/null/log"]), CommandError, "/dev/null/log");
  await Deno.remove(file);
});

Deno.test("createLogger() rate-limits repeated warnings and then logs how many it suppressed", () => {
  const lines: string[] = [];
  let nowMs = 0;
  const logger = createLogger("info", (line) => lines.push(JSON.parse(line).msg), () => nowMs);
  for (let i = 0; i < 100; i++) logger.log("warn", "server/tls", "rejected", { i });
  for (let i = 0; i < 100; i++) logger.log("info", "server/tls", "taken", { i });
  logger.log("error", "server/port", "full");
  assertEquals(lines.length, 30 + 100 + 1);
  lines.length = 0;
  nowMs = 60_000;
  logger.log("warn", "server/tls", "rejected");
  assertEquals(lines, ["suppressed repeated messages", "rejected"]);
});

Deno.test("logConsole() redirects console output to the log", () => {
  const lines: string[] = [];
  // deno-lint-ignore no-console
  const before = console.warn;
  {
    using _ = logConsole(createLogger("info", (line) => lines.push(line)));
    // deno-lint-ignore no-console
    console.warn("a warning", 7);
  }
  // deno-lint-ignore no-console
  assertEquals(console.warn, before);
  assertEquals(lines.length, 1);
  assertEquals(JSON.parse(lines[0]).level, "warn");
  assertStringIncludes(lines[0], "a warning 7");
});
