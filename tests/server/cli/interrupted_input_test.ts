import { assertEquals } from "@std/assert";
import { concatBytes } from "../../../src/base/bytes.ts";
import { SNAPSHOT_MAGIC } from "../../../src/core/state_machine/snapshot_file.ts";
import { freePorts } from "../../support/free_ports.ts";
import { kvorumCommand, SERVER_RUNTIME } from "../../support/server_runtime.ts";

const [PROGRAM, ...PROGRAM_ARGS] = await kvorumCommand(SERVER_RUNTIME);
/** More than a pipe holds, so the write ends only once the command is reading. */
const INPUT = new Uint8Array(2_097_152).fill(32);
/** The command rejects any other snapshot by its first bytes. */
const SNAPSHOT = concatBytes([SNAPSHOT_MAGIC, INPUT]);

const CASES = [["import -", "SIGINT"], ["put key", "SIGTERM"], ["snapshot status -", "SIGINT"]];

for (const [line, signal] of CASES) {
  Deno.test(`${signal} ends kvorum ${line} while it waits for standard input`, async () => {
    const [port] = await freePorts(1);
    await using child = new Deno.Command(PROGRAM, {
      args: [...PROGRAM_ARGS, ...line.split(" "), `--endpoints=http://127.0.0.1:${port}`],
      stdin: "piped",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    const input = child.stdin.getWriter();
    await input.write(line.startsWith("snapshot") ? SNAPSHOT : INPUT);
    child.kill(signal);
    const { code, stdout, stderr } = await child.output();
    await input.close();
    assertEquals([code, stdout.length, stderr.length], [1, 0, 0]);
  });
}
