import { sleep } from "./sleep.ts";
import { assert } from "@std/assert";
import { kvorumCommand, SERVER_RUNTIME } from "./server_runtime.ts";
import { freePorts } from "./free_ports.ts";
import { programPath } from "./programs.ts";
import { memoryDir } from "./temp_directory.ts";

/** Turns a missing log line into a failure instead of a hang. */
const LINE_WAIT_MS = 300_000;

/** The command line that starts a member, without the member's flags. */
export type Program = readonly [command: string, ...args: string[]];

/** Kvorum on the runtime of `KVORUM_TEST_RUNTIME`. */
export const KVORUM: Program = [...await kvorumCommand(SERVER_RUNTIME), "serve"];

/** etcd, which takes the same flags and logs the same readiness line. */
export const ETCD: Program = ["etcd", "--logger", "zap", "--log-outputs", "stderr"];

/** A server in its own process. Disposal kills it. */
export class ServerProcess implements AsyncDisposable {
  readonly name: string;
  readonly clientUrl: string;
  /** The complete lines that the process has logged. */
  readonly lines: string[] = [];
  readonly #args: readonly string[];
  #program: Program;
  #child: Deno.ChildProcess | null = null;
  #followed: Promise<void> = Promise.resolve();
  #onLine: (() => void)[] = [];
  /** Whether stderr has closed, which happens only on exit. */
  #isLogClosed = false;

  constructor(
    name: string,
    clientUrl: string,
    args: readonly string[],
    program: Program = KVORUM,
  ) {
    this.name = name;
    this.clientUrl = clientUrl;
    this.#args = args;
    this.#program = program;
  }

  /** Whether the process has started and its exit has not been awaited. */
  get isRunning(): boolean {
    return this.#child !== null;
  }

