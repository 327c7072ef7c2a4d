/** Fills, reads and backs up a member of any release. */
import { assert } from "@std/assert";
import { run } from "../../tools/release/npm_package.ts";
import {
  KVORUM,
  LocalCluster,
  type Program,
  type ServerProcess,
} from "../support/local_cluster.ts";
import { cachedRelease, RELEASES } from "./releases.ts";

/** The storage adapters that every release has. */
export const STORAGES = ["deno-kv", "file"];

/** Low enough that the data ends up partly in a snapshot and partly in the log. */
export const FLAGS = ["--snapshot-count", "20", "--snapshot-catchup-entries", "2"];
const EVERYTHING = { key: "AA==", range_end: "AA==" };
const LEASE = "77";
/** The committed data keeps its lease for this long. */
const CENTURY_SECONDS = 100 * 365 * 86_400;

/** A response of the gateway, or what was read from several. */
type Json = Record<string, never>;

/** Makes a call that must succeed. */
export async function call(member: ServerProcess, path: string, body: unknown): Promise<Json> {
  const response = await member.call<Json>(`/v3/${path}`, body);
  assert(response !== null, `${path} failed:\n${member.lines.join("\n")}`);
  return response;
}

/** Writes keys, a lease, a compaction and a deletion. */
export async function fill(member: ServerProcess): Promise<void> {
  await call(member, "lease/grant", { ID: LEASE, TTL: CENTURY_SECONDS });
  for (let i = 0; i < 50; i++) {
    const value = btoa(`\xff\x00${i}`.repeat(i === 7 ? 40_000 : i));
    await call(member, "kv/put", { key: btoa(`key/${i % 30}`), value, lease: i % 9 ? "0" : LEASE });
  }
  await call(member, "kv/compaction", { revision: 10 });
  await call(member, "kv/deleterange", { key: btoa("key/2"), range_end: btoa("key/22") });
}

/** The keys now and at an older revision, the compaction and the lease. */
export async function contentsOf(member: ServerProcess): Promise<Json> {
  const { header, kvs } = await call(member, "kv/range", EVERYTHING);
  const lease = await call(member, "lease/timetolive", { ID: LEASE, keys: true });
  return {
    revision: header["revision"],
    kvs,
    older: (await call(member, "kv/range", { ...EVERYTHING, revision: 12 })).kvs,
    compacted: await member.call("/v3/kv/range", { ...EVERYTHING, revision: 9 }),
    lease: [lease.grantedTTL, [...lease.keys].sort()],
  };
}

/** The name and type of each metric. */
export async function metricsOf({ clientUrl }: ServerProcess): Promise<Set<string>> {
  const text = await (await fetch(`${clientUrl}/metrics`)).text();
  return new Set(text.match(/(?<=^# TYPE ).*/gm));
}

function kvorum([deno, ...flags]: Program, ...args: string[]): Promise<string> {
  return run(deno, [...flags, ...args]);
}

/** Fills a member of a release, saves its backup to `file`, and returns its contents. */
export async function saveBackup(version: string, file: string): Promise<Json> {
  const { program, command } = await cachedRelease(RELEASES[version]);
  await using old = new LocalCluster(1, ["--storage", "memory"], program);
  await old.start();
  await fill(old.members[0]);
  const endpoint = version === "0.1.0" ? "--endpoint" : "--endpoints";
  await kvorum(command, "snapshot", "save", file, endpoint, old.clientUrl);
  return await contentsOf(old.members[0]);
}

/** Restores a backup with this checkout, and returns the contents of the restored member. */
export async function contentsOfBackup(file: string): Promise<Json> {
  await using restored = new LocalCluster(1);
  const [[member], [peerUrl]] = [restored.members, restored.peerUrls];
  await kvorum(
    KVORUM.slice(0, -1),
    "snapshot",
    "restore",
    file,
    "--name",
    "n1",
    "--data-dir",
    restored.dataDir(member),
    "--initial-cluster",
    `n1=${peerUrl}`,
    "--initial-advertise-peer-urls",
    peerUrl,
    "--bump-revision=0",
  );
  await restored.start();
  return await contentsOf(member);
}
