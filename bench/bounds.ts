/**
 * Peak memory and the longest pause of operations that grow with the data. Each part runs on a new
 * cluster, at each scale, and beside etcd if `--etcd` names its program and the part applies to it.
 * At scale 10 the parts are:
 *
 * - memory: 64 unpaced writers put 100 kB values until a 2 GiB quota is full; the members restart;
 *   and every other key is deleted and compacted
 * - overwrite: the same writers overwrite a quarter of that quota eight times, which relies on
 *   automatic compaction
 * - export: a backup of 400,000 leases, over gRPC
 * - compacted-export: a backup just after overwriting and compacting 1,000,000 keys
 * - revoke: revoking a lease with 400,000 keys, which one client watches
 * - revoke-replica: the same revocation with a read replica of all keys
 * - list: listing a lease's 1,000,000 keys
 * - expire: 50,000 leases with one key each that expire in the same second
 * - rights: a user's first request after its role got 40,000 permissions, a third of each type
 *
 * A pause is a delay of the event loop, so etcd has none. The slowest put of another client
 * compares the two. Requires Linux.
 *
 * deno task bench bounds [--parts NAME,…] [--scales 1,10] [--members N] [--rounds N] [--etcd PATH]
 *     [--only kvorum|etcd]
 *
 * Peak memory is resident memory, which for etcd includes its mapped database file. A pause is the
 * longest delay of Kvorum's event loop, less any time spent waiting for a CPU.
 */
