/**
 * Short programs on the installed package, each beside its peer: one `kvorum get`, `openStore` and
 * a get, and `snapshot restore` of 50,000 keys. The row `bundle` runs the program of `openStore` as
 * a minified bundle, without and with `NODE_COMPILE_CACHE`; its peer is the unbundled program.
 *
 * deno task bench startup [--rows get,open,bundle,restore] [--rounds N] [--project DIR]
 *   [--etcd PATH] [--etcdutl PATH]
 *
 * `--project` names a project with the package installed; by default the checkout is packed.
 *
 * The package runs from Node.js 26, with only `PATH` and `HOME` set. CPU time and memory include
 * all child processes. A first round, which is discarded, fills the caches.
 */
import { npmProgram } from "../tests/runtimes/npm_program.ts";
import { ETCD, LocalCluster, type Program } from "../tests/support/local_cluster.ts";
import { flag, integerFlag, refuse } from "../tools/program.ts";
import { say } from "../tools/say.ts";
import { fillStore, keyOf } from "./support/fill_store.ts";
import { atHome, COMMAND, NODE, PROJECT } from "./support/installed_package.ts";
import { compared } from "./support/ratios.ts";

const RESTORED_KEYS = 50_000;
const VALUE_BYTES = 256;
const OPEN_STORE = `import { openStore } from "@kvorum/kvorum/serverless";
  import { sqliteDatabase } from "@kvorum/kvorum/serverless/sqlite";
  const { client } = await openStore({ database: sqliteDatabase("store.db") });
  if (await client.get("k") === null) await client.put("k", "v");
  process.exit();`;

await using stack = new AsyncDisposableStack();
const home = stack.adopt(await Deno.makeTempDir(), (it) => Deno.remove(it, { recursive: true }));
await Deno.symlink(`${PROJECT}/node_modules`, `${home}/node_modules`);

/** How long a program and its children took. */
interface Times {
  readonly wallMs: number;
  readonly cpuMs: number;
}

/** Runs a program to its end. It may create the directory `output`. */
async function timed(program: Program): Promise<Times> {
  const script = 'rm -rf output; TIMEFORMAT="%3R %3U %3S"; time "$@"';
  const [file, ...args] = atHome(home, ["bash", "-c", script, "bash", ...program]);
  const { success, stderr } = await new Deno.Command(file, { args, cwd: home }).output();
  const text = new TextDecoder().decode(stderr).trim();
  if (!success) throw new Error(`${program.join(" ")} failed:\n${text}`);
  const [wall, user, system] = text.split("\n").at(-1)!.split(" ").map(Number);
  return { wallMs: 1_000 * wall, cpuMs: 1_000 * (user + system) };
}

async function compare(title: string, own: Program, peer: Program): Promise<void> {
  const round = async () => [await timed(own), await timed(peer)];
  // The first round fills the caches.
  await round();
  const rounds: Times[][] = [];
  while (rounds.length < integerFlag("rounds", 11)) rounds.push(await round());
  const line = (figure: keyof Times) =>
    compared(rounds.map(([it]) => it[figure]), rounds.map(([, it]) => it[figure]));
  say(`${title}\n  CPU time (ms)   ${line("cpuMs")}\n  Wall time (ms)  ${line("wallMs")}`);
}

function nodeScript(name: string, text: string): Program {
  Deno.writeTextFileSync(`${home}/${name}.mjs`, text);
  return [NODE, `${name}.mjs`];
}

/** Starts one member with `keyCount` keys, and returns its URL. */
async function filledMember(server: Program, keyCount: number): Promise<string> {
  const cluster = stack.use(new LocalCluster(1, [], atHome(home, server)));
  await cluster.start();
  const [{ clientUrl }] = cluster.members;
  await fillStore(clientUrl, keyCount, VALUE_BYTES);
  return clientUrl;
}

async function get(): Promise<void> {
  const url = await filledMember([...COMMAND, "serve"], 1);
  const socket = nodeScript(
    "socket",
    `import net from "node:net";
    const socket = net.connect(${new URL(url).port}, "127.0.0.1");
    socket.write("GET /version HTTP/1.1\\r\\nHost: 127.0.0.1\\r\\n\\r\\n");
    socket.on("data", () => process.exit());`,
  );
  const own: Program = [...COMMAND, "get", atob(keyOf(0)), `--endpoints=${url}`];
  await compare("kvorum get / Node.js with one socket", own, socket);
}

async function open(): Promise<void> {
  const table = `import { DatabaseSync } from "node:sqlite";
    const database = new DatabaseSync("table.db");
    database.exec("create table if not exists t as select 'k' as k, 'v' as v");
    database.prepare("select v from t where k = 'k'").get();
    process.exit();`;
  const title = "openStore and a get / node:sqlite";
  await compare(title, nodeScript("store", OPEN_STORE), nodeScript("table", table));
}

async function bundle(): Promise<void> {
  const unbundled = nodeScript("store", OPEN_STORE);
  const esbuild = await npmProgram("@esbuild/linux-x64", "0.28.2", "bin/esbuild");
  const flags = ["--bundle", "--minify", "--platform=node", "--format=esm"];
  await timed([esbuild, "store.mjs", ...flags, "--outfile=bundle.mjs"]);
  const bundled: Program = [NODE, "bundle.mjs"];
  await compare("openStore and a get, bundled / unbundled", bundled, unbundled);
  const cached: Program = ["env", "NODE_COMPILE_CACHE=compiled", ...bundled];
  await compare("The same, bundled and with NODE_COMPILE_CACHE / with neither", cached, unbundled);
}

async function restore(): Promise<void> {
  const own = await filledMember([...COMMAND, "serve"], RESTORED_KEYS);
  await timed([...COMMAND, "snapshot", "save", "own.snapshot", `--endpoints=${own}`]);
  const peer = await filledMember([flag("etcd", "etcd"), ...ETCD.slice(1)], RESTORED_KEYS);
  await timed(["etcdctl", "snapshot", "save", "peer.snapshot", `--endpoints=${peer}`]);
  const args = (file: string) => ["snapshot", "restore", file, "--data-dir=output"];
  await compare(
    `snapshot restore of ${RESTORED_KEYS} keys / etcdutl`,
    [...COMMAND, ...args("own.snapshot")],
    [flag("etcdutl", "etcdutl"), ...args("peer.snapshot")],
  );
}

const ROWS = new Map([["get", get], ["open", open], ["bundle", bundle], ["restore", restore]]);
const rows = flag("rows", [...ROWS.keys()].join()).split(",")
  .map((name) => ROWS.get(name) ?? refuse(`Unknown row "${name}": see --help`));
say("Kvorum / its peer; lower is better");
for (const row of rows) await row();
