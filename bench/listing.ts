/**
 * The time that etcd's Go client takes to list a busy store in pages, on Kvorum and on etcd.
 *
 * deno task bench listing [--etcd PATH] [--keys N] [--members N] [--rounds N]
 *
 * Each cluster has default settings, three members and 300,000 keys, unless a flag says otherwise.
 * Kvorum and etcd alternate for five rounds, after one that is discarded. Needs Go and etcd
 * (default: the one on PATH).
 *
 * Etcd's Go client reads a prefix as `kube-apiserver` does: in pages of 500 keys, all at the
 * revision of the first page. It sends its requests to the members in turn, and checks the count of
 * every page. Values have 256 bytes. The same client starts 200 writes a second, also while earlier
 * ones wait. They create, change and delete keys in equal shares, at random places in the prefix.
 * Both clusters stay up for all rounds and keep their history, and the first round is discarded.
 */
import { ETCD, KVORUM, LocalCluster, type Program } from "../tests/support/local_cluster.ts";
import { flag, integerFlag } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { buildGenerator } from "./support/go_load.ts";
import { compared } from "./support/ratios.ts";

/** The result of one listing. */
interface Listing {
  readonly seconds: number;
  /** The writes that completed meanwhile. */
  readonly writesPerSecond: number;
}

const keyCount = integerFlag("keys", 300_000);
const memberCount = integerFlag("members", 3);
const roundCount = integerFlag("rounds", 5);
const [defaultEtcdPath, ...etcdFlags] = ETCD;

await using cleanup = new AsyncDisposableStack();
const directory = Deno.makeTempDirSync({ prefix: "kvorum-listing-" });
cleanup.defer(() => Deno.removeSync(directory, { recursive: true }));
const generator = `${directory}/listing`;
await buildGenerator(generator, "./listing");

/** Runs the Go program on a cluster, and returns its output. */
async function run({ members }: LocalCluster, ...flags: string[]): Promise<string> {
  const endpoints = members.map(({ clientUrl }) => clientUrl).join();
  const args = ["-endpoints", endpoints, "-keys", `${keyCount}`, ...flags];
  const { code, stdout } = await new Deno.Command(generator, { args, stderr: "inherit" }).output();
  if (code !== 0) throw new Error(`The Go program exited with code ${code}`);
  return new TextDecoder().decode(stdout);
}

async function startFilled(program: Program): Promise<LocalCluster> {
  const cluster = cleanup.use(new LocalCluster(memberCount, [], program));
  await cluster.start();
  await run(cluster, "-fill");
  return cluster;
}

const clusters = {
  kvorum: await startFilled([...KVORUM, "--storage", "file"]),
  etcd: await startFilled([flag("etcd", defaultEtcdPath), ...etcdFlags]),
};
const listings = { kvorum: [] as Listing[], etcd: [] as Listing[] };
const names = ["kvorum", "etcd"] as const;
for (let round = 0; round <= roundCount; round++) {
  for (const name of round % 2 === 0 ? names : names.toReversed()) {
    const listing = JSON.parse(await run(clusters[name]));
    // The first round warms up the compiler and the caches.
    if (round > 0) listings[name].push(listing);
  }
}

const compare = (figure: keyof Listing, digits: number) =>
  compared(listings.etcd.map((it) => it[figure]), listings.kvorum.map((it) => it[figure]), digits);
say(`${keyCount} keys on ${memberCount} members, etcd / Kvorum, median of ${roundCount}`);
say(`Seconds   ${compare("seconds", 2)}`);
say(`Writes/s  ${compare("writesPerSecond", 0)}`);
