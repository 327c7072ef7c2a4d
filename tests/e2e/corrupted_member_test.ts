import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { connect } from "../../src/client/mod.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { FAULTS } from "../torture/corruption.ts";
import { until } from "../support/until.ts";
import { freePortBlock } from "../support/free_ports.ts";
import { lacks } from "../support/programs.ts";

const MAIN = new URL("../../src/server/main.ts", import.meta.url).href;

const { tasks } = JSON.parse(Deno.readTextFileSync(new URL("../../deno.json", import.meta.url)));
const RUN = /deno (run [^&]*) src\/server\/main.ts start/.exec(tasks.start.command)[1].split(" ");

/** Runs `kvorum start` with the permissions of `deno task start`. */
function start(args: string[]) {
  const child = new Deno.Command(Deno.execPath(), {
    args: [...RUN, MAIN, "start", ...args],
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  let output = "";
  const reading = [child.stdout, child.stderr].map(async (stream) => {
    for await (const text of stream.pipeThrough(new TextDecoderStream())) output += text;
  });
  return {
    async waitForOutput(text: string) {
      await until(() => output.includes(text)).catch(() => assertStringIncludes(output, text));
      return output;
    },
    /** The process of a member, among this command's children. */
    pidOf(name: string) {
      const { stdout } = new Deno.Command("ps", { args: ["-axww", "-o", "pid=,ppid=,args="] })
        .outputSync();
      const row = new RegExp(`^ *(\\d+) +${child.pid} .* --name ${name} `, "m");
      return Number(row.exec(new TextDecoder().decode(stdout))![1]);
    },
    async [Symbol.asyncDispose]() {
      child.kill("SIGINT");
      await Promise.all([child.status, ...reading]);
    },
  };
}

for (
  const [flags, file] of [
    [[], "log/log-000000000001"],
    [["--storage", "deno-kv"], "replica.kv-wal"],
  ]
) {
  const title = ["kvorum start", ...flags].join(" ");
  Deno.test(`${title} keeps every acknowledged write through a kill and a corrupted member`, {
    ignore: lacks("ps"),
  }, async () => {
    const data = tempDirectory();
    const port = freePortBlock([0, 1, 10, 11, 20, 21]);
    const urls = [0, 10, 20].map((offset) => `http://127.0.0.1:${port + offset}`);
    await using cluster = start(["--port", `${port}`, "--data", data, ...flags]);
    await cluster.waitForOutput("Ready.");
    await using client = connect(urls, { deadlineMs: 30_000 });
    const written = new Map();
    const write = async (count) => {
      for (let i = 0; i < count; i++) {
        const key = `key${String(written.size).padStart(3, "0")}`;
        await client.put(key, `value of ${key}`);
        written.set(key, `value of ${key}`);
      }
    };
    const assertHasAll = async (url) => {
      await using member = connect([url], { deadlineMs: 30_000 });
      for (const [key, value] of written) assertEquals((await member.get(key))?.text(), value);
    };
    await write(40);
    await assertHasAll(urls[1]);

    // Stopped first, so that the file is corrupted before the member is restarted.
    const pid = cluster.pidOf("n2");
    Deno.kill(pid, "SIGSTOP");
    const path = `${data}/n2/${file}`;
    const at = new TextDecoder("latin1").decode(Deno.readFileSync(path)).indexOf("value of key010");
    assert(at > 0);
    FAULTS["flipped bit"](path, at);
    Deno.kill(pid, "SIGKILL");
    const output = await cluster.waitForOutput(`move ${data}/n2 away`);
    assertStringIncludes(output, `Corrupted data in ${path}`);
    await write(10);

    Deno.renameSync(`${data}/n2`, `${data}/n2.corrupted`);
    await cluster.waitForOutput("n2 is back");
    // The replaced member is now needed for a quorum.
    Deno.kill(cluster.pidOf("n1"), "SIGKILL");
    await assertHasAll(urls[1]);
    await write(10);
    for (const url of urls) await assertHasAll(url);
  });
}
