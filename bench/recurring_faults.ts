/**
 * The README's cluster with 80 ms between members, one of which has another fault every minute.
 *
 * deno task bench recurring_faults [--minutes N] [--logs DIRECTORY]
 *
 * Each fault of `bench faults` hits the leader and then a follower, for 25 s. The default is 60
 * minutes. `--logs` keeps the members' logs. The exit code is 1 if a call failed, a lock was lost
 * or a result was wrong.
 *
 *     clients   how many of the clients were connected to the faulty member
 *     call      the longest put, get or transaction, in seconds
 *     event     the longest time from a put's response to its event, in seconds
 *     memory    the resident memory of each member at the end of the minute, in MiB
 *
 * Needs Linux with user namespaces, and unshare, ip, nft and strace.
 *
 * The members use Deno KV files in `/dev/shm`. Of the two followers, the one with more clients gets
 * the fault. A killed member restarts with its data.
 *
 * The same 19 clients run throughout, with a password, all URLs and default options. Three write
 * small values, three read them, and three watch them. One writes 200 kB a second, six hold a lock
 * each, and three take turns to increment a count under one lock, with its fencing token. A stale
 * read, a skipped event, a second holder and a wrong count each count as a failure.
 */
import { fileURLToPath } from "node:url";
import { memoryDir } from "../tests/support/temp_directory.ts";
import { flag, integerFlag } from "../tools/program.ts";
import { IN_OWN_NAMESPACES } from "./support/faults/own_network.ts";
import type { Series } from "./support/faults/series.ts";
import { CURRENT, programOn } from "./support/faults/systems.ts";

const pathOf = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

const logs = flag("logs", "");
if (logs !== "") Deno.mkdirSync(logs, { recursive: true });
const series: Series = {
  minutes: integerFlag("minutes", 60),
  member: await programOn(CURRENT, pathOf("support/example_member.ts")),
  logPrefix: logs === "" ? null : `${logs}/member`,
};
const program = await programOn(CURRENT, pathOf("support/faults/series.ts"));
const [command, ...args] = [...IN_OWN_NAMESPACES, ...program, JSON.stringify(series)];
const dataDir = Deno.makeTempDirSync({ prefix: "kvorum-faults-", ...memoryDir() });
const child = new Deno.Command(command, { args, env: { TMPDIR: dataDir } }).spawn();
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, () => child.kill("SIGKILL"));
}
const { code } = await child.status;
Deno.removeSync(dataDir, { recursive: true });
Deno.exit(code);