  /** The PID of the running process, or zero. */
  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  /** @param program Replaces the previous program, as in an upgrade. */
  start(program: Program = this.#program): void {
    assert(this.#child === null, `${this.name} is already running`);
    this.#program = program;
    const [command, ...args] = program;
    const child = new Deno.Command(command, {
      args: [...args, ...this.#args],
      stdin: "null",
      stdout: "null",
      stderr: "piped",
    }).spawn();
    this.#child = child;
    this.#isLogClosed = false;
    this.#followed = this.#follow(child);
  }

  async #follow(child: Deno.ChildProcess): Promise<void> {
    let rest = "";
    for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      this.lines.push(...lines);
      for (const wake of this.#onLine.splice(0)) wake();
    }
    this.#isLogClosed = true;
    for (const wake of this.#onLine.splice(0)) wake();
  }

  /** Sends a signal and waits for the process to exit. */
  async end(signal: Deno.Signal): Promise<Deno.CommandStatus> {
    const child = this.#child;
    assert(child !== null, `${this.name} is not running`);
    child.kill(signal);
    return await this.exited();
  }

  /** Waits for the process to exit. */
  async exited(): Promise<Deno.CommandStatus> {
    const child = this.#child;
    assert(child !== null, `${this.name} is not running`);
    const status = await child.status;
    await this.#followed;
    this.#child = null;
    for (const wake of this.#onLine.splice(0)) wake();
    return status;
  }

  /** Waits for a line that contains `text`, starting at line index `from`. */
  async line(text: string, from = 0): Promise<string> {
    const deadlineAtMs = performance.now() + LINE_WAIT_MS;
    for (;;) {
      const found = this.lines.slice(from).find((line) => line.includes(text));
      if (found !== undefined) return found;
      assert(
        this.#child !== null && !this.#isLogClosed,
        `${this.name} ended without "${text}":\n${this.lines.join("\n")}`,
      );
      const leftMs = deadlineAtMs - performance.now();
      assert(leftMs > 0, `${this.name} never logged "${text}":\n${this.lines.join("\n")}`);
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = setTimeout(resolve, leftMs);
      this.#onLine.push(resolve);
      await promise;
      clearTimeout(timer);
    }
  }

  /** Makes a unary JSON call. Returns the parsed response, or null on any failure. */
  async call<T>(path: string, body: unknown, timeoutMs = 10_000): Promise<T | null> {
    try {
      const response = await fetch(this.clientUrl + path, {
        method: "POST",
        body: JSON.stringify(body),
        headers: { connection: "close" },
        signal: AbortSignal.timeout(timeoutMs),
      });
      const text = await response.text();
      return response.ok ? JSON.parse(text) : null;
    } catch {
      return null;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.isRunning) await this.end("SIGKILL");
  }
}

/** A cluster of local processes, with their data in a temporary directory. */
export class LocalCluster implements AsyncDisposable {
  readonly members: readonly ServerProcess[];
  /** The members' peer URLs. */
  readonly peerUrls: readonly string[];
  readonly #dir: string;

  /**
   * @param flags Flags for every member.
   * @param ownFlags Returns extra flags for one member.
   * @param proxyOf Returns the URL that a member advertises instead of its own peer URL.
   * @param location Where to create the temporary directory.
   */
  constructor(
    size: number,
    flags: readonly string[] = [],
    program: Program = KVORUM,
    ownFlags: (name: string) => readonly string[] = () => [],
    proxyOf: (peerUrl: string, index: number) => string = (peerUrl) => peerUrl,
    location: { dir?: string } = {},
  ) {
    this.#dir = Deno.makeTempDirSync({ prefix: "kvorum-e2e-", ...location });
    const ports = freePorts(size * 2);
    const names = Array.from({ length: size }, (_, i) => `n${i + 1}`);
    const scheme = (flag: string) => flags.includes(flag) ? "https" : "http";
    const peer = (i: number) => `${scheme("--peer-cert-file")}://127.0.0.1:${ports[2 * i + 1]}`;
    this.peerUrls = names.map((_, i) => proxyOf(peer(i), i));
    const cluster = names.map((name, i) => `${name}=${this.peerUrls[i]}`).join(",");
    this.members = names.map((name, i) => {
      const client = `${scheme("--cert-file")}://127.0.0.1:${ports[2 * i]}`;
      const identity = Object.entries({
        "--name": name,
        "--data-dir": `${this.#dir}/${name}`,
        "--listen-client-urls": client,
        "--advertise-client-urls": client,
        "--listen-peer-urls": peer(i),
        "--initial-advertise-peer-urls": this.peerUrls[i],
        "--initial-cluster": cluster,
      }).flat();
      return new ServerProcess(name, client, [...identity, ...flags, ...ownFlags(name)], program);
    });
  }

  /** Starts one etcd to compare with. Its data is in memory if possible, so that it is fast. */
  static async startEtcd(flags: readonly string[] = []): Promise<LocalCluster> {
    const program: Program = [programPath("etcd"), ...ETCD.slice(1)];
    await using starting = new AsyncDisposableStack();
    const cluster = starting.use(
      new LocalCluster(1, flags, program, undefined, undefined, memoryDir()),
    );
    await cluster.start();
    starting.move();
    return cluster;
  }

  /** The client URL of the first member. */
  get clientUrl(): string {
    return this.members[0].clientUrl;
  }

  /** Starts all members and waits until each serves clients. */
  async start(): Promise<void> {
    for (const member of this.members) member.start();
    await Promise.all(this.members.map((member) => member.line("serving client traffic")));
  }

  /** The data directory of a member. */
  dataDir(member: ServerProcess): string {
    return `${this.#dir}/${member.name}`;
  }

  /** Polls the running members until one reports itself as the leader. */
  async leader(): Promise<ServerProcess> {
    for (;;) {
      for (const member of this.members) {
        if (!member.isRunning) continue;
        const status = await member.call<{ leader?: string; header: { member_id: string } }>(
          "/v3/maintenance/status",
          {},
          1_000,
        );
        if (status !== null && status.leader === status.header.member_id) return member;
      }
      await sleep(50);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.members.map((member) => member[Symbol.asyncDispose]()));
    await Deno.remove(this.#dir, { recursive: true });
  }
}
