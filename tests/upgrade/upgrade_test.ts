import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { SeededPrng } from "../../src/base/prng.ts";
import { connect, status } from "../../src/client/mod.ts";
import { PLATFORM_CLOCK } from "../../src/platform/clock.ts";
import { chaos } from "../chaos/chaos.ts";
import { KVORUM, LocalCluster } from "../support/local_cluster.ts";
import { kvorumOutput } from "../support/kvorum_command.ts";
import { until } from "../support/until.ts";
import { LEVEL_BEFORE } from "../../src/base/level.ts";
import { REMINDED } from "../chaos/reminders.ts";
import { cachedRelease, hasHistory, LEVEL_2, PREVIOUS, RELEASES } from "./releases.ts";
import { foundedByOlderRelease, FOUNDING_LEVEL, hashOf, replace } from "./rolling.ts";

/** Low enough that restarted members receive both entries and snapshots from the other release. */
const FLAGS = ["--snapshot-count", "300", "--snapshot-catchup-entries", "20"];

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
    member.start(KVORUM);
    await member.line("raised the cluster's level", member.lines.length);
    await member.end("SIGTERM");

    member.start(before.program);
    assert((await member.exited()).code !== 0);
    await member.line("Start the version of Kvorum that wrote it", 0);
    member.start(KVORUM);
    await member.line("serving client traffic", member.lines.length);
    await using client = connect([member.clientUrl]);
    assertEquals((await client.get("key"))?.text(), "kept");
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
    await using cluster = await foundedByOlderRelease(FLAGS);
    const { members } = cluster;
    const open = () => connect(members.map(({ clientUrl }) => clientUrl));
    await using truth = open();
    const ground = { clock: PLATFORM_CLOCK, prng: new SeededPrng(1), links: [], connect: open };
    const level = async () => (await status(truth)).level;
    const scenario = async () => {
      const [last, ...others] = members;
      for (const member of others) await replace(member, KVORUM);
      const report = await kvorumOutput("deno", "doctor", "--endpoints", last.clientUrl);
      assertStringIncludes(report, `It waits for ${last.name} (runs ${PREVIOUS})`);
      assertEquals(await level(), FOUNDING_LEVEL);
      await replace(last, KVORUM);
      await until(async () => await level() === LEVEL_BEFORE);
      for (const program of [before.program, KVORUM]) {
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
