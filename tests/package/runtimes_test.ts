/** The installed package's command and library, on each runtime. */
import { assertEquals } from "@std/assert";
import { run } from "../../tools/release/npm_package.ts";
import { RUNTIMES, runtimesIgnored } from "../runtimes/runtimes.ts";
import { installedPackage } from "../support/bundle_program.ts";
import { LocalCluster } from "../support/local_cluster.ts";

const PROGRAM = `
import process from "node:process";
import { connect, lock } from "@kvorum/kvorum";

const client = connect(process.argv[2]);
const { revision } = await lock(client, "report", () => client.put("greeting", "hello"));
for await (const { events } of client.watch("greeting", { startRevision: revision })) {
  console.log(events[0].kv.text());
  break;
}
await client.close();
`;

for (const [name, pathOf] of [["Deno", Deno.execPath], ...RUNTIMES] as const) {
  Deno.test(`the installed package serves a lock, a put and a watch on ${name}`, {
    ignore: runtimesIgnored,
  }, async () => {
    const project = await installedPackage();
    const [path, flags] = [await pathOf(), name === "Deno" ? ["run", "-A"] : []];
    // The command would otherwise prefer a Deno on PATH.
    const choice = `KVORUM_RUNTIME=${name.toLowerCase()}`;
    const kvorum = await Deno.realPath(`${project}/node_modules/.bin/kvorum`);
    await using cluster = new LocalCluster(1, [], ["env", choice, path, ...flags, kvorum, "serve"]);
    await cluster.start();
    const [member] = cluster.members;
    await Deno.writeTextFile(`${project}/program.mjs`, PROGRAM);
    const args = [...flags, "program.mjs", member.clientUrl];
    assertEquals(await run(path, args, { cwd: project }), "hello\n");
    assertEquals((await member.end("SIGTERM")).code, 0);
  });
}
