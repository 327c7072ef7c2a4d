/**
 * The embedding guide's steps with `demo/cluster.ts`, word for word, under writes and a contended
 * lock.
 */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { connect, Lock, memberList, Session } from "../../src/client/mod.ts";
import { run } from "../../tools/release/npm_package.ts";
import { shellBlock } from "../e2e/documented_commands.ts";
import { installedEnvironment } from "../package/installed.ts";
import { ROOT } from "../package/project.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { freePorts } from "../support/free_ports.ts";
import { ServerProcess } from "../support/local_cluster.ts";
import { startLoad } from "../support/lock_load.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import "../support/no_warnings.ts";

const PASSWORD = "only-a-demo";
const LONG_WAIT = { deadlineMs: 60_000 };

/** The reader's terminals. Only the ports and the checkout's place differ from the guide. */
class Terminals {
  readonly urls = freePorts(3).map((port) => `http://127.0.0.1:${port}`);
  readonly members = new Map<string, ServerProcess>();
  #setup: string;

  constructor(env: Record<string, string>) {
    const variables = Object.entries({ ...env, KVORUM_COMMAND_TIMEOUT: "60s" });
    const exports = variables.map(([name, value]) => `${name}='${value}'`).join(" ");
    this.#setup = `cd '${tempDirectory()}'; export ${exports};`;
  }

  /** Runs a block of the guide, and returns the last command's output. */
  async follow(heading: string, index = 0): Promise<string> {
    let output = "";
    for (const line of shellBlock("hosts/embedding.md", heading, index).trim().split("\n")) {
      output = await this.type(line);
    }
    return output;
  }

  async type(line: string): Promise<string> {
    const command = line
      .replace(/127\.0\.0\.1:800(\d)/g, (_, number) => new URL(this.urls[number - 1]).host)
      .replace("the-printed-id", () => this.#printedId())
      .replace("demo/cluster.ts", `'${ROOT}/demo/cluster.ts'`);
    const name = /cluster\.ts (\w)/.exec(line)?.[1];
    if (command.startsWith("export ")) this.#setup += `${command};`;
    if (name === undefined) return await run("bash", ["-c", `${this.#setup} ${command}`]);
    const member = new ServerProcess(
      name,
      "",
      [],
      ["bash", "-c", `${this.#setup} exec ${command}`],
    );
    this.members.set(name, member);
    member.start();
    return await member.line("Listening");
  }

  #printedId(): string {
    const output = [...this.members.values()].flatMap(({ lines }) => lines).join("\n");
    return /with the ID (\w+)/.exec(output)![1];
  }

  async kill(...names: string[]): Promise<void> {
    await Promise.all(names.map((name) => this.members.get(name)!.end("SIGKILL")));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const running = [...this.members.values()].filter(({ isRunning }) => isRunning);
    await this.kill(...running.map(({ name }) => name));
  }
}

Deno.test("the embedding guide's cluster keeps its writes and its lock through every step", {
  ignore: lacks("chromium"),
}, async () => {
  await using terminals = new Terminals(await installedEnvironment("deno"));
  await using client = connect(terminals.urls, { ...LONG_WAIT, user: "root", password: PASSWORD });
  const untilThreeVoters = () =>
    until(async () => (await memberList(client)).filter((it) => !it.isLearner).length === 3, 200);
  const acknowledged: string[] = [];

  await terminals.follow("Run a cluster");
  await terminals.follow("Start three members");
  await using holder = await Session.open(client, { ttlSeconds: 600 });
  await using rival = await Session.open(client, { ttlSeconds: 600 });
  assert(await Lock.tryAcquire(holder, "report"));
  {
    await using _load = startLoad(client, rival, acknowledged);
    assertMatch(await terminals.follow("Start three members", 1), /(started.*){3}/s);

    await terminals.follow("Pin the cluster");
    await terminals.kill("a");
    assertEquals(await terminals.follow("Kill a member"), "greeting\nhello\n");
    await terminals.follow("Kill a member", 1);

    const { id } = (await memberList(client)).find(({ name }) => name === "c")!;
    assertEquals((await terminals.members.get("c")!.end("SIGTERM")).code, 0);
    await client.put("a and b form a quorum", "");
    await terminals.follow("Replace a disk");
    await until(async () => (await memberList(client)).every((member) => member.id !== id), 200);
    await untilThreeVoters();
  }
  await terminals.follow("Back up and restore");
  await terminals.kill("a", "b", "c");
  await terminals.follow("Back up and restore", 1);
  await untilThreeVoters();

  const stored = (await client.range({ prefix: "load/" })).kvs.map(({ name }) => name);
  assert(acknowledged.length > 0);
  assertEquals(acknowledged.filter((key) => !stored.includes(key)), []);
  // A restore ends every session, but the backup's lock stays taken until its lease expires.
  await using later = await Session.open(client);
  assertEquals(await Lock.tryAcquire(later, "report"), null);
  assertStringIncludes(await terminals.type("kvorum doctor"), "checked 3 members");
  assertStringIncludes(
    await terminals.type("kvorum verify --duration=10s"),
    "Every guarantee held",
  );

  await using browser = await ChromiumPage.open(tempDirectory(), `${terminals.urls[2]}/version`);
  browser.page.on("dialog", (dialog) => dialog.accept(PASSWORD));
  await browser.page.goto(terminals.urls[2]);
  await browser.page.getByRole("heading", { name: "hello" }).waitFor({ timeout: 120_000 });
  await browser.page.getByLabel("Greeting").fill("from a page");
  await browser.page.getByRole("button").click();
  await until(async () => (await client.get("greeting"))?.text() === "from a page");
});
