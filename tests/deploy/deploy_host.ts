import { assert } from "@std/assert";
import { fileURLToPath } from "node:url";
import { freePorts } from "../support/free_ports.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";

const CONFIG = fileURLToPath(new URL("../../deno.json", import.meta.url));
/** An instance is killed this long after SIGINT. */
const NOTICE_MS = 5_000;

/** One process of the deployed program. */
class Instance {
  readonly port: number;
  readonly #child: Deno.ChildProcess;
  #output = "";
  /** Resolves when the process has exited. */
  readonly ended: Promise<Deno.CommandStatus>;

  constructor(program: string, port: number, env: Readonly<Record<string, string>>) {
    this.port = port;
    this.#child = new Deno.Command(Deno.execPath(), {
      // As on the host, the program has no access to files or subprocesses.
      args: [
        "run",
        "--quiet",
        "--no-prompt",
        "--no-check",
        "--no-lock",
        "--unstable-kv",
        "--config",
        CONFIG,
        "--allow-net",
        "--allow-env",
        program,
      ],
      env: { ...env, DENO_SERVE_ADDRESS: `tcp:127.0.0.1:${port}` },
      stdin: "null",
      stdout: "null",
      stderr: "piped",
    }).spawn();
    this.ended = this.#collectOutput();
  }

  async #collectOutput(): Promise<Deno.CommandStatus> {
    for await (const text of this.#child.stderr.pipeThrough(new TextDecoderStream())) {
      this.#output += text;
    }
    return await this.#child.status;
  }

  /** Waits until the process accepts connections. */
  async untilListening(): Promise<void> {
    let isOver = false;
    this.ended.then(() => isOver = true);
    await until(async () => {
      assert(!isOver, `The program has exited:\n${this.#output}`);
      try {
        (await Deno.connect({ port: this.port })).close();
        return true;
      } catch {
        return false;
      }
    });
  }

  /**
   * Sends SIGINT, and SIGKILL if that is ignored.
   * @returns whether it was killed
   */
  async end(): Promise<boolean> {
    this.#child.kill("SIGINT");
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), NOTICE_MS);
    const { signal } = await this.ended;
    clearTimeout(timer);
    return signal === "SIGKILL";
  }
}

/**
 * Imitates Deno Deploy: connections to one address are spread over the instances of a program in
 * turn. Instances start on demand, share a Deno KV database, and may be stopped at any time.
 */
export class DeployHost implements AsyncDisposable {
  readonly #program: string;
  readonly #env: Readonly<Record<string, string>>;
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  readonly #serving: Promise<void>;
  #instances: Instance[] = [];
  #next = 0;

  /** @param program The program's source code. */
  constructor(program: string, env: Readonly<Record<string, string>>) {
    const directory = tempDirectory();
    this.#program = `${directory}/main.ts`;
    Deno.writeTextFileSync(this.#program, program);
    // `Deno.openKv()` without a path keeps its database in DENO_DIR.
    this.#env = { ...env, DENO_DIR: `${directory}/cache` };
    this.#serving = this.#serve();
  }

  get url(): string {
    return `http://127.0.0.1:${this.#listener.addr.port}`;
  }

  /** Starts one more instance. */
  async start(): Promise<void> {
    const [port] = freePorts(1);
    const instance = new Instance(this.#program, port, this.#env);
    await instance.untilListening();
    this.#instances.push(instance);
  }

  /**
   * Ends the oldest instance.
   * @returns whether it had to be killed
   */
  async endOldest(): Promise<boolean> {
    const [oldest] = this.#instances;
    // New connections go to the other instances.
    this.#instances = this.#instances.slice(1);
    return await oldest.end();
  }

  async #serve(): Promise<void> {
    const open = new Set<Promise<void>>();
    for await (const client of this.#listener) {
      const piping = this.#forward(client).finally(() => open.delete(piping));
      open.add(piping);
    }
    await Promise.all(open);
  }

  async #forward(client: Deno.TcpConn): Promise<void> {
    if (this.#instances.length === 0) await this.start();
    const { port } = this.#instances[this.#next++ % this.#instances.length];
    try {
      using instance = await Deno.connect({ port });
      await Promise.all([
        client.readable.pipeTo(instance.writable, { preventClose: false }),
        instance.readable.pipeTo(client.writable),
      ]);
    } catch {
      // One side has disconnected, so disconnect the other.
      try {
        client.close();
      } catch {
        // The client is already closed.
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#instances.map((instance) => instance.end()));
    this.#listener.close();
    await this.#serving;
  }
}
