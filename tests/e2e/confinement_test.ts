import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { freePortBlock, freePorts } from "../support/free_ports.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { lacks } from "../support/programs.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const VECTORS = `${ROOT}tests/vectors/tls/`;

/** Runs a `deno task` of the repository until disposed. */
class Task implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #output: Promise<string>;
  readonly #ready = Promise.withResolvers<void>();
  output = "";

  constructor(readyText: string, ...args: string[]) {
    this.#child = new Deno.Command(Deno.execPath(), {
      args: ["task", "--quiet", ...args],
      cwd: ROOT,
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    this.#output = Promise.all([this.#child.stdout, this.#child.stderr].map(async (stream) => {
      for await (const text of stream.pipeThrough(new TextDecoderStream())) {
        this.output += text;
        if (this.output.includes(readyText)) this.#ready.resolve();
      }
    })).then(() => {
      this.#ready.reject(new Error(`The task exited early:\n${this.output}`));
      return this.output;
    });
  }

  ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Sends SIGINT, as Ctrl-C does. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGINT");
    await this.#child.status;
    await this.#output;
  }
}

/** Runs `deno task kvorum …` to completion. */
async function kvorum(...args: string[]): Promise<{ code: number; output: string }> {
  const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["task", "--quiet", "kvorum", ...args],
    cwd: ROOT,
    stdin: "null",
  }).output();
  return { code, output: new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr) };
}

/** Returns the command lines of running processes that contain `text`. */
async function processesWith(text: string): Promise<string[]> {
  const { stdout } = await new Deno.Command("ps", { args: ["-axww", "-o", "args="] }).output();
  return new TextDecoder().decode(stdout).split("\n").filter((line) => line.includes(text));
}

Deno.test("deno task kvorum grants the server only the permissions that its flags need", {
  ignore: lacks("ps"),
}, async () => {
  const dir = tempDirectory();
  const [client, peer] = freePorts(2).map((port) => `https://127.0.0.1:${port}`);
  const tls = ["cert", "key", "cacert"].flatMap((name) => {
    const file = { cert: "client.crt", key: "client.key", cacert: "ca.crt" }[name];
    return [`--${name}`, VECTORS + file];
  });
  await using server = new Task(
    "ready to serve",
    "kvorum",
    "serve",
    "--name",
    "n1",
    "--data-dir",
    `${dir}/data`,
    "--auto-tls=false",
    "--listen-client-urls",
    `${client},unix://${dir}/socket:1`,
    "--advertise-client-urls",
    client,
    "--listen-peer-urls",
    peer,
    "--peer-auto-tls",
    "--initial-advertise-peer-urls",
    peer,
    "--initial-cluster",
    `n1=${peer}`,
    "--cert-file",
    `${VECTORS}server.crt`,
    "--key-file",
    `${VECTORS}server.key`,
    "--trusted-ca-file",
    `${VECTORS}ca.crt`,
    "--log-outputs",
    `stderr,${dir}/log`,
    "--snapshot-count",
    "1",
  );
  await server.ready();
  const shared = ["--endpoints", client, ...tls];
  assertEquals(await kvorum("put", "a", "1", ...shared), { code: 0, output: "OK\n" });
  assertEquals((await kvorum("lock", "l", ...shared, "--", "echo", "mine")).output, "mine\n");
  assertEquals((await kvorum("snapshot", "save", `${dir}/copy`, ...shared)).code, 0);
  using http = Deno.createHttpClient({
    caCerts: [await Deno.readTextFile(`${VECTORS}ca.crt`)],
    cert: await Deno.readTextFile(`${VECTORS}client.crt`),
    key: await Deno.readTextFile(`${VECTORS}client.key`),
  });
  const metrics = await (await fetch(`${client}/metrics`, { client: http })).text();
  assertStringIncludes(metrics, "\nprocess_resident_memory_bytes ");
  assertStringIncludes(await Deno.readTextFile(`${dir}/log`), "ready to serve");
  assert(!server.output.includes("NotCapable"), server.output);

  const [line, ...others] = (await processesWith(`--data-dir ${dir}/data`))
    .filter((line) => line.includes("main.ts"));
  assertEquals(others, []);
  assertStringIncludes(line, ` --allow-write=${dir}/data,${dir}/log,${dir}/socket:1 `);
  assertStringIncludes(line, ` --allow-net=localhost,127.0.0.1,[::1],unix:${dir}/socket:1 `);
  for (const forbidden of ["-A", "run=", "ffi", "allow-run"]) {
    assert(!line.includes(` -${forbidden}`), line);
  }
});

Deno.test("deno task start confines each member to its own directory", {
  ignore: lacks("ps"),
}, async () => {
  const dir = tempDirectory();
  const port = freePortBlock([0, 1, 10, 11, 20, 21]);
  await using cluster = new Task("Ready.", "start", "--port", `${port}`, "--data", dir);
  await cluster.ready();
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  assertStringIncludes(metrics, "\netcd_server_has_leader 1\n");
  const lines = await processesWith(`--data-dir ${dir}/`);
  assertEquals(lines.length, 3);
  for (const line of lines) {
    assertStringIncludes(line, ` --allow-write=${dir}/n`);
    assert(!/ -A | --allow-(run|ffi|all)/.test(line), line);
  }
});

Deno.test("a confined server creates a --secure-dir outside its data directory", async () => {
  const dir = tempDirectory();
  const [client, peer] = freePorts(2).map((port) => `https://127.0.0.1:${port}`);
  const paths = ["--data-dir", `${dir}/data`, "--secure-dir", `${dir}/keys`];
  const urls = ["--listen-client-urls", client, "--listen-peer-urls", peer];
  await using server = new Task("ready to serve", "kvorum", "serve", "--secure", ...paths, ...urls);
  await server.ready();
  assertEquals([...Deno.readDirSync(dir)].map(({ name }) => name).sort(), ["data", "keys"]);
  assertStringIncludes(Deno.readTextFileSync(`${dir}/keys/ca.pem`), "BEGIN CERTIFICATE");
});
