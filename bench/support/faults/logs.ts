/** Keeps the members' logs of a run. */
import type { LocalCluster } from "../../../tests/support/local_cluster.ts";

/** Writes each member's log to a file whose path starts with `prefix`. */
export function saveLogs({ members }: LocalCluster, prefix: string): void {
  for (const { name, lines } of members) {
    Deno.writeTextFileSync(`${prefix}.${name}.log`, `${lines.join("\n")}\n`);
  }
}
