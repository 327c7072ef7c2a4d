import { assertEquals, assertStringIncludes } from "@std/assert";
import { LEVEL } from "../../src/base/level.ts";
import { connect, status } from "../../src/client/mod.ts";
import { processEnvironment } from "../../src/server/flags/environment.ts";
import { parseServeOptions } from "../../src/server/flags/serve_flags.ts";
import { runKvorum } from "../support/kvorum_command.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { tempDirectory } from "../support/temp_directory.ts";

const TOO_LOW = "--feature-level is 5, but it cannot keep the store below feature level 7";
const IGNORED = "KVORUM_FEATURE_LEVEL is ignored: pass --feature-level";

Deno.test("a member warns of a low --feature-level, and rises above it", async () => {
  await using cluster = new LocalCluster(1, ["--feature-level=5"]);
  await cluster.start();
  const [member] = cluster.members;
  await member.line(TOO_LOW);
  await member.line("raised the cluster's level");
  await using client = connect(member.clientUrl);
  assertEquals((await status(client)).level, LEVEL);
});

Deno.test("a command warns of a pin that has no effect", async () => {
  const backend = `--backend=sqlite:${tempDirectory()}/store.db`;
  const warnings = async (flags: string[], env = {}) =>
    (await runKvorum("deno", ["lock", backend, ...flags, "job", "true"], env)).stderr;
  assertStringIncludes(await warnings([], { KVORUM_FEATURE_LEVEL: "5" }), IGNORED);
  assertStringIncludes(await warnings(["--feature-level=5"]), TOO_LOW);
  assertEquals(await warnings([`--feature-level=${LEVEL}`]), "");
});

Deno.test("parseServeOptions() warns of KVORUM_FEATURE_LEVEL", async () => {
  Deno.env.set("KVORUM_FEATURE_LEVEL", "5");
  try {
    assertEquals((await parseServeOptions([], processEnvironment())).notes, [{ msg: IGNORED }]);
  } finally {
    Deno.env.delete("KVORUM_FEATURE_LEVEL");
  }
});
