import { fileURLToPath } from "node:url";
import type { Program } from "../../tests/support/local_cluster.ts";

const PROBE = new URL("loop_probe.ts", import.meta.url).href;

/** The `kvorum serve` command of a checkout, with `loop_probe.ts` logging its event loop pauses. */
export function probedProgram(root: string): Program {
  return [
    Deno.execPath(),
    "run",
    "--quiet",
    "-A",
    "--unstable-kv",
    `--preload=${PROBE}`,
    `${root}/src/server/main.ts`,
    "serve",
  ];
}

/** The checkout that this file belongs to. */
export const THIS_CHECKOUT: string = fileURLToPath(new URL("../..", import.meta.url));

/** An event loop pause, in milliseconds. */
export interface Pause {
  readonly wall: number;
  /** The pause without the time spent waiting for a CPU. */
  readonly own: number;
}

/** The longest pause that `loop_probe.ts` logged in `lines`. */
export function longestPause(lines: readonly string[]): Pause {
  let [wall, own] = [0, 0];
  for (const line of lines) {
    const found = /^loop-pause ms=(\S+) cpu-ms=\S+ queued-ms=(\S+)/.exec(line);
    if (found === null) continue;
    wall = Math.max(wall, Number(found[1]));
    own = Math.max(own, Number(found[1]) - Number(found[2]));
  }
  return { wall, own };
}
