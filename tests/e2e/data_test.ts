import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { EntryKind } from "../../src/core/raft/entry.ts";
import { ctl } from "../../src/server/cli/ctl.ts";
import { openStorage } from "../../src/server/serve/data/data_directory.ts";
import { FakeTerminal } from "../server/cli/fake_terminal.ts";
import { LocalCluster } from "../support/local_cluster.ts";

interface DataResult {
  readonly code: number;
  readonly facts: Record<string, unknown>;
  readonly stderr: string;
}

/** Runs `kvorum data --json` in this process. */
async function data(...args: string[]): Promise<DataResult> {
  const terminal = new FakeTerminal();
  const code = await ctl(["data", "--json", ...args], terminal);
  const facts = terminal.text === "" ? {} : JSON.parse(terminal.text);
  return { code, facts, stderr: terminal.stderr };
}

/** Restarts all members and waits until each serves. */
async function restart({ members }: LocalCluster): Promise<void> {
  await Promise.all(members.map((member) => {
    const from = member.lines.length;
    member.start();
    return member.line("ready to serve", from);
  }));
}

const key = btoa("key");

Deno.test("kvorum data cuts entries that no member can read, and the cluster resumes", async () => {
  await using cluster = new LocalCluster(3, ["--storage", "deno-kv"]);
  await cluster.start();
  const [first] = cluster.members;
  for (const value of ["1", "2", "3"]) {
    await first.call("/v3/kv/put", { key, value: btoa(value) });
  }
  const before = await first.call("/v3/kv/range", { key });
  await Promise.all(cluster.members.map((member) => member.end("SIGTERM")));
  // Appends commands that only a newer release would understand.
  const lastIndexes = await Promise.all(cluster.members.map(async (member) => {
    const storage = await openStorage("deno-kv", cluster.dataDir(member));
    const { entries, hardState } = await storage.open();
    const last = entries.at(-1)!;
    await storage.append({
      hardState,
      entries: [1, 2].map((more) => ({
        index: last.index + more,
        term: last.term,
        kind: EntryKind.Command,
        data: Uint8Array.of(99, 1, 2, 3),
      })),
    });
    await storage.close();
    return last.index;
  }));

  const directory = cluster.dataDir(first);
  first.start();
  assertEquals((await first.exited()).code, 1);
  assertStringIncludes(first.lines.at(-1)!, "kvorum data");
  const from = `${lastIndexes[0] + 1}`;
  const inspected = await data(directory);
  assertEquals([inspected.code, inspected.facts.readableThrough], [1, lastIndexes[0]]);
  assertEquals([inspected.facts.name, inspected.facts.members], ["n1", ["n1", "n2", "n3"]]);
  assertEquals(inspected.facts.keys, 1);
  assertStringIncludes(String(inspected.facts.problem), `cannot read entry ${from}`);
  assertStringIncludes(String(inspected.facts.advice), `--cut-from ${from}`);

  const refused = await data(directory, "--cut-from", from);
  assertEquals(
    [refused.code, refused.facts.entries, refused.facts.kinds],
    [1, 2, [
      "2 unreadable",
    ]],
  );
  assertStringIncludes(refused.stderr, "Nothing was changed. The cluster relies on");
  assertEquals((await data(directory)).facts, inspected.facts);
  for (const [i, member] of cluster.members.entries()) {
    const args = [cluster.dataDir(member), "--cut-from", `${lastIndexes[i] + 1}`, "--confirm"];
    const { code, facts, stderr } = await data(...args);
    assertEquals([code, stderr], [0, ""]);
    // The original data is kept in a backup directory.
    assertEquals((await data(String(facts.keptIn))).facts.readableThrough, lastIndexes[i]);
    assertEquals((await data(cluster.dataDir(member))).code, 0);
  }
  await restart(cluster);
  const after = await first.call<{ kvs: unknown }>("/v3/kv/range", { key });
  assertEquals(after?.kvs, (before as { kvs: unknown }).kvs);
  assert(await first.call("/v3/kv/put", { key, value: btoa("4") }) !== null);
});

Deno.test("kvorum data discards corrupted records only with --confirm", async () => {
  await using cluster = new LocalCluster(1, ["--storage", "file"]);
  await cluster.start();
  const [member] = cluster.members;
  const inUse = await data(cluster.dataDir(member)).catch((error) => error);
  assertStringIncludes(String(inUse), "another process is using it");
  for (let i = 0; i < 9; i++) await member.call("/v3/kv/put", { key, value: btoa(`${i}`) });
  await member.end("SIGTERM");
  const directory = cluster.dataDir(member);
  const log = `${directory}/log/log-000000000001`;
  const bytes = await Deno.readFile(log);
  bytes[bytes.findLastIndex((byte) => byte !== 0) >> 1] ^= 1;
  await Deno.writeFile(log, bytes);
  const { code, facts } = await data(directory);
  assertEquals(code, 1);
  assertStringIncludes(String(facts.problem), "is corrupted");
  const from = `${Number(facts.readableThrough) + 1}`;
  assertStringIncludes(
    (await data(directory, "--cut-from", from)).stderr,
    "may have been acknowledged to clients",
  );
  assertStringIncludes((await data(directory, "--cut-from", "99")).stderr, "--cut-from must be");
  assertEquals((await data(directory, "--cut-from", from, "--confirm")).code, 0);
  await restart(cluster);
  const found = await member.call<{ kvs: { value: string }[] }>("/v3/kv/range", { key });
  assert(Number(atob(found!.kvs[0].value)) < 8);
});

Deno.test("kvorum data saves a surviving member's data as a restorable snapshot", async () => {
  await using cluster = new LocalCluster(3, ["--storage", "file"]);
  await cluster.start();
  const [last] = cluster.members;
  for (let i = 0; i < 9; i++) await last.call("/v3/kv/put", { key, value: btoa(`${i}`) });
  await Promise.all(cluster.members.map((member) => member.end("SIGKILL")));
  const directory = cluster.dataDir(last);
  const path = `${directory}.snapshot`;
  const { code, facts } = await data(directory, "--snapshot", path);
  assertEquals([code, facts.savedTo, facts.keys], [0, path, 1]);

  const restored = `${directory}.restored`;
  const terminal = new FakeTerminal();
  const args = [
    "--data-dir",
    restored,
    "--storage",
    "file",
    "--name",
    "default",
    "--bump-revision=0",
  ];
  assertEquals(await ctl(["snapshot", "restore", path, ...args], terminal), 0, terminal.stderr);
  const { revision, keys, members } = (await data(restored)).facts;
  assertEquals([revision, keys, members], [facts.revision, 1, ["default"]]);
});

Deno.test("kvorum data shows the last entry when the snapshot covers the whole log", async () => {
  await using cluster = new LocalCluster(1, []);
  await cluster.start();
  const [member] = cluster.members;
  await member.call("/v3/kv/put", { key, value: btoa("1") });
  await member.call("/v3/maintenance/defragment", {});
  const { raftIndex, raftTerm } = await member.call("/v3/maintenance/status", {});
  await member.end("SIGKILL");
  const { snapshotIndex, lastEntry, lastTerm } = (await data(cluster.dataDir(member))).facts;
  assertEquals([snapshotIndex, lastEntry, lastTerm], [raftIndex, raftIndex, raftTerm].map(Number));
});
