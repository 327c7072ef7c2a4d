import { assert, assertEquals } from "@std/assert";
import { until } from "../support/until.ts";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";

/** The number of leader kills. Each costs an election and a restart. */
const KILLS = 3;

const COMMAND = [...KVORUM.slice(1, -1)];

/** The union of the fields that the commands print. */
interface CommandOutput {
  readonly url: string;
  readonly token: string;
  readonly entries: number;
  readonly sha256: string;
  readonly count: number;
  readonly databases: readonly { readonly entryCount: number }[];
}

/** Runs `kvorum` against the cluster and returns its JSON output. */
async function kvorum(endpoint: string, ...args: string[]): Promise<CommandOutput> {
  const { success, stdout, stderr } = await new Deno.Command(KVORUM[0], {
    args: [...COMMAND, ...args, "--json", "--command-timeout=20s", `--endpoints=${endpoint}`],
  }).output();
  assert(success, new TextDecoder().decode(stderr));
  return JSON.parse(new TextDecoder().decode(stdout));
}

function open({ clientUrl }: { readonly clientUrl: string }, token: string): Promise<Deno.Kv> {
  Deno.env.set("DENO_KV_ACCESS_TOKEN", token);
  return Deno.openKv(`${clientUrl}/kv/shop`);
}

Deno.test("Deno.openKv() neither loses nor repeats a write while leaders are killed", async () => {
  await using cluster = new LocalCluster(3);
  await cluster.start();
  const [steady] = cluster.members;
  const { token, url } = await kvorum(steady.clientUrl, "kv", "create", "shop");
  assertEquals(url, `${steady.clientUrl}/kv/shop`);

  let isDone = false;
  /** The acknowledged counter values, by versionstamp. */
  const counted = new Map<string, number>();
  const count = async (kv: Deno.Kv) => {
    while (!isDone) {
      const { value, versionstamp } = await kv.get<number>(["count"]);
      const next = (value ?? 0) + 1;
      const done = await kv.atomic().check({ key: ["count"], versionstamp })
        .set(["count"], next).commit();
      if (done.ok) counted.set(done.versionstamp, next);
    }
  };
  /**
   * A sum has no checks, so it is exact only if Deno never retries it. Its member is never killed.
   */
  let summed = 0n;
  const sum = async (kv: Deno.Kv) => {
    while (!isDone) {
      await kv.atomic().sum(["sum"], 1n).commit();
      summed++;
    }
  };
  /** The watched value must never decrease, even across reconnects. */
  let seen = 0;
  const watch = async (kv: Deno.Kv) => {
    for await (const [{ value }] of kv.watch<[number]>([["count"]])) {
      assert((value ?? 0) >= seen, `${value} after ${seen}`);
      seen = value ?? 0;
      if (isDone && seen >= counted.size) return;
    }
  };
  const stores: Deno.Kv[] = [];
  for (const member of cluster.members) stores.push(await open(member, token));
  const programs = [...stores.map(count), sum(stores[0]), watch(stores[1])];
  for (let kills = 0; kills < KILLS; kills++) {
    const before = counted.size;
    await until(() => counted.size > before + 20);
    const leader = await cluster.leader();
    if (leader === steady) {
      // A transfer is abandoned if its target stalls. The next round then finds the same leader.
      const status = await cluster.members[1].call("/v3/maintenance/status", {});
      const targetID = status?.header.member_id;
      await steady.call("/v3/maintenance/transfer-leadership", { targetID });
      kills--;
      continue;
    }
    const lines = leader.lines.length;
    await leader.end("SIGKILL");
    const during = counted.size;
    await until(() => counted.size > during + 5);
    leader.start();
    await leader.line("ready to serve", lines);
  }
  isDone = true;
  await stores[0].set(["count"], 1_000_000);
  await Promise.all(programs);

  const inOrder = [...counted].sort(([a], [b]) => a < b ? -1 : 1).map(([, number]) => number);
  inOrder.forEach((number, i) => assert(i === 0 || number > inOrder[i - 1], `${number} twice`));
  assertEquals((await stores[0].get<Deno.KvU64>(["sum"])).value?.value, summed);
  for (const kv of stores) kv.close();
});

Deno.test("kvorum kv imports and exports databases, and resumes a partial copy", async () => {
  await using cluster = new LocalCluster(1);
  await cluster.start();
  const [{ clientUrl }] = cluster.members;
  const directory = await Deno.makeTempDir();
  const [from, to] = [`${directory}/from`, `${directory}/to`];
  {
    using kv = await Deno.openKv(from);
    for (let i = 0; i < 700; i++) await kv.set(["item", i], { i, big: 2n ** 70n });
    await kv.set(["hits"], new Deno.KvU64(7n));
  }
  await kvorum(clientUrl, "kv", "create", "shop");
  const imported = await kvorum(clientUrl, "kv", "import", "shop", from);
  assertEquals(imported.entries, 701);
  {
    using kv = await Deno.openKv(to);
    for (let i = 0; i < 300; i++) await kv.set(["item", i], { i, big: 2n ** 70n });
    await kv.set(["hits"], new Deno.KvU64(7n));
  }
  const exported = await kvorum(clientUrl, "kv", "export", "shop", to, "--resume");
  assertEquals(exported, imported);
  const { databases } = await kvorum(clientUrl, "kv", "list");
  assertEquals(databases[0].entryCount, 701);
  await kvorum(clientUrl, "kv", "drop", "shop");
  assertEquals((await kvorum(clientUrl, "get", "", "--prefix", "--count-only")).count, 0);
  await Deno.remove(directory, { recursive: true });
});
