/**
 * The time of a backup and a restore through the library, for a member on files and a store on Deno
 * KV. A backup includes its verification, and a restore the first read of the restored store.
 *
 * deno task bench backups [--megabytes 10,100] [--rounds N]
 *
 * Needs `weed`, which is SeaweedFS.
 */
import { generateIdentity, identityToRecipient } from "age-encryption";
import type * as Bucket from "@kvorum/kvorum/backups/bucket";
import type * as Directory from "@kvorum/kvorum/backups/directory";
import type * as Embedded from "@kvorum/kvorum/embedded";
import type * as Serverless from "@kvorum/kvorum/serverless";
import type * as File from "@kvorum/kvorum/storage/file";
import { BUCKET, KEYS, Seaweedfs } from "../tests/extras/bucket/seaweedfs.ts";
import { flag, integerFlag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { importInstalled } from "./support/installed_library.ts";
import { median } from "./support/median.ts";

const { bucketBackups } = await importInstalled<typeof Bucket>("@kvorum/kvorum/backups/bucket");
const { directoryBackups } = await importInstalled<typeof Directory>(
  "@kvorum/kvorum/backups/directory",
);
const embedded = await importInstalled<typeof Embedded>("@kvorum/kvorum/embedded");
const serverless = await importInstalled<typeof Serverless>("@kvorum/kvorum/serverless");
const { fileLogStore } = await importInstalled<typeof File>("@kvorum/kvorum/storage/file");

const VALUE_BYTES = 10_000;
const WRITER_COUNT = 50;

type Host = Pick<Serverless.LocalStore, "connect" | "backUpIfDue" | typeof Symbol.asyncDispose>;

/** A kind of host, whose data is at a path. */
interface HostKind {
  readonly name: string;
  open(path: string, backup?: Bucket.Backups): Promise<Host>;
  restore(backup: Embedded.BackupSource, path: string): Promise<void>;
}

const HOSTS: readonly HostKind[] = [{
  name: "member",
  async open(path, backup) {
    const timing = { electionTimeoutMs: 150 };
    const member = await embedded.InProcessMember.open({
      storage: fileLogStore(path),
      timing,
      backup,
    });
    await member.ready;
    return member;
  },
  restore: (backup, path) => embedded.restoreMember(backup, { storage: fileLogStore(path) }),
}, {
  name: "Deno KV",
  async open(path, backup) {
    const kv = await Deno.openKv(path);
    const store = await serverless.openStore({ kv, backup });
    return { ...store, [Symbol.asyncDispose]: () => store.close().finally(() => kv.close()) };
  },
  async restore(backup, path) {
    using kv = await Deno.openKv(path);
    await serverless.restoreStore(backup, { kv });
  },
}];

async function fill(kind: HostKind, path: string, keyCount: number): Promise<void> {
  await using host = await kind.open(path);
  await using client = host.connect({ deadlineMs: 60_000 });
  let next = 0;
  await Promise.all(Array.from({ length: WRITER_COUNT }, async () => {
    while (next < keyCount) {
      await client.put(`key/${next++}`, crypto.getRandomValues(new Uint8Array(VALUE_BYTES)));
    }
  }));
}

/** The host begins its first backup once it has opened, and `backUpIfDue` waits for that one. */
async function timeBackup(kind: HostKind, path: string, backup: Bucket.Backups): Promise<number> {
  await using host = await kind.open(path, backup);
  const startMs = performance.now();
  if (await host.backUpIfDue() === null) throw new Error("No backup was due");
  return performance.now() - startMs;
}

async function timeRestore(
  kind: HostKind,
  backup: Bucket.Backups,
  keyCount: number,
): Promise<number> {
  const folder = await Deno.makeTempDir({ dir: scratch });
  try {
    const startMs = performance.now();
    await kind.restore(await backup.read({ identities }), `${folder}/data`);
    await using host = await kind.open(`${folder}/data`);
    await using client = host.connect();
    const { count } = await client.range({ prefix: "key/" }, { countOnly: true });
    if (count !== keyCount) throw new Error(`Restored ${count} of ${keyCount} keys`);
    return performance.now() - startMs;
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function summary(timesMs: readonly number[]): string {
  const [middle, least, most] = [median(timesMs), Math.min(...timesMs), Math.max(...timesMs)]
    .map((ms) => (ms / 1_000).toFixed(2));
  return `${middle} s (${least} to ${most})`;
}

const sizes = flag("megabytes", "10,100").split(",").map(Number);
const rounds = integerFlag("rounds", 3);
const identities = await generateIdentity();
const recipients = await identityToRecipient(identities);
await using resources = new AsyncDisposableStack();
const scratch = await Deno.makeTempDir({ prefix: "kvorum-bench-" });
resources.defer(() => Deno.remove(scratch, { recursive: true }));
const { endpoint } = resources.use(await Seaweedfs.start());
const inBucket = (options: Bucket.BackupOptions) =>
  bucketBackups(`s3://${BUCKET}/${crypto.randomUUID()}`, {
    endpoint,
    credentials: KEYS,
    ...options,
  });
const DESTINATIONS: Record<string, () => Bucket.Backups> = {
  directory: () => directoryBackups(`${scratch}/${crypto.randomUUID()}`),
  bucket: () => inBucket({}),
  "bucket, encrypted": () => inBucket({ recipients }),
};

for (const megabytes of sizes) {
  for (const kind of HOSTS) {
    const keyCount = megabytes * 1e6 / VALUE_BYTES;
    const path = `${scratch}/${crypto.randomUUID()}`;
    await fill(kind, path, keyCount);
    for (const [name, create] of Object.entries(DESTINATIONS)) {
      const [backupsMs, restoresMs]: number[][] = [[], []];
      for (let round = 0; round < rounds; round++) {
        const backup = create();
        backupsMs.push(await timeBackup(kind, path, backup));
        restoresMs.push(await timeRestore(kind, backup, keyCount));
      }
      const title = `${megabytes} MB, ${kind.name}, ${name}`.padEnd(36);
      say(`${title} backup ${summary(backupsMs)}, restore ${summary(restoresMs)}`);
    }
  }
}
