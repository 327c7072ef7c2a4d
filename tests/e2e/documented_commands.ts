/**
 * Runs the shell blocks of the docs against the installed tarball, with a directory and loopback
 * ports for each machine.
 */
import { assert, assertEquals } from "@std/assert";
import fs from "node:fs";
import { tempDirectory } from "../support/temp_directory.ts";
import { FAULTS } from "../torture/corruption.ts";
import { freePorts } from "../support/free_ports.ts";
import { ServerProcess } from "../support/local_cluster.ts";
import { SERVER_RUNTIME } from "../support/server_runtime.ts";
import { installedEnvironment } from "../package/installed.ts";

const ROOT = new URL("../../", import.meta.url);
const INSTALLED = await installedEnvironment(SERVER_RUNTIME);

/** The `sh` block at `index` after a heading of a page under docs/. */
export function shellBlock(page: string, heading: string, index = 0): string {
  const text = fs.readFileSync(new URL(`docs/${page}`, ROOT), "utf8");
  const start = text.indexOf(`# ${heading}\n`);
  assert(start >= 0, `${page} has no heading "${heading}"`);
  return [...text.slice(start).matchAll(/```sh\n(.*?)```/gs)][index][1];
}

const LISTEN = "--listen-peer-urls http://$HOST:2380 --listen-client-urls http://$HOST:2379 " +
  "--initial-advertise-peer-urls http://$HOST:2380";
export const BOOTSTRAP = `kvorum serve --name $NAME --initial-cluster $CLUSTER ${LISTEN}`;
export const RESTART = `kvorum serve --name $NAME ${LISTEN}`;

export class Machine {
  readonly dir = tempDirectory();
  readonly ports = freePorts(3);
  env: Record<string, string>;
  server: ServerProcess;
  /** The machines that 10.0.0.1, 10.0.0.2 and so on stand for. */
  cluster: Machine[] = [];
  readonly url: string;
  readonly peerUrl: string;

  constructor(readonly name: string, scheme: string) {
    [this.url, this.peerUrl] = this.ports.map((port) => `${scheme}://127.0.0.1:${port}`);
    this.env = { NAME: name, KVORUM_ENDPOINTS: this.url, KVORUM_COMMAND_TIMEOUT: "30s" };
  }

  /** Replaces the addresses and paths that the docs use with this test's. */
  localize(text: string): string {
    return text
      .replace(
        /(?:\$HOST|0\.0\.0\.0|127\.0\.0\.1|10\.0\.0\.(\d)):(2379|238[01])\b/g,
        (_, host, port) => {
          const { ports } = host === undefined ? this : this.cluster[host - 1];
          return `127.0.0.1:${ports[port - 2379]}`;
        },
      )
      .replaceAll("/var/lib/kvorum", `${this.dir}/data`);
  }

  /** Runs commands, and returns the last one's output. A server stays in the background. */
  async run(block: string, code = 0): Promise<string> {
    let output = "";
    for (const line of block.replaceAll("\\\n", "").trim().split("\n")) {
      const command = this.localize(line);
      const exports = Object.entries({ ...INSTALLED, ...this.env })
        .map(([name, value]) => `${name}='${value}'`);
      const setup = `cd ${this.dir}; export ${exports.join(" ")};`;
      if (/^(kvorum (serve|replica|gateway) |etcd |deno run )/.test(command)) {
        const script = `${setup} exec ${command}`;
        this.server = new ServerProcess(this.name, this.url, [], ["bash", "-c", script]);
        this.server.start();
        continue;
      }
      const result = await new Deno.Command("bash", { args: ["-c", `${setup} ${command}`] })
        .output();
      output = new TextDecoder().decode(result.stdout);
      assertEquals(result.code, code, `${command}: ${new TextDecoder().decode(result.stderr)}`);
    }
    return output;
  }

  async put(key: string): Promise<void> {
    assert(await this.server.call("/v3/kv/put", { key: btoa(key), value: btoa(`<${key}>`) }));
  }

  async keys(): Promise<string[]> {
    const { kvs } = await this.server.call("/v3/kv/range", { key: "AA==", range_end: "AA==" });
    return kvs.map(({ key }) => atob(key));
  }

  async kill(): Promise<void> {
    if (this.server?.isRunning) await this.server.end("SIGKILL");
  }

  corrupt(key: string): void {
    const path = `${this.dir}/${this.name}.kvorum/log/log-000000000001`;
    FAULTS["flipped bit"](path, fs.readFileSync(path).indexOf(`<${key}>`));
  }
}

export function machines(count: number, scheme = "http"): Machine[] & AsyncDisposable {
  const all = Array.from({ length: count }, (_, i) => new Machine(`n${i + 1}`, scheme));
  for (const machine of all) {
    machine.cluster = all;
    machine.env.CLUSTER = all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  }
  return Object.assign(all, {
    async [Symbol.asyncDispose]() {
      await Promise.all(all.map((one) => one.kill()));
    },
  });
}

export async function runOn(some: Machine[], block: string): Promise<void> {
  await Promise.all(some.map((machine) => machine.run(block)));
  await Promise.all(some.map(({ server }) => server.line("ready to serve")));
}
