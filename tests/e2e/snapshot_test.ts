import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { freePorts } from "../support/free_ports.ts";
import { runKvorum } from "../support/kvorum_command.ts";
import { LocalCluster, ServerProcess } from "../support/local_cluster.ts";
import { SERVER_RUNTIME } from "../support/server_runtime.ts";
import { tempDirectory } from "../support/temp_directory.ts";

/** Runs `kvorum snapshot …` to completion. */
async function snapshot(...args: string[]): Promise<{ code: number; output: string }> {
  const { code, stdout, stderr } = await runKvorum(SERVER_RUNTIME, ["snapshot", ...args]);
  return { code, output: stdout + stderr };
}

interface RangeResponse {
  readonly header: { readonly revision: string; readonly cluster_id: string };
  readonly kvs: readonly { readonly key: string; readonly value: string }[];
}

const ALL = { key: btoa("\0"), range_end: btoa("\0") };

Deno.test("kvorum snapshot saves a running cluster, and restores a new one from the file", async () => {
  const dir = tempDirectory();
  const file = `${dir}/copy.snap`;
  let expected: RangeResponse | null;
  {
    await using cluster = new LocalCluster(1, ["--storage", "memory"]);
    await cluster.start();
    const [server] = cluster.members;
    for (let i = 0; i < 30; i++) {
      await server.call("/v3/kv/put", {
        key: btoa(`key ${i % 9}`),
        value: btoa(`${i}`.repeat(9)),
      });
    }
    await server.call("/v3/kv/compaction", { revision: "12" });
    expected = await server.call<RangeResponse>("/v3/kv/range", ALL);
    const saved = await snapshot("save", file, "--endpoints", server.clientUrl);
    assertEquals(saved.code, 0, saved.output);
  }
  const { size, mode } = await Deno.stat(file);
  assertEquals(size % 512, 32);
  if (mode !== null) assertEquals(mode & 0o777, 0o600, "it holds all data");
  const status = await snapshot("status", file);
  assertStringIncludes(status.output, "revision   31\nkeys       9\n");

  const ports = freePorts(4).map((port) => `http://127.0.0.1:${port}`);
  const members = ["a", "b"].map((name, i) => ({
    name,
    storage: ["file", "deno-kv"][i],
    client: ports[2 * i],
    peer: ports[2 * i + 1],
  }));
  const cluster = members.map(({ name, peer }) => `${name}=${peer}`).join();
  const flagsOf = ({ name, storage, peer }: typeof members[number]) => {
    const flags = ["--name", name, "--data-dir", `${dir}/${name}`, "--storage", storage];
    flags.push("--initial-cluster", cluster, "--initial-advertise-peer-urls", peer);
    flags.push("--initial-cluster-token", "restored");
    return flags;
  };
  const servers = await Promise.all(members.map(async (member) => {
    const { name, client, peer } = member;
    const flags = flagsOf(member);
    const restored = await snapshot("restore", file, ...flags);
    assertEquals(restored.code, 0, restored.output);
    const again = await snapshot("restore", file, ...flags);
    assertStringIncludes(again.output, `The data directory ${dir}/${name} is not empty`);
    const urls = ["--listen-client-urls", client, "--advertise-client-urls", client];
    return new ServerProcess(name, client, [...flags, ...urls, "--listen-peer-urls", peer]);
  }));
  await using cleanup = new AsyncDisposableStack();
  for (const server of servers) {
    server.start();
    cleanup.defer(async () => {
      if (server.isRunning) await server.end("SIGKILL");
    });
  }
  await Promise.all(servers.map((server) => server.line("ready to serve")));
  const revisions = new Set();
  for (const server of servers) {
    const found = await server.call<RangeResponse>("/v3/kv/range", ALL);
    assertEquals(found?.kvs, expected?.kvs);
    revisions.add(found?.header.revision);
    assert(Number(found?.header.revision) > Number(expected?.header.revision) + 1e9);
    assert(found?.header.cluster_id !== expected?.header.cluster_id);
  }
  assertEquals(revisions.size, 1, "The members agree on the revision that they skip to");
  const put = await servers[0].call("/v3/kv/put", { key: btoa("key 1"), value: btoa("new") });
  assert(put !== null);
  const old = await servers[1].call<RangeResponse>("/v3/kv/range", {
    key: btoa("key 1"),
    revision: "31",
  });
  assertEquals(old?.kvs[0].value, btoa("28".repeat(9)));

  // A member that is restored again must not start: a majority of such members could roll back
  // newer writes.
  const [, lost] = servers;
  await lost.end("SIGTERM");
  await Deno.remove(`${dir}/b`, { recursive: true });
  assertEquals((await snapshot("restore", file, ...flagsOf(members[1]))).code, 0);
  lost.start();
  assertEquals((await lost.exited()).code, 1);
  assertStringIncludes(lost.lines.at(-1)!, "its data is missing");
  await servers[0].end("SIGTERM");
});

Deno.test("kvorum snapshot reports corrupted files and invalid arguments", async () => {
  const dir = tempDirectory();
  const file = `${dir}/copy.snap`;
  {
    await using cluster = new LocalCluster(1, ["--storage", "memory"]);
    await cluster.start();
    await snapshot("save", file, "--endpoints", cluster.members[0].clientUrl);
  }
  const bytes = await Deno.readFile(file);
  bytes[bytes.length >> 1] ^= 1;
  await Deno.writeFile(file, bytes);
  const unreachable = `http://127.0.0.1:${freePorts(1)[0]}`;
  const cases: [string[], string][] = [
    [["status", file], `The snapshot ${file} is corrupted`],
    [["restore", file, "--data-dir", `${dir}/data`], `The snapshot ${file} is corrupted`],
    [["status", `${dir}/none`], `Cannot read the snapshot ${dir}/none`],
    [
      [
        "save",
        file,
        "--endpoints",
        unreachable,
        "--command-timeout=100ms",
      ],
      "Check --endpoints",
    ],
    [
      ["save", "/dev/null/no", "--endpoints", unreachable],
      "Cannot write /dev/null/no: a file exists",
    ],
    [["save", `${dir}/no/file`, "--endpoints", unreachable], "Cannot save the snapshot to"],
    [["restore", file, "--storage", "memory"], "--storage memory keeps nothing"],
    [["copy", file], "Usage: kvorum snapshot save|status|salvage|restore"],
    [["save"], "Usage: kvorum snapshot save FILE"],
  ];
  for (const [args, expected] of cases) {
    const { code, output } = await snapshot(...args);
    assertEquals(code, 1);
    assertStringIncludes(output, expected);
  }
  const namesIn = (path) => [...Deno.readDirSync(path)].map(({ name }) => name).sort();
  assertEquals([namesIn(dir), namesIn(`${dir}/data`)], [["copy.snap", "data"], ["restoring"]]);
});
