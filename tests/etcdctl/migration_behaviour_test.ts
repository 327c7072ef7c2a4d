/** Leases, permissions, tokens and revisions must behave the same after a move to or from etcd. */
import { assert, assertEquals } from "@std/assert";
import { concatBytes } from "../../src/base/bytes.ts";
import { sha256 } from "../../src/base/sha256.ts";
import { encodeUtf8 } from "../../src/base/utf8.ts";
import { connect } from "../../src/client/mod.ts";
import { exportToEtcd } from "../../src/core/state_machine/etcd_file/export.ts";
import { importFromEtcd } from "../../src/core/state_machine/etcd_file/import.ts";
import { Machine } from "../../src/core/state_machine/machine.ts";
import { serveBackend } from "../backend/serverless/serve_backend.ts";
import { ETCD, LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { etcdctl } from "./etcdctl.ts";

const ignore = lacks("etcd", "etcdctl");

async function ctl(cluster: LocalCluster, line: string): Promise<string> {
  const args = line.split(" ");
  const { code, stdout, stderr } = await etcdctl(cluster.members[0].clientUrl, { args });
  assertEquals(code, 0, `${line}: ${stderr}`);
  return stdout;
}

/** Saves a snapshot of a running etcd and imports it. */
async function importFrom(etcd: LocalCluster, flags = ""): Promise<Machine> {
  const path = `${tempDirectory()}/saved`;
  await ctl(etcd, `${flags}snapshot save ${path}`);
  const file = Deno.readFileSync(path);
  const read = (at: number, count: number) => file.slice(at, at + count);
  return importFromEtcd({ byteLength: file.length, read }).machine;
}

/** Exports a machine and starts etcd from the file. */
async function rollBack(machine: Machine, etcd: LocalCluster): Promise<void> {
  const layout = exportToEtcd(machine, { clusterId: 1n, index: 7, term: 3 });
  let step = layout.next();
  while (!step.done) step = layout.next();
  const file = concatBytes([...step.value.parts]);
  const path = `${tempDirectory()}/exported`;
  Deno.writeFileSync(path, concatBytes([file, sha256(file)]));
  await startFrom(path, etcd);
}

async function startFrom(path: string, etcd: LocalCluster): Promise<void> {
  const [peer] = etcd.peerUrls;
  await ctl(
    etcd,
    `snapshot restore ${path} --name n1 --data-dir ${etcd.dataDir(etcd.members[0])} ` +
      `--initial-cluster n1=${peer} --initial-advertise-peer-urls ${peer}`,
  );
  await etcd.start();
}

Deno.test(
  "after a rollback, etcd renews a lease in full and reuses no revision",
  { ignore },
  async () => {
    const machine = new Machine();
    machine.leases.grant(77n, 3_600);
    const txn = machine.store.begin();
    txn.put(encodeUtf8("k"), encodeUtf8("v"), 77n);
    txn.end();
    machine.store.skipRevisions(5);
    machine.leases.advance(3_000_000);

    await using etcd = new LocalCluster(1, [], ETCD);
    await rollBack(machine, etcd);
    await ctl(etcd, "lease keep-alive --once 4d");
    const { TTL, header } = await etcd.members[0].call("/v3/lease/timetolive", { ID: "77" });
    assert(Number(TTL) > 3_000, `the renewed lease has ${TTL} s left`);
    assertEquals(Number(header.revision), 7);
    assertEquals(await ctl(etcd, "get --from-key \x01"), "k\nv\n");

    // The deadline in the exported file is outdated now, and a second migration must not use it.
    await ctl(etcd, "put later v");
    const { leases, store } = await importFrom(etcd);
    assertEquals(leases.get(77n)?.endsMs, leases.clockMs + 3_600_000);
    assertEquals([store.revision, store.keyCount], [8, 2]);
  },
);

Deno.test(
  "an import keeps separately granted permissions, and etcd's revoked JWTs",
  { ignore },
  async () => {
    const keyFile = `${tempDirectory()}/key`;
    Deno.writeTextFileSync(keyFile, "k".repeat(32));
    await using etcd = new LocalCluster(1, [
      "--bcrypt-cost=4",
      `--auth-token=jwt,sign-method=HS256,priv-key=${keyFile}`,
    ], ETCD);
    await etcd.start();
    const setup = [
      "user add root:sesame",
      "user add ann:secret",
      "role add app",
      "user grant-role ann app",
      // With this permission on the same first key, etcd stores the next two separately.
      "role grant-permission app read app/",
      "role grant-permission app read app/ --prefix",
      "role grant-permission app write app/ --prefix",
      // These raise the auth revision and leave nothing in the snapshot.
      "role add temporary",
      "role delete temporary",
      "auth enable",
    ];
    for (const line of setup) await ctl(etcd, line);
    const revisionOfNewToken = async (password: string) => {
      const { token } = await etcd.members[0].call("/v3/auth/authenticate", {
        name: "ann",
        password,
      });
      const claims = Uint8Array.fromBase64(token.split(".")[1], { alphabet: "base64url" });
      return JSON.parse(new TextDecoder().decode(claims)).revision;
    };
    const revoked = await revisionOfNewToken("secret");
    await ctl(etcd, "--user root:sesame role add unrelated");
    const valid = await revisionOfNewToken("secret");
    for (const line of ["put app/x 1", "get app/x"]) await ctl(etcd, `--user ann:secret ${line}`);

    const { auth } = await importFrom(etcd, "--user root:sesame ");
    assertEquals([revoked < auth.revision, auth.revision], [true, valid]);
    const rights = auth.rightsOf(auth.loginOf("ann", true));
    const access = ["app/x", "other"].map((key) => [
      rights.mayRead(encodeUtf8(key), new Uint8Array()),
      rights.mayWrite(encodeUtf8(key), new Uint8Array()),
    ]);
    assertEquals(access, [[true, true], [false, false]]);
  },
);

Deno.test("etcd restores what etcdctl saves from a paged store", { ignore }, async () => {
  const directory = tempDirectory();
  const flags = ["--backend", `sqlite:${directory}/store.db`, "--backend-paged"];
  await using source = await serveBackend(flags);
  await using client = connect(source.clientUrl);
  await Promise.all(
    Array.from({ length: 300 }, (_, i) => client.put(`key/${i}`, `${i}`.padEnd(500))),
  );
  await client.delete({ prefix: "key/1" });
  const { revision } = await client.put("leased", "v", { ttlSeconds: 600 });
  const path = `${directory}/saved`;
  const { code, stderr } = await etcdctl(source.clientUrl, { args: ["snapshot", "save", path] });
  assertEquals(code, 0, stderr);

  await using etcd = new LocalCluster(1, [], ETCD);
  await startFrom(path, etcd);
  for (const at of [revision - 2, revision]) {
    const args = ["get", "--from-key", "a", `--rev=${at}`];
    assertEquals(
      await ctl(etcd, args.join(" ")),
      (await etcdctl(source.clientUrl, { args })).stdout,
    );
  }
  const { lease } = (await client.get("leased"))!;
  assert((await ctl(etcd, `lease timetolive --keys ${lease.toString(16)}`)).includes("[leased]"));
});
