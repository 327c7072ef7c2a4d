import { assert, assertEquals, assertRejects } from "@std/assert";
import { run } from "../../tools/release/npm_package.ts";
import { ROOT } from "../support/built_once.ts";
import { freePorts } from "../support/free_ports.ts";
import { ServerProcess } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { examplesOf } from "./examples.ts";
import { DENO, runPage } from "./run_page.ts";

Deno.test("README.md: the examples that need no outside program print what it shows", async () => {
  const examples = examplesOf(ROOT, "README.md")
    .filter(({ text }) => !/^(?:curl|etcdctl|openssl|\/\/ Browser)\b/m.test(text));
  assert(examples.length > 0);
  assertEquals(await runPage(examples, DENO, tempDirectory()), []);
});

Deno.test("README.md: two copies of the first program share one count", async () => {
  const [{ text }] = examplesOf(ROOT, "README.md");
  const cwd = tempDirectory();
  Deno.writeTextFileSync(`${cwd}/report.mjs`, text);
  const args = ["run", "-qA", `--config=${ROOT}/deno.json`, "report.mjs"];
  const outputs = await Promise.all([1, 2].map(() => run(Deno.execPath(), args, { cwd })));
  assertEquals(outputs.sort(), ["report 1\n", "report 2\n"]);
});

Deno.test("the README's three members form a cluster that requires a login", async () => {
  const ports = freePorts(3);
  const section = Deno.readTextFileSync(`${ROOT}/README.md`).split("## Embed a cluster")[1]
    .replace(/\b800([123])\b/g, (_, n) => `${ports[n - 1]}`);
  const blockOf = (language) => section.split(`\`\`\`${language}\n`)[1].split("\n```")[0];
  const directory = tempDirectory();
  Deno.writeTextFileSync(`${directory}/member.mjs`, blockOf("js"));
  const commands = blockOf("sh").split("\n").map((line) => line.split(" ").slice(1));
  const put = commands.pop();

  await using stack = new AsyncDisposableStack();
  const members = commands.map(([command, ...args]) => {
    const deno = [Deno.execPath(), command, `--config=${ROOT}/deno.json`];
    const member = new ServerProcess("a member", "", args, [
      "sh",
      "-c",
      'cd "$0" && exec "$@"',
      directory,
      ...deno,
    ]);
    member.start();
    stack.defer(async () => void await member.end("SIGKILL"));
    return member;
  });
  await Promise.all(members.map((member) => member.line("formed a new, empty cluster")));
  const options = { cwd: ROOT, env: { KVORUM_COMMAND_TIMEOUT: "60s" } };
  assertEquals(await run(Deno.execPath(), put, options), "OK\n");
  await assertRejects(() => run(Deno.execPath(), put.slice(0, -2), options), Error, "--user");
});
