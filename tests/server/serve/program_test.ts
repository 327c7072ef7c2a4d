import { assertEquals, assertStringIncludes } from "@std/assert";

const SOURCE = new URL("../../../src/", import.meta.url).href;

/** Runs a program that executes `failure`, and returns its exit code and output. */
async function run(failure: string) {
  const program = `
    import { InvariantError } from "${SOURCE}base/assert.ts";
    import { logUncaughtErrors } from "${SOURCE}server/serve/program.ts";
    using _ = logUncaughtErrors();
    ${failure};
    // Wait two turns: under load, a timer can fire before the runtime reports a rejection.
    for (let turns = 0; turns < 2; turns++) await new Promise((resolve) => setTimeout(resolve));
    console.log("still running");`;
  const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-check", program],
    env: { NO_COLOR: "1" },
  }).output();
  const [output, errorOutput] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  return { code, output, errorOutput };
}

Deno.test("logUncaughtErrors() keeps the process running, except after a broken invariant", async () => {
  const [rejected, thrown, broken] = await Promise.all([
    run('Promise.reject(new Error("Too many open files"))'),
    run('setTimeout(() => { throw new Error("uncaught"); }, 0)'),
    run('Promise.reject(new InvariantError("two leaders"))'),
  ]);
  assertEquals([rejected.code, rejected.output], [0, "still running\n"]);
  assertStringIncludes(rejected.errorOutput, "Too many open files");
  assertEquals([thrown.code, thrown.output], [0, "still running\n"]);
  assertStringIncludes(thrown.errorOutput, "uncaught");
  assertEquals([broken.code, broken.output], [1, ""]);
});

Deno.test("untilSignal() exits at once on a later second signal", async () => {
  const program = `
    import { untilSignal } from "${SOURCE}server/serve/program.ts";
    await untilSignal((signal) => {
      signal.addEventListener("abort", () => console.log("closing forever"));
      console.log("runs");
      return new Promise((resolve) => setTimeout(resolve, 3_600_000));
    });`;
  await using process = new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-check", program],
    stdout: "piped",
  }).spawn();
  const output: string[] = [];
  let signalCount = 0;
  for await (const text of process.stdout.pipeThrough(new TextDecoderStream())) {
    output.push(text);
    // A terminal and a wrapper process may both forward the signal. That counts as one.
    if (signalCount === 0) { for (; signalCount < 2; signalCount++) process.kill("SIGTERM"); }
    else break;
  }
  assertEquals(output.join(""), "runs\nclosing forever\n");
  const again = setInterval(() => process.kill("SIGTERM"), 100);
  const { code } = await process.status;
  clearInterval(again);
  assertEquals(code, 1);
});
