/** Follows docs/hosts/deno_deploy.md, with a local server in place of the hosted Deno KV. */
import { assertEquals } from "@std/assert";
import { pathToFileURL } from "node:url";
import { openStore } from "../../../src/host/serverless/mod.ts";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";
import { openKv } from "../../../src/extras/deno_kv/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { run } from "../../../tools/release/npm_package.ts";
import { PostgresServer } from "../../backend/serverless/postgres_server.ts";
import { startRemoteKv } from "../../backend/serverless/remote_kv.ts";
import { serveBackend } from "../../backend/serverless/serve_backend.ts";
import { runtimesIgnored } from "../../runtimes/runtimes.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { KVORUM } from "../../support/local_cluster.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { blocksOf } from "./guide.ts";
import { Workerd } from "./workerd.ts";

const PAGE = "hosts/deno_deploy.md";
const [SERVE_KV, SAVE, RESTORE, UPLOAD, SERVE_SQLITE, IMPORT] = blocksOf(PAGE, "sh");
const [RESTORING_WORKER, APPLICATION, DENO_GLOBAL, ENTRY] = blocksOf(PAGE, "js");

/** Runs commands of the page in `cwd`. */
function shell(script: string, cwd: string, env: Record<string, string>): Promise<string> {
  const kvorum = `kvorum() { ${KVORUM.slice(0, -1).map((word) => `'${word}'`).join(" ")} "$@"; }`;
  return run("bash", ["-ec", `${kvorum}\n${script}`], { cwd, env });
}

/** The flags of a `kvorum serve` command of the page. */
function flagsOf(command: string): string[] {
  return command.trim().split(" ").slice(2);
}

Deno.test("a store on Deno KV moves to PostgreSQL and to a Durable Object", {
  ignore: runtimesIgnored || lacks("initdb", "curl"),
}, async () => {
  const cwd = tempDirectory();
  await using remote = await startRemoteKv();
  {
    using kv = await Deno.openKv(remote.url);
    await using store = await openStore({ kv, rootPassword: "secret" });
    await store.client.put("k", "old");
    await store.client.put("k", "new");
  }
  await using server = await serveBackend(flagsOf(SERVE_KV.replace('"$DENO_KV_URL"', remote.url)));
  await shell(SAVE, cwd, { KVORUM_ENDPOINTS: server.clientUrl, KVORUM_USER: "root:secret" });

  await using postgres = await PostgresServer.create("fsync=off");
  await shell(RESTORE, cwd, { DATABASE_URL: postgres.url });
  await using store = await openStore({ database: postgresDatabase(postgres.url) });
  assertEquals((await store.client.get("k", { revision: 2 }))?.text(), "old");

  await Deno.writeTextFile(`${cwd}/worker.ts`, RESTORING_WORKER);
  const script = await bundleProgram(pathToFileURL(`${cwd}/worker.ts`));
  await using workerd = await Workerd.start(
    script,
    { KVORUM: "KvorumObject" },
    { RESTORE_TOKEN: "token" },
  );
  const env = { RESTORE_TOKEN: "token", WORKER_URL: workerd.url };
  assertEquals(await shell(UPLOAD, cwd, env), "restored\n");
  await Deno.writeTextFile(`${cwd}/app.ts`, blocksOf("hosts/cloudflare.md", "js")[0]);
  await workerd.deploy(await bundleProgram(pathToFileURL(`${cwd}/app.ts`)));
  await using root = connect(workerd.url, { user: "root", password: "secret" });
  assertEquals((await root.get("k"))?.text(), "new");
  assertEquals(await (await fetch(`${workerd.url}/hello`)).text(), "hello");
});

Deno.test("an application and its Deno KV database move to a Worker", {
  ignore: runtimesIgnored || lacks("curl"),
}, async () => {
  const cwd = tempDirectory();
  const ada = { name: "Ada", visits: 1, since: new Date(0), avatar: Uint8Array.of(1, 2), id: 7n };
  await using remote = await startRemoteKv();
  {
    // The same application, as it runs on Deno.
    const onDeno = `export let handler;
      const Deno = {
        openKv: () => globalThis.Deno.openKv("${remote.url}"),
        serve: (it) => handler = it,
      };
      export ${APPLICATION}`;
    const application = await import(`data:text/javascript,${encodeURIComponent(onDeno)}`);
    using kv = application.kv;
    await kv.set(["users", "ada"], ada);
    assertEquals(await (await application.handler()).text(), "Ada 2 1970");
  }
  await using server = await serveBackend(flagsOf(SERVE_SQLITE.replace(":", `:${cwd}/`)));
  await shell(IMPORT, cwd, { KVORUM_ENDPOINTS: server.clientUrl, DENO_KV_URL: remote.url });
  await using client = connect(server.clientUrl);
  assertEquals((await (await openKv(client)).get(["users", "ada"])).value, { ...ada, visits: 2 });

  const bundle = async (name: string, code: string) => {
    await Deno.writeTextFile(`${cwd}/${name}`, code);
    return await bundleProgram(pathToFileURL(`${cwd}/${name}`));
  };
  const restoring = await bundle("worker.ts", RESTORING_WORKER);
  await using workerd = await Workerd.start(
    restoring,
    { KVORUM: "KvorumObject" },
    { RESTORE_TOKEN: "token" },
  );
  await shell(UPLOAD, cwd, { RESTORE_TOKEN: "token", WORKER_URL: workerd.url });
  await Deno.writeTextFile(`${cwd}/main.js`, APPLICATION);
  await Deno.writeTextFile(`${cwd}/deno.js`, DENO_GLOBAL);
  await workerd.deploy(await bundle("entry.js", ENTRY));
  for (const expected of ["Ada 3 1970", "Ada 4 1970"]) {
    assertEquals(await (await fetch(workerd.url)).text(), expected);
  }
});
