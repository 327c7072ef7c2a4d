/** The serverless hosts, on which any release can run the steps of `programs/store_steps.ts`. */
import { assert, assertEquals } from "@std/assert";
import { cpSync, rmSync } from "node:fs";
import { runDeno } from "../../tools/run_deno.ts";
import { postgresIgnored, PostgresServer } from "../backend/serverless/postgres_server.ts";
import { Workerd } from "../integrations/cloudflare/workerd.ts";
import { runtimesIgnored } from "../runtimes/runtimes.ts";
import { ChromiumPage } from "../support/chromium.ts";
import { lacks } from "../support/programs.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { captureWarnings, warningsIn } from "../support/warnings.ts";
import { runOnStore } from "./programs/deno_store.ts";
import { bundleWith, RELEASES, ROOT } from "./releases.ts";

const PROGRAMS = `${ROOT}/tests/upgrade/programs`;

/** A place for one store. */
interface Host extends AsyncDisposable {
  /**
   * Opens the store with the code at `root`, and returns the output of a step. The version of
   * the password is empty for releases that have none.
   */
  run(root: string, step: string, rootPassword: string, version: string): Promise<string>;
  /** Copies the stored data to `path`. */
  save(path: string): Promise<unknown> | void;
  /** Replaces the stored data with the copy at `path`. */
  load(path: string): Promise<unknown> | void;
}

function replaceFolder(folder: string, source: string): void {
  rmSync(folder, { recursive: true, force: true });
  cpSync(source, folder, { recursive: true });
}

/** Only an old release needs a process of its own, for its import map. */
async function runInDeno(root: string, ...args: string[]): Promise<string> {
  if (root !== ROOT) {
    const program = ["run", "-qA", "--config=deno.json", `${PROGRAMS}/deno_store.ts`, ...args];
    const { ok, stdout, output } = await runDeno(root, program);
    assert(ok, output);
    return stdout;
  }
  using captured = captureWarnings(["warn", "error"]);
  const output = await runOnStore(...args);
  // A step changes root's password on purpose, which the store reports.
  const warnings = warningsIn(captured.lines.join("\n"));
  assertEquals(warnings.filter((it) => !it.includes("rootPassword has a new")), []);
  return output;
}

function inFile(kind: string): Host {
  const folder = Deno.makeTempDirSync({ prefix: "kvorum-" });
  return {
    run: (root, ...args) => runInDeno(root, kind, `${folder}/store`, ...args),
    save: (path) => replaceFolder(path, folder),
    load: (path) => replaceFolder(folder, path),
    [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }),
  };
}

async function inPostgres(): Promise<Host> {
  const server = await PostgresServer.create("fsync=off");
  return {
    run: (root, ...args) => runInDeno(root, "postgres", server.url, ...args),
    save: async (path) => Deno.writeTextFile(path, await server.dump()),
    load: (path) => server.replaceDatabase(Deno.readTextFileSync(path)),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

async function inDurableObject(): Promise<Host> {
  const workerAt = (root: string) => bundleWith(root, `${PROGRAMS}/worker_store.ts`);
  const variables = { KVORUM_ROOT_PASSWORD: "PASSWORD", KVORUM_ROOT_PASSWORD_VERSION: "VERSION" };
  const workerd = await Workerd.start(await workerAt(ROOT), { Store: "Store" }, variables);
  const path = `${workerd.directory}/config.capnp`;
  const config = await Deno.readTextFile(path);
  return {
    async run(root, step, rootPassword, version) {
      const text = config.replace('"PASSWORD"', `"${rootPassword}"`);
      await Deno.writeTextFile(path, text.replace('"VERSION"', `"${version || 0}"`));
      await workerd.deploy(await workerAt(root));
      const response = await fetch(`${workerd.url}/${step}`);
      const output = await response.text();
      assert(response.ok, `${output}\n${workerd.log}`);
      return output;
    },
    async save(path) {
      await workerd.kill();
      replaceFolder(path, `${workerd.directory}/data`);
    },
    async load(path) {
      await workerd.kill();
      replaceFolder(`${workerd.directory}/data`, path);
    },
    [Symbol.asyncDispose]: () => workerd.kill(),
  };
}

async function inIndexedDb(): Promise<Host> {
  let script = "";
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
    const [type, body] = url.endsWith(".js") ? ["javascript", script] : ["html", "<!doctype html>"];
    const headers = { "content-type": `text/${type}`, "cache-control": "no-store" };
    return new Response(body, { headers });
  });
  const origin = `http://127.0.0.1:${server.addr.port}`;
  const chromium = await ChromiumPage.open(tempDirectory(), origin);
  const context = chromium.page.context();
  return {
    async run(root, ...args) {
      script = await bundleWith(root, `${PROGRAMS}/browser_store.ts`);
      await chromium.page.reload();
      const call = `import("/page.js").then(() => runStep(...${JSON.stringify(args)}))`;
      return await chromium.page.evaluate(call);
    },
    // The records themselves, because a profile's files belong to one Chromium and one port.
    async save(path) {
      const { origins: [{ indexedDB }] } = await context.storageState({ indexedDB: true });
      Deno.writeTextFileSync(path, JSON.stringify(indexedDB));
    },
    async load(path) {
      const indexedDB = JSON.parse(Deno.readTextFileSync(path));
      await chromium.page.reload();
      await context.setStorageState({ origins: [{ origin, localStorage: [], indexedDB }] });
    },
    async [Symbol.asyncDispose]() {
      await chromium.close();
      await server.shutdown();
    },
  };
}

function since(version: string): string[] {
  const versions = Object.keys(RELEASES);
  return versions.slice(versions.indexOf(version));
}

/** Each host, with the releases that have it. */
export const HOSTS = [
  { name: "Deno KV", versions: since("0.3.0"), open: () => inFile("kv") },
  { name: "PostgreSQL", versions: since("0.3.0"), open: inPostgres, ignore: postgresIgnored },
  { name: "SQLite", versions: since("0.4.0"), open: () => inFile("sqlite") },
  { name: "IndexedDB", versions: since("0.4.0"), open: inIndexedDb, ignore: lacks("chromium") },
  { name: "workerd", versions: since("0.4.0"), open: inDurableObject, ignore: runtimesIgnored },
];
