/** Failures that need a process of their own: a signal, a stalled pipe and a stalled socket. */
import { assert, assertEquals } from "@std/assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { tempDirectory } from "../support/temp_directory.ts";
import { bun, runtimesIgnored as ignore } from "./runtimes.ts";

const SOURCE = fileURLToPath(new URL("../../src/", import.meta.url));

/** Runs a script in a process group of its own, and returns the JSON value that it prints. */
async function resultOf(program: string, flags: string[], script: string): Promise<unknown> {
  const child = spawn(program, [...flags, script], {
    detached: true,
    stdio: ["ignore", "pipe", "pipe"],
    timeout: 120_000,
    killSignal: "SIGKILL",
  });
  const [output, errors, status] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, "close"),
  ]);
  assertEquals(status, [0, null], errors);
  return JSON.parse(output);
}

Deno.test("listProcesses() completes although Ctrl-C reaches the process group", async () => {
  const script = `import { listProcesses } from "${SOURCE}server/runtime/process_table.ts";
    process.on("SIGINT", () => {});
    const listing = listProcesses("none");
    process.kill(-process.pid, "SIGINT");
    console.log(JSON.stringify((await listing).some(({ pid }) => pid === process.pid)));
    process.exit(0);`;
  assertEquals(await resultOf(Deno.execPath(), ["eval", "--no-check"], script), true);
});

// Deno addresses files by resource IDs, which it does not reuse.
Deno.test(
  "LogOutputs writes no pending line to a file that is opened later",
  { ignore },
  async () => {
    const directory = tempDirectory();
    assert(new Deno.Command("mkfifo", { args: [`${directory}/pipe`] }).outputSync().success);
    const script = `import fs from "node:fs";
    import { LogOutputs } from "${SOURCE}server/serve/monitoring/log_outputs.ts";
    const pipe = fs.openSync("${directory}/pipe", fs.constants.O_RDWR | fs.constants.O_NONBLOCK);
    const buffer = Buffer.alloc(4096);
    const untilBlocked = (step) => {
      try {
        for (;;) step();
      } catch (error) {
        if (error.code !== "EAGAIN") throw error;
      }
    };
    untilBlocked(() => fs.writeSync(pipe, buffer));
    const outputs = new LogOutputs(["${directory}/pipe"]);
    outputs.write("line");
    await outputs[Symbol.asyncDispose]();
    // These take the lowest free descriptors.
    for (let i = 0; i < 16; i++) fs.openSync("${directory}/data", "a");
    let [piped, data] = ["", ""];
    while (!piped.endsWith("line") && data === "") {
      await new Promise((resolve) => setTimeout(resolve, 10));
      untilBlocked(() => piped += buffer.toString("utf8", 0, fs.readSync(pipe, buffer)));
      data = fs.readFileSync("${directory}/data", "utf8");
    }
    console.log(JSON.stringify(data));`;
    assertEquals(await resultOf(await bun(), ["--eval"], script), "");
  },
);

Deno.test(
  "bunHandlers() closes a socket instead of dropping its messages",
  { ignore },
  async () => {
    const script = `import { bunHandlers } from "${SOURCE}host/http_server/bun.ts";
    import { upgradeToWebSocket } from "${SOURCE}net/channel/web_socket_upgrade.ts";
    const { fetch, websocket } = bunHandlers({
      async fetch(request) {
        const { channel, response } = upgradeToWebSocket(request);
        // The client shares this thread, so it reads nothing meanwhile.
        const onMessage = () => {
          for (let i = 0; i < 64; i++) channel.send(new Uint8Array(2 ** 20));
        };
        channel.start({ onOpen() {}, onMessage, onClose() {} });
        return response;
      },
    });
    // A lower limit spares a gigabyte of messages.
    const limited = { ...websocket, backpressureLimit: 2 ** 20 };
    const { port } = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch, websocket: limited });
    const socket = new WebSocket("ws://127.0.0.1:" + port);
    const end = (outcome) => (console.log(JSON.stringify(outcome)), process.exit(0));
    let count = 0;
    socket.onmessage = () => ++count === 64 && end("the limit was not reached");
    socket.onopen = () => {
      socket.onclose = () => end("closed");
      socket.send(new Uint8Array(1));
    };`;
    assertEquals(await resultOf(await bun(), ["--eval"], script), "closed");
  },
);
