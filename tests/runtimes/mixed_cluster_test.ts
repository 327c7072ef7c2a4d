/** Members on different runtimes in one cluster, and data that moves between runtimes. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { connect } from "../../src/client/mod.ts";
import type { RuntimeName } from "../../src/server/runtime/runtime.ts";
import { sourceFiles } from "../../tools/source_files.ts";
import { Authority, writeFiles } from "../support/certificate_authority.ts";
import { kvorumOutput, runKvorum } from "../support/kvorum_command.ts";
import { LocalCluster, type Program } from "../support/local_cluster.ts";
import { kvorumCommand } from "../support/server_runtime.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { runtimesIgnored as ignore } from "./runtimes.ts";

const RUNTIMES: readonly RuntimeName[] = ["deno", "node", "bun"];

async function serveOn(runtime: RuntimeName): Promise<Program> {
  return [...await kvorumCommand(runtime), "serve"];
}

Deno.test(
  "a Deno, Node.js and Bun cluster keeps every write while each member is killed and changes its runtime",
  {
    ignore,
  },
  async () => {
    const authority = await Authority.create("test");
    const tls = await writeFiles(tempDirectory(), await authority.issue(), authority);
    await using cluster = new LocalCluster(3, [
      "--peer-cert-file",
      tls.certFile,
      `--peer-key-file=${tls.keyFile}`,
      `--peer-trusted-ca-file=${tls.trustedCaFile}`,
      "--peer-client-cert-auth",
      // A restarted member then catches up from a snapshot that another runtime wrote.
      "--snapshot-count=40",
      "--snapshot-catchup-entries=10",
    ]);
    const members = cluster.members;
    const programs = await Promise.all(RUNTIMES.map(serveOn));
    members.forEach((member, i) => member.start(programs[i]));
    await Promise.all(members.map((member) => member.line("ready to serve")));

    const urls = members.map(({ clientUrl }) => clientUrl);
    await using client = connect(urls, { deadlineMs: 60_000 });
    const acknowledged: string[] = [];
    let isDone = false;
    const writers = Promise.all([0, 1, 2].map(async (writer) => {
      for (let i = 0; !isDone; i++) {
        await client.put(`key/${writer}/${i}`, "x".repeat(i % 20 * 1_000));
        acknowledged.push(`key/${writer}/${i}`);
      }
    }));
    const moreWrites = () => {
      const target = acknowledged.length + 100;
      return Promise.race([writers, until(() => acknowledged.length >= target)]);
    };
    try {
      for (const [i, member] of members.entries()) {
        await moreWrites();
        await member.end("SIGKILL");
        await moreWrites();
        const from = member.lines.length;
        member.start(programs[(i + 1) % programs.length]);
        await member.line("ready to serve", from);
      }
    } finally {
      isDone = true;
      await writers;
    }
    for (const url of urls) {
      await using reader = connect(url, { deadlineMs: 60_000 });
      const { kvs } = await reader.range({ prefix: "key/" }, { keysOnly: true });
      const stored = kvs.map(({ key }) => new TextDecoder().decode(key));
      assertEquals(stored.sort(), acknowledged.sort());
    }
    const hashes = await Promise.all(
      members.map((member) => member.call<{ hash: number }>("/v3/maintenance/hashkv", {})),
    );
    assert(hashes[0] !== null);
    assertEquals(new Set(hashes.map((response) => response?.hash)).size, 1);
  },
);

Deno.test("Node.js and Bun leave Deno KV storage untouched, and the conversion they print works", {
  ignore,
}, async () => {
  await using cluster = new LocalCluster(1, [], await serveOn("deno"));
  const [member] = cluster.members;
  const dataDir = cluster.dataDir(member);
  const endpoint = `--endpoints=${member.clientUrl}`;
  member.start([...await serveOn("deno"), "--storage=deno-kv"]);
  await member.line("ready to serve");
  await kvorumOutput("node", "put", "greeting", "hello", endpoint);
  await member.end("SIGTERM");

  const contents = () =>
    sourceFiles(dataDir, ".", /./).map((path) => [path, Deno.readFileSync(`${dataDir}/${path}`)]);
  const before = contents();
  for (const runtime of ["node", "bun"] as const) {
    member.start(await serveOn(runtime));
    assertEquals((await member.exited()).code, 1);
    assertStringIncludes((await runKvorum(runtime, ["data", dataDir])).stderr, "requires Deno");
  }
  assertEquals(contents(), before);

  const advice = member.lines.at(-1)!;
  const file = `${tempDirectory()}/snapshot`;
  const printed = (start: string) =>
    new RegExp(`"${start} ([^"]+)"`).exec(advice)![1].replace("FILE", file)
      .replace("NEW", dataDir).split(" ");
  await kvorumOutput("deno", ...printed("KVORUM_RUNTIME=deno kvorum"));
  await Deno.rename(dataDir, `${dataDir}.old`);
  const [peerUrl] = cluster.peerUrls;
  await kvorumOutput(
    "bun",
    ...printed("kvorum(?= snapshot restore)"),
    `--name=${member.name}`,
    `--initial-cluster=${member.name}=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  );
  const from = member.lines.length;
  member.start(await serveOn("node"));
  await member.line("ready to serve", from);
  assertEquals(await kvorumOutput("bun", "get", "greeting", endpoint), "greeting\nhello\n");
});
