import { assert, assertEquals } from "@std/assert";
import { ctl } from "../../src/server/cli/ctl.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { FakeTerminal } from "../server/cli/fake_terminal.ts";

const PAGE = new URL("../../docs/operate/authentication.md", import.meta.url);
const QUICK = ["--storage", "memory", "--heartbeat-interval", "10", "--election-timeout", "50"];

/** The commands in the page's console blocks, each with its expected output. */
function commandsOf(text: string): { readonly args: string[]; readonly output: string }[] {
  return [...text.matchAll(/^```console\n(.*?)^```$/gms)].flatMap(([, console]) =>
    console.split(/^\$ kvorum /m).slice(1).map((part) => {
      const [line, ...output] = part.split("\n");
      return { args: line.split(" "), output: output.join("\n").trimEnd() };
    })
  );
}

Deno.test("the commands of the authentication page print what it shows", async () => {
  await using cluster = new LocalCluster(1, QUICK);
  await cluster.start();
  const commands = commandsOf(await Deno.readTextFile(PAGE));
  assert(commands.length > 15);
  for (const { args, output } of commands) {
    const name = args[args.indexOf("--user") + 1];
    // Each user's password is their name.
    const secrets = output.split("\n").filter((line) => /assword.*:$/.test(line))
      .map((line) => /assword of (\w+)/.exec(line)?.[1] ?? name);
    const env = { KVORUM_ENDPOINTS: cluster.members[0].clientUrl, KVORUM_COMMAND_TIMEOUT: "60s" };
    const terminal = new FakeTerminal({ env, secrets });
    await ctl(args, terminal);
    const { prompts, text, stderr } = terminal;
    const shown = [...prompts.map((question) => question.trimEnd()), text.trimEnd(), stderr];
    assertEquals(shown.filter((part) => part !== "").join("\n"), output, args.join(" "));
  }
});
