/** Runs a Worker with Durable Objects in Cloudflare's runtime, from npm. */
import { join } from "node:path";
import { assert } from "@std/assert";
import { npmProgram } from "../../runtimes/npm_program.ts";
import { bundleProgram } from "../../support/bundle_program.ts";
import { freePorts } from "../../support/free_ports.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { until } from "../../support/until.ts";

type Bindings = Readonly<Record<string, string>>;

/** The classes of `worker.ts`, each bound under its own name. */
const CLASSES: Bindings = Object.fromEntries(
  ["Open", "Closed", "Secure", "Small", "Misconfigured", "Bare", "WithoutSql"].map((n) => [n, n]),
);

/**
 * Options for a client that must keep its first connection. By default, a client replaces a
 * connection after 3 s of silence, which a busy machine can cause.
 */
export const KEEPS_CONNECTION = { connectTimeoutMs: 60_000, silenceTimeoutMs: 60_000 } as const;

/** A workerd process whose objects keep their data across restarts. It can reach no network. */
export class Workerd implements AsyncDisposable {
  readonly port: number = freePorts(1)[0];
  readonly url: string = `http://127.0.0.1:${this.port}`;
  readonly directory: string = tempDirectory();
  /** What the runtime and the Worker have logged. */
  log = "";
  /** Further flags of the process, from its next start on. */
  flags: readonly string[] = [];
  /** The version of the runtime, from its next start on. */
  version = "1.20270106.1";
  #child: Deno.ChildProcess | null = null;
  #logged: Promise<unknown> = Promise.resolve();

  /** Starts `worker.ts`, or another script with its classes and variables by binding name. */
  static async start(
    script?: string,
    classes = CLASSES,
    variables: Bindings = {},
    unboundClasses: readonly string[] = [],
    compatibilityFlags: readonly string[] = [],
  ): Promise<Workerd> {
    script ??= await bundleProgram(new URL("./worker.ts", import.meta.url));
    const workerd = new Workerd();
    const { directory, port } = workerd;
    await Deno.mkdir(`${directory}/data`);
    await Deno.writeTextFile(
      `${directory}/config.capnp`,
      configOf(directory, port, classes, variables, unboundClasses, compatibilityFlags),
    );
    await workerd.deploy(script);
    return workerd;
  }

  get pid(): number {
    return this.#child!.pid;
  }

  /** Restarts the process with other code. */
  async deploy(script: string): Promise<void> {
    await Deno.writeTextFile(`${this.directory}/worker.js`, script);
    await this.restart();
  }

  /** Kills the process if it runs, and starts it again. */
  async restart(): Promise<void> {
    await this.kill();
    const path = await installWorkerd(this.version);
    const child = this.#child = new Deno.Command(path, {
      args: ["serve", "--experimental", ...this.flags, join(this.directory, "config.capnp")],
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    let hasExited = false;
    this.#logged = Promise.all([child.stdout, child.stderr].map(async (stream) => {
      for await (const text of stream.pipeThrough(new TextDecoderStream())) this.log += text;
    })).finally(() => hasExited = true);
    await until(async () => {
      assert(!hasExited, `workerd exited: ${this.log}`);
      const [socket] = await Promise.allSettled([Deno.connect({ port: this.port })]);
      if (socket.status === "fulfilled") socket.value.close();
      return socket.status === "fulfilled";
    });
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    child?.kill("SIGKILL");
    await Promise.all([child?.status, this.#logged]);
  }

  /** The URL at which outside clients reach an object, given as `Class/name`. */
  urlOf(object: string): string {
    return `${this.url}/objects/${object}`;
  }

  /** Runs an action of the Worker on an object, and returns its result. */
  // deno-lint-ignore no-explicit-any -- each action has its own result
  async run(action: string, object: string, body?: BodyInit): Promise<any> {
    const url = `${this.url}/actions/${object}/${action}`;
    const response = await fetch(url, { method: "POST", body: body ?? null });
    const text = await response.text();
    assert(response.ok, `${action}: ${text}\n${this.log}`);
    return JSON.parse(text);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}

function installWorkerd(version: string): Promise<string> {
  const { os, arch } = Deno.build;
  const name = `@cloudflare/workerd-${os}-${arch === "aarch64" ? "arm64" : "64"}`;
  return npmProgram(name, version, os === "windows" ? "bin/workerd.exe" : "bin/workerd");
}

function configOf(
  directory: string,
  port: number,
  classes: Bindings,
  variables: Bindings,
  unboundClasses: readonly string[],
  compatibilityFlags: readonly string[],
): string {
  const namespaces = [...Object.values(classes), ...unboundClasses].map((name) =>
    `(className = "${name}", uniqueKey = "${name}", enableSql = ${name !== "WithoutSql"})`
  );
  const bindings = [
    ...Object.entries(classes).map(([name, it]) =>
      `(name = "${name}", durableObjectNamespace = "${it}")`
    ),
    ...Object.entries(variables).map(([name, text]) => `(name = "${name}", text = "${text}")`),
  ];
  return `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "main", worker = .worker),
    (name = "internet", network = (allow = [])),
    (name = "disk", disk = (path = ${JSON.stringify(join(directory, "data"))}, writable = true)),
  ],
  sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")]
);
const worker :Workerd.Worker = (
  modules = [(name = "worker.js", esModule = embed "worker.js")],
  compatibilityDate = "2026-06-01",
  compatibilityFlags = ${JSON.stringify(["unsafe_module", ...compatibilityFlags])},
  durableObjectNamespaces = [${namespaces}],
  durableObjectStorage = (localDisk = "disk"),
  bindings = [${bindings}]
);`;
}
