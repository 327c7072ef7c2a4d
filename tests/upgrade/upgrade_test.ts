import { assert, assertEquals, assertRejects } from "@std/assert";
import { SeededPrng } from "../../src/base/prng.ts";
import { connect } from "../../src/client/mod.ts";
import { PLATFORM_CLOCK } from "../../src/platform/clock.ts";
import { chaos } from "../chaos/chaos.ts";
import { copyTree, mutate, sourceOf } from "../simulator/mutants/mutant_source.ts";
import { KVORUM, LocalCluster, type Program } from "../support/local_cluster.ts";
import { SOURCE_COMMAND } from "../support/server_runtime.ts";
import { until } from "../support/until.ts";
import { COMMANDS_LEVEL, LEVEL } from "../../src/base/level.ts";
import { Member } from "../../src/backend/member/member.ts";
import { openStorage } from "../../src/server/serve/data/data_directory.ts";
import { REMINDED } from "../chaos/reminders.ts";
import { onceCapable } from "./once_capable.ts";
import { cachedRelease, hasHistory, LEVEL_2, PREVIOUS, RELEASES } from "./releases.ts";
import { hashOf, replace } from "./rolling.ts";

/** Low enough that restarted members receive both entries and snapshots from the other release. */
const FLAGS = ["--snapshot-count", "300", "--snapshot-catchup-entries", "20"];

/** Raises a data directory to the newest feature level, as the first use of a new feature would. */
async function reachNewestLevel(dataDir: string): Promise<void> {
  const member = await Member.open({
    storage: await openStorage("file", dataDir),
    clock: PLATFORM_CLOCK,
    prng: new SeededPrng(1),
    bootstrap: () => Promise.reject(new Error("Cannot begin anew: there is data")),
    attributes: { name: "n1", clientUrls: [] },
    connect: () => ({ start() {}, send() {}, setPeers() {}, close: () => Promise.resolve() }),
  });
  await member.reachLevel(COMMANDS_LEVEL);
  await member.close();
}

Deno.test({
  name: "an older release leaves newer data untouched and explains why it exits",
  ignore: !hasHistory,
  fn: async () => {
    const before = await cachedRelease(LEVEL_2);
    await using cluster = new LocalCluster(1, ["--storage", "file"], before.program);
    await cluster.start();
    const [member] = cluster.members;
    assert(await member.call("/v3/kv/put", { key: btoa("key"), value: btoa("kept") }) !== null);
    await member.end("SIGTERM");
    await reachNewestLevel(cluster.dataDir(member));

    member.start();
    assert((await member.exited()).code !== 0);
    await member.line("Start the version of Kvorum that wrote it", 0);
    member.start(KVORUM);
    await member.line("serving client traffic", member.lines.length);
    await using client = connect([member.clientUrl]);
    assertEquals((await client.get("key"))?.text(), "kept");
  },
});

/** A copy of this checkout in which adding a user requires the newest feature level. */
async function programWithNewFeature(dir: string): Promise<Program> {
  await copyTree(dir);
  const file = "proto/command.ts";
  const search = "const LEVELS: { readonly [K in CommandKind]?: number } = {";
  const replace = `${search}\n  [CommandKind.Auth]: ${LEVEL},`;
  const mutant = { name: "users need a level", file, search, replace };
  await Deno.writeTextFile(`${dir}/src/${file}`, mutate(sourceOf(mutant), mutant));
  const [deno, ...args] = SOURCE_COMMAND;
  return [deno, ...args.slice(0, -1), `${dir}/src/server/main.ts`, "serve"];
}

Deno.test({
  name: "A new feature waits until every member supports it, and then prevents a rollback",
  ignore: !hasHistory,
  fn: async () => {
    const before = await cachedRelease(RELEASES[PREVIOUS]);
    const dir = await Deno.makeTempDir({ prefix: "kvorum-newcomer-" });
    const program = await programWithNewFeature(dir);
    await using cluster = new LocalCluster(3, ["--storage", "file"], before.program);
    await cluster.start();
    const [first, second, last] = cluster.members;
    const addUser = async () => {
      const body = JSON.stringify({ name: "ann", options: { no_password: true } });
      const response = await fetch(`${first.clientUrl}/v3/auth/user/add`, { method: "POST", body });
      const { message } = await response.json();
      if (message !== undefined) throw new Error(message);
    };
    for (const member of [first, second]) await replace(member, program);
    // The line also names n2 if that member stalls for two seconds.
    await until(async () => {
      assertEquals((await assertRejects(addUser, Error)).message, "etcdserver: not capable");
      return first.lines.some((line) => line.includes("no support confirmed by n3"));
    });
    assert(await first.call("/v3/kv/put", { key: "YQ==" }) !== null);
    await replace(last, program);
    await onceCapable(addUser);
    await last.line("raised the cluster's level");

    assertEquals((await last.end("SIGTERM")).code, 0);
    last.start(before.program);
    assert((await last.exited()).code !== 0);
    assert(await first.call("/v3/kv/put", { key: "YQ==" }) !== null);
    await Deno.remove(dir, { recursive: true });
  },
});

/** The chaos counters that a run without an outage may report. */
const EXPECTED_COUNTERS = new Set([
  ...REMINDED,
  "calls inside a permit",
  "calls inside the lock",
  "jobs done",
  "locks held",
  "scheduled runs",
  "watched revisions",
  "writes",
  "reads",
  "increments",
  "elections won",
  "expired keys",
  "mirror updates",
  "priority jobs done",
  "failed attempts",
  "dead letters",
  "leaderships",
  "permits",
  "refused permits",
  "transactions",
  "tryLock acquired",
  "tryLock busy",
  "plain jobs enqueued",
  "delayed jobs enqueued",
  "invalid jobs enqueued",
  "fatal jobs enqueued",
  "deduplicated jobs enqueued",
  "deduplicated jobs rejected",
  "transactional jobs enqueued",
  "transactional jobs rejected",
  "jobs not retried",
  "worker crashes",
  "graceful stops",
  "closes while holding",
]);

Deno.test({
  name:
    `A cluster serves through a rolling upgrade from ${PREVIOUS}, a rollback and another upgrade`,
  ignore: !hasHistory,
  fn: async () => {
    const before = await cachedRelease(RELEASES[PREVIOUS]);
    await using cluster = new LocalCluster(3, FLAGS, before.program);
    await cluster.start();
    const { members } = cluster;
    const open = () => connect(members.map(({ clientUrl }) => clientUrl));
    await using truth = open();
    const ground = { clock: PLATFORM_CLOCK, prng: new SeededPrng(1), links: [], connect: open };
    const scenario = async () => {
      for (const program of [KVORUM, before.program, KVORUM]) {
        for (const member of members) await replace(member, program);
      }
    };
    const { violations, failures, counts } = await chaos(ground, { scenario, truth });
    assertEquals(violations, []);
    assertEquals([...failures], []);
    for (const what of ["locks held", "watched revisions", "writes"]) {
      assert(counts.has(what), `${[...counts]}`);
    }
    // Any other counter means a failure or a loss.
    assertEquals([...counts.keys()].filter((what) => !EXPECTED_COUNTERS.has(what)), []);

    const { revision } = await truth.put("last", "");
    const hashes = await Promise.all(members.map((member) => hashOf(member, revision)));
    assertEquals(new Set(hashes).size, 1, `${hashes}`);
  },
});
