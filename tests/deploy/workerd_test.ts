import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { authEnable, connect, Users } from "../../src/client/mod.ts";
import { freePorts } from "../support/free_ports.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { npmProgram } from "../runtimes/npm_program.ts";
import { runtimesIgnored } from "../runtimes/runtimes.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";

const PAGE = new URL("../../docs/hosts/cloudflare.md", import.meta.url);
const CONFIG = fileURLToPath(new URL("../../deno.json", import.meta.url));
const ROOT = { user: "root", password: "root's password" };

/** Runs a program in Cloudflare's runtime. */
async function startWorker(program: string): Promise<AsyncDisposable & { readonly url: string }> {
  const directory = tempDirectory();
  await Deno.writeTextFile(`${directory}/main.ts`, program);
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [
      "bundle",
      "--quiet",
      "--no-lock",
      "--platform",
      "browser",
      "--config",
      CONFIG,
      `${directory}/main.ts`,
    ],
  }).output();
  assert(success, new TextDecoder().decode(stderr));
  await Deno.writeFile(`${directory}/worker.js`, stdout);
  const [port] = freePorts(1);
  await Deno.writeTextFile(
    `${directory}/config.capnp`,
    `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [(name = "main", worker = .worker), (name = "internet", network = (allow = ["private"]))],
  sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")]
);
const worker :Workerd.Worker = (
  modules = [(name = "worker", esModule = embed "worker.js")],
  compatibilityDate = "2026-06-01"
);`,
  );
  const path = await npmProgram("@cloudflare/workerd-linux-64", "1.20270106.1", "bin/workerd");
  const child = new Deno.Command(path, {
    args: ["serve", `${directory}/config.capnp`],
    stdin: "null",
    stdout: "null",
    stderr: "null",
  }).spawn();
  const url = `http://127.0.0.1:${port}`;
  await until(() =>
    Deno.connect({ port }).then((socket) => {
      socket.close();
      return true;
    }, () => false)
  );
  return {
    url,
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.status;
    },
  };
}

Deno.test({
  name: "one client serves all requests of a program that is frozen between them",
  ignore: runtimesIgnored,
  async fn() {
    await using cluster = new LocalCluster(1, ["--storage", "memory"]);
    await cluster.start();
    const [{ clientUrl }] = cluster.members;
    const programs = [...Deno.readTextFileSync(PAGE).matchAll(/^```js\n(.*?)^```$/gms)];
    const [, source] = programs.find(([, code]) => code.includes("new FetchTransport("))!;
    const program = source.replace("https://kvorum.example", clientUrl);
    const responses = async (url: string) => {
      const request = async () => await (await fetch(url)).text();
      const one = [await request(), await request()];
      return [...one, ...await Promise.all(Array.from({ length: 8 }, request))];
    };
    await using anonymous = connect(clientUrl);
    await anonymous.put("motd", "hello");
    {
      await using worker = await startWorker(program);
      assertEquals(await responses(worker.url), Array(10).fill("hello"));
    }
    const users = new Users(anonymous);
    await users.add(ROOT.user, ROOT.password);
    await users.grant("root", "root");
    await authEnable(anonymous);
    const asRoot = program.replace("[url])", `[url], ${JSON.stringify(ROOT)})`);
    assert(asRoot !== program);
    await using worker = await startWorker(asRoot);
    assertEquals(await responses(worker.url), Array(10).fill("hello"));
  },
});

Deno.test({
  name: "a store in a module variable fails at once in a later request, naming the alternatives",
  ignore: runtimesIgnored,
  async fn() {
    const url = (path: string) => JSON.stringify(new URL(path, import.meta.url).href);
    await using worker = await startWorker(`
      import { lock, openStore } from ${url("../../src/entries/serverless.ts")};
      import { MemoryDatabase } from ${url("../backend/serverless/memory_database.ts")};
      const database = new MemoryDatabase(Date.now);
      const uses = {
        put: ({ client }) => client.put("k", "v"),
        lock: ({ client }) => lock(client, "name", () => {}),
        watch: ({ client }) => client.watch("k").opened(),
        async fetch(store) {
          const response = await store.fetch(new Request("http://localhost/version"));
          if (!response.ok) throw new Error(await response.text());
        },
      };
      let kept;
      export default {
        async fetch(request) {
          const [, lifetime, use] = new URL(request.url).pathname.split("/");
          const open = () => openStore({ database, allowUnauthenticated: true });
          const store = await (lifetime === "kept" ? kept ??= open() : open());
          try {
            await uses[use](store);
            return new Response("ok");
          } catch (error) {
            return new Response(error.message);
          } finally {
            if (lifetime !== "kept") await store.close();
          }
        },
      };`);
    const request = async (path: string) => await (await fetch(`${worker.url}/${path}`)).text();
    assertEquals(await request("kept/put"), "ok");
    for (const use of ["put", "lock", "watch", "fetch"]) {
      assertStringIncludes(await request(`kept/${use}`), "Durable Object", use);
      assertEquals(await request(`own/${use}`), "ok");
    }
  },
});