import { ReadReplica } from "../src/host/read_replica/mod.ts";
import { encodeUtf8 } from "../src/base/utf8.ts";
import { AuthRoleGrantPermissionRequest } from "../src/proto/auth.ts";
import { create, encodeToBytes } from "../src/proto/codec.ts";
import { DeleteRangeRequest, PutRequest, TxnRequest } from "../src/proto/kv.ts";
import { LeaseGrantRequest, LeaseTimeToLiveRequest } from "../src/proto/lease.ts";
import { WatchCreateRequest, WatchRequest } from "../src/proto/watch.ts";
import type { Program } from "../tests/support/local_cluster.ts";
import { sleep } from "../tests/support/sleep.ts";
import { flag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { type Cost, Subject } from "./support/load_subject.ts";
import { probedProgram, THIS_CHECKOUT } from "./support/loop_pause.ts";

const DEFAULT_QUOTA_BYTES = 2 ** 31;
const WRITERS = 64;
const LARGE_VALUE = new Uint8Array(100_000).map(() => Math.random() * 256);
const SMALL_VALUE = new Uint8Array(32);
const PUTS_PER_TXN = 100;
const RESOURCE_EXHAUSTED = 8;
const [PREFIX, PREFIX_END] = ["/registry/", "/registry0"];
const NO_MESSAGE = new Uint8Array(0);

/** One part's cluster and size. */
interface Run {
  readonly subject: Subject;
  readonly scale: number;
  readonly isEtcd: boolean;
  report(operation: string, cost: Cost): void;
}

const quotaAt = (scale: number) => Math.round(DEFAULT_QUOTA_BYTES * scale / 10);

/** Consecutive indexes are far apart in key order. */
function keyOf(index: number): Uint8Array {
  const spread = String(Math.imul(index, 2654435761) >>> 0).padStart(10, "0");
  return encodeUtf8(`${PREFIX}pods/${spread}`);
}

function putKeys(subject: Subject, count: number, leaseOf: (index: number) => number) {
  return subject.grpc("KV/Txn", count / PUTS_PER_TXN, 16, (txn) => {
    const success = Array.from({ length: PUTS_PER_TXN }, (_, i) => {
      const index = txn * PUTS_PER_TXN + i;
      const put = { key: keyOf(index), value: SMALL_VALUE, lease: BigInt(leaseOf(index)) };
      return { requestPut: create(PutRequest, put) };
    });
    return encodeToBytes(TxnRequest, create(TxnRequest, { success }));
  });
}

/** Grants leases with IDs from 1 on. */
function grantLeases(subject: Subject, count: number, ttl: () => number = () => 3_600) {
  return subject.grpc(
    "Lease/LeaseGrant",
    count,
    500,
    (i) => encodeToBytes(LeaseGrantRequest, { id: BigInt(i + 1), ttl: ttl() }),
  );
}

async function keyCount(subject: Subject): Promise<number> {
  const range = { key: btoa(PREFIX), range_end: btoa(PREFIX_END), count_only: true };
  return Number((await subject.json<{ count?: string }>("kv/range", range)).count ?? 0);
}

/** Starts a compaction of all history. With `physical`, it waits for the end. */
async function compact(subject: Subject, physical = false): Promise<void> {
  // A member whose quota is full compacts automatically, so this needs a revision of its own.
  await subject.json("kv/deleterange", { key: btoa(String.fromCharCode(...keyOf(1))) });
  const { header } = await subject.json<{ header: { revision: string } }>("maintenance/status", {});
  await subject.json("kv/compaction", { revision: header.revision, physical });
}

const backUp = (subject: Subject) => subject.grpc("Maintenance/Snapshot", 1, 1, () => NO_MESSAGE);

/** Puts large values until `count` succeeded or the quota is full. Returns how many succeeded. */
async function putLarge(subject: Subject, count: number, keyAt: (index: number) => Uint8Array) {
  let [next, succeeded] = [0, 0];
  await subject.withLargePuts((put) =>
    Promise.all(Array.from({ length: WRITERS }, async () => {
      while (next < count) {
        const status = await put(create(PutRequest, { key: keyAt(next++), value: LARGE_VALUE }));
        if (status === RESOURCE_EXHAUSTED) return;
        if (status !== 0) throw new Error(`A put failed with status ${status}`);
        succeeded++;
      }
    }))
  );
  return succeeded;
}

async function memory({ subject, scale, isEtcd, report }: Run): Promise<void> {
  let count = 0;
  const fill = await subject.measure(async () => count = await putLarge(subject, Infinity, keyOf));
  report(`put ${count} values, to the quota`, fill);
  report("restart", await subject.measureRestart(2_000));
  const deleteOf = (i: number) =>
    encodeToBytes(DeleteRangeRequest, create(DeleteRangeRequest, { key: keyOf(2 * i) }));
  const bytesInUse = async () =>
    Number((await subject.json<{ dbSizeInUse: string }>("maintenance/status", {})).dbSizeInUse);
  const compaction = await subject.measure(async () => {
    await subject.grpc("KV/DeleteRange", count / 2, WRITERS, deleteOf);
    await compact(subject, isEtcd);
    // Kvorum's `physical` waits for at most 5 s, and each write advances its compaction by one
    // step.
    while (!isEtcd && await bytesInUse() > 0.52 * quotaAt(scale)) {
      await subject.grpc("KV/DeleteRange", 100, 1, deleteOf);
    }
  });
  report("delete half and compact", compaction);
}

async function overwrite({ subject, scale, report }: Run): Promise<void> {
  const valuesPerQuota = Math.floor(quotaAt(scale) / LARGE_VALUE.length);
  const keyAt = (i: number) => keyOf(i % Math.floor(valuesPerQuota / 4));
  const count = 2 * valuesPerQuota;
  const cost = await subject.measure(async () => {
    // Writes are refused while compaction lags behind them.
    for (let left = count; (left -= await putLarge(subject, left, keyAt)) > 0;) await sleep(100);
  });
  report(`overwrite ${count} values`, cost);
}

async function exportLeases({ subject, scale, report }: Run): Promise<void> {
  const count = 40_000 * scale;
  await grantLeases(subject, count);
  report(`export ${count} leases`, await subject.measure(() => backUp(subject)));
}

async function compactedExport({ subject, scale, report }: Run): Promise<void> {
  const count = 100_000 * scale;
  for (let pass = 0; pass < 2; pass++) await putKeys(subject, count, () => 0);
  const cost = await subject.measure(async () => {
    await compact(subject);
    await backUp(subject);
  });
  report(`compact and export ${count} keys`, cost);
}

async function revoke({ subject, scale, report }: Run): Promise<void> {
  const count = 40_000 * scale;
  await grantLeases(subject, 1);
  await putKeys(subject, count, () => 1);
  const watch = await subject.connect("Watch/Watch");
  const range = { key: encodeUtf8(PREFIX), rangeEnd: encodeUtf8(PREFIX_END) };
  watch.open([encodeToBytes(WatchRequest, { createRequest: create(WatchCreateRequest, range) })]);
  while (watch.responseBytes === 0) await sleep(10);
  const cost = await subject.measure(async () => {
    // The call may time out, but the revocation still completes.
    await subject.json("lease/revoke", { ID: "1" }).catch((error) => say(`${error}`));
    while (watch.responseBytes < count * keyOf(0).length) await sleep(10);
  });
  await watch.close();
  report(`revoke a lease with ${count} keys`, cost);
}

async function revokeWithReplica({ subject, scale, report }: Run): Promise<void> {
  const count = 40_000 * scale;
  await grantLeases(subject, 1);
  await putKeys(subject, count, () => 1);
  await using replica = await ReadReplica.open({
    endpoints: [subject.url],
    allowUnauthenticated: true,
  });
  const copiedKeys = async () => {
    const range = { key: btoa(PREFIX), range_end: btoa(PREFIX_END), count_only: true };
    const body = JSON.stringify({ ...range, serializable: true });
    const request = new Request("http://localhost/v3/kv/range", { method: "POST", body });
    return Number((await (await replica.fetch(request)).json()).count ?? 0);
  };
  if (await copiedKeys() !== count) throw new Error("The read replica did not load all keys");
  const cost = await subject.measure(async () => {
    await subject.json("lease/revoke", { ID: "1" });
    for (let left: number; (left = await copiedKeys()) > 0; await sleep(10)) {
      if (left !== count) throw new Error(`The read replica served ${left} of ${count} keys`);
    }
  });
  // The replica shares this thread with the probing client, so it delays the probe's puts.
  report(`revoke ${count} replicated keys`, { ...cost, slowestPutMs: 0 });
}

async function list({ subject, scale, report }: Run): Promise<void> {
  const count = 100_000 * scale;
  await grantLeases(subject, 1);
  await putKeys(subject, count, () => 1);
  const request = encodeToBytes(LeaseTimeToLiveRequest, { id: 1n, keys: true });
  const cost = await subject.measure(() =>
    subject.grpc("Lease/LeaseTimeToLive", 1, 1, () => request)
  );
  report(`list a lease's ${count} keys`, cost);
}

async function expire({ subject, scale, report }: Run): Promise<void> {
  const count = 5_000 * scale;
  const dueMs = performance.now() + 4_000 + count / 5;
  await grantLeases(subject, count, () => Math.ceil((dueMs - performance.now()) / 1_000));
  await putKeys(subject, count, (index) => index + 1);
  if (performance.now() > dueMs) throw new Error("The leases were due before they had their keys");
  await sleep(dueMs - performance.now());
  const cost = await subject.measure(async () => {
    while (await keyCount(subject) > 0) await sleep(100);
  });
  report(`expire ${count} leases`, cost);
}

async function rights({ subject, scale, report }: Run): Promise<void> {
  const count = 4_000 * scale;
  for (const name of ["root", "user"]) {
    await subject.json("auth/user/add", { name, password: name });
    await subject.json("auth/role/add", { name });
    await subject.json("auth/user/grant", { user: name, role: name });
  }
  await subject.grpc("Auth/RoleGrantPermission", count, 500, (i) => {
    const perm = { permType: i % 3, key: keyOf(i), rangeEnd: NO_MESSAGE };
    return encodeToBytes(AuthRoleGrantPermissionRequest, { name: "user", perm });
  });
  const callAs = async (name: string, path: string, body: unknown) => {
    const login = { name, password: name };
    const { token } = await subject.json<{ token: string }>("auth/authenticate", login);
    const request = {
      method: "POST",
      headers: { authorization: token },
      body: JSON.stringify(body),
    };
    const response = await fetch(`${subject.url}/v3/${path}`, request);
    const text = await response.text();
    if (!response.ok) throw new Error(`The call ${path} failed: ${text}`);
  };
  const cost = await subject.measure(async () => {
    await subject.json("auth/enable", {});
    await callAs("user", "kv/range", { key: btoa(String.fromCharCode(...keyOf(0))) });
    await callAs("root", "auth/disable", {});
  });
  report(`authorize with ${count} permissions`, cost);
}

const PARTS: Readonly<Record<string, (run: Run) => Promise<void>>> = {
  memory,
  overwrite,
  export: exportLeases,
  "compacted-export": compactedExport,
  revoke,
  "revoke-replica": revokeWithReplica,
  list,
  expire,
  rights,
};
const KVORUM_ONLY = ["overwrite", "revoke-replica", "rights"];

function print(name: string, operation: string, cost: Cost): void {
  const { seconds, peakBytes, pause, slowestPutMs, elections } = cost;
  const fields = [`${seconds.toFixed(2)} s`, `peak ${(peakBytes / 1e6).toFixed(0)} MB`];
  if (name === "kvorum") {
    fields.push(`pause ${pause.wall.toFixed(0)} ms (${pause.own.toFixed(0)} without queueing)`);
  }
  if (slowestPutMs > 0) fields.push(`slowest put ${slowestPutMs.toFixed(0)} ms`);
  if (elections > 0) fields.push(`${elections} elections`);
  say(`${name.padEnd(7)}${operation.padEnd(36)}${fields.join(", ")}`);
}

const programs = new Map<string, Program>([["kvorum", probedProgram(THIS_CHECKOUT)]]);
if (flag("etcd", "") !== "") programs.set("etcd", [flag("etcd", "")]);
const members = Number(flag("members", "1"));
for (const part of flag("parts", Object.keys(PARTS).join(",")).split(",")) {
  if (!Object.hasOwn(PARTS, part)) throw new Error(`Unknown part "${part}": see --help`);
  for (const scale of flag("scales", "1,10").split(",").map(Number)) {
    const flags = part === "memory" || part === "overwrite"
      ? [`--quota-backend-bytes=${quotaAt(scale)}`]
      : [];
    for (let round = 0; round < Number(flag("rounds", "1")); round++) {
      for (const [name, program] of programs) {
        if (flag("only", name) !== name) continue;
        if (KVORUM_ONLY.includes(part) && name === "etcd") continue;
        await using subject = await Subject.start(members, flags, program);
        const report = (operation: string, cost: Cost) => print(name, operation, cost);
        await PARTS[part]({ subject, scale, isEtcd: name === "etcd", report });
      }
    }
  }
}
