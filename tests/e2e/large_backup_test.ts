import { assert, assertEquals } from "@std/assert";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { connect, lock, status } from "../../src/client/mod.ts";
import { BUCKET, Seaweedfs } from "../extras/bucket/seaweedfs.ts";
import { NO_AWS } from "../support/no_aws.ts";
import { lacks } from "../support/programs.ts";
import { ShapedLink } from "../support/shaped_link.ts";
import { sleep } from "../support/sleep.ts";
import { sized } from "../support/size.ts";
import { TcpProxy } from "../support/tcp_proxy.ts";
import { BOOTSTRAP, machines, runOn } from "./documented_commands.ts";
import { savedBackups } from "./saved_backups.ts";

const MEBIBYTES = sized(9, 1_024);
/** Either size takes over the 30 s that a bucket's other requests get; the small one per part. */
const BYTES_PER_SECOND = sized(250_000, 12_500_000);

Deno.test(`a backup of ${MEBIBYTES} MiB over a slow link costs no call, lock or leadership`, {
  ignore: lacks("weed"),
}, async () => {
  await using s3 = await Seaweedfs.start();
  const link = new ShapedLink({ name: "slow", roundTripMs: 80, bytesPerSecond: BYTES_PER_SECOND });
  await using proxy = new TcpProxy(s3.endpoint, link);
  await using all = machines(3);
  const [first, ...others] = all;
  const identity = await generateIdentity();
  Deno.writeTextFileSync(`${first.dir}/key`, identity);
  const destination = `s3://${BUCKET}/large`;
  Object.assign(first.env, NO_AWS, s3.variables(proxy.url), {
    ETCD_BACKUP: destination,
    ETCD_BACKUP_INTERVAL: "1s",
    ETCD_BACKUP_RECIPIENT: await identityToRecipient(identity),
  });
  // The bucket is down until the store is full.
  proxy.refuses = true;
  await runOn(all, BOOTSTRAP);
  await using client = connect(first.url, { deadlineMs: 60_000 });
  for (let at = 0; at < MEBIBYTES; at++) {
    await client.put(`${at}`, new Uint8Array(2 ** 20).fill(at));
  }
  const { memberId, leader } = await status(client);
  if (leader !== memberId) {
    const targetID = String(memberId);
    await Promise.all(
      others.map(({ server }) => server.call("/v3/maintenance/transfer-leadership", { targetID })),
    );
  }
  const { raftTerm, isLeader } = await status(client);
  assert(isLeader);

  proxy.refuses = false;
  await lock(client, "job", async ({ signal }) => {
    while (savedBackups(first.server).length === 0) {
      await client.put("during", "", { signal });
      await sleep(100);
    }
  });
  assertEquals((await status(client)).raftTerm, raftTerm);
  const [{ path, revision, bytes }] = savedBackups(first.server);
  assert(bytes > MEBIBYTES * 2 ** 20);
  await Promise.all(all.map((machine) => machine.kill()));
  Object.assign(first.env, s3.variables());
  const facts = JSON.parse(await first.run(`kvorum snapshot status ${path} --identity key --json`));
  assertEquals(facts.revision, revision);
  assert(facts.keys >= MEBIBYTES);
});
