/**
 * The resident memory of one member and of etcd with the same data: 32-byte keys with 256-byte
 * values, loaded through the JSON gateway in transactions of 100.
 *
 * deno task bench store_memory [--keys N] [--storage deno-kv|file]
 */
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { ETCD, LocalCluster } from "../tests/support/local_cluster.ts";
import { lacks } from "../tests/support/programs.ts";
import { fillStore } from "./support/fill_store.ts";
import { sleep } from "../tests/support/sleep.ts";

const VALUE_BYTES = 256;
const SETTLE_MS = 5_000;
const keys = Number(flag("keys", "1000000"));
const storage = flag("storage", "file");

interface Memory {
  readonly emptyMb: number;
  readonly settledMb: number;
  readonly peakMb: number;
}

/** A field of `/proc/PID/status`, in megabytes. */
async function statusMb(pid: number, field: string): Promise<number> {
  const status = await Deno.readTextFile(`/proc/${pid}/status`);
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(status)?.[1]) * 1024 / 1e6;
}

async function measure(name: string, pid: number, url: string): Promise<Memory> {
  const emptyMb = await statusMb(pid, "VmRSS");
  await fillStore(url, keys, VALUE_BYTES);
  await sleep(SETTLE_MS);
  const memory = {
    emptyMb,
    settledMb: await statusMb(pid, "VmRSS"),
    peakMb: await statusMb(pid, "VmHWM"),
  };
  const { settledMb, peakMb } = memory;
  const mb = (value: number) => `${value.toFixed(0).padStart(5)} MB`;
  const anonymous = mb(await statusMb(pid, "RssAnon"));
  say(`${name.padEnd(18)} empty ${mb(emptyMb)}   with ${keys} keys ${mb(settledMb)}`);
  say(`${"".padEnd(18)} of it not backed by a file ${anonymous}   at most ${mb(peakMb)}`);
  return memory;
}

await using cluster = new LocalCluster(1, ["--storage", storage]);
await cluster.start();
const [member] = cluster.members;
await cluster.leader();
const ours = await measure(`kvorum (${storage})`, member.pid, member.clientUrl);
await member.end("SIGTERM");
if (!lacks("etcd")) {
  await using etcd = new LocalCluster(1, [], ETCD);
  await etcd.start();
  const theirs = await measure("etcd", etcd.members[0].pid, etcd.clientUrl);
  say(
    `ratio settled ${(ours.settledMb / theirs.settledMb).toFixed(2)}, ` +
      `at most ${(ours.peakMb / theirs.peakMb).toFixed(2)}`,
  );
} else {
  say("etcd-server is not installed: Kvorum is measured alone");
}
