/** The process of a load: `coordination_load.ts`, or its mirror in `../go/coordination`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { Program } from "../../tests/support/local_cluster.ts";
import { SOURCE_COMMAND } from "../../tests/support/server_runtime.ts";

/** The script of the JavaScript clients' loads. */
export const LOAD_SCRIPT: string = fileURLToPath(import.meta.resolve("./coordination_load.ts"));

/** A running load. */
export interface LoadProcess extends AsyncDisposable {
  readonly pid: number;
  /** Sends a line, and returns the next line of output. */
  exchange(line?: string): Promise<string>;
}

/** The load on Deno, with the client that `module` exports. */
export function clientFrom(module: string): Program {
  return [Deno.execPath(), "run", "--quiet", "-A", LOAD_SCRIPT, "kvorum", module];
}

/** The same with the client of the checkout at `root`. */
export function clientOf(root: string): Program {
  return clientFrom(`${root}/src/client/mod.ts`);
}

/** A member that runs the source of the checkout at `root`. */
export function serverOf(root: string): Program {
  const [deno, ...flags] = SOURCE_COMMAND.slice(0, -1);
  return [deno, ...flags, `${root}/src/server/main.ts`, "serve"];
}

/** Starts a load. The first URL must be the leader's. */
export function spawnLoad([file, ...args]: Program, urls: readonly string[]): LoadProcess {
  const child = spawn(file, [...args, ...urls], { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    pid: child.pid!,
    async exchange(line = "") {
      child.stdin.write(`${line}\n`);
      const { value, done } = await lines.next();
      if (done) throw new Error(`${file} failed; see its output above`);
      return value;
    },
    async [Symbol.asyncDispose]() {
      child.kill();
      await exited;
    },
  };
}
