/** Hosts whose servers are processes of the `kvorum` command, and the faults that they share. */
import { freePorts } from "../../support/free_ports.ts";
import { type Program, ServerProcess } from "../../support/local_cluster.ts";
import { kvorumCommand, SERVER_RUNTIME } from "../../support/server_runtime.ts";
import { sleep } from "../../support/sleep.ts";
import type { Route, RunningHost, Stage } from "../host.ts";
import type { Disk } from "./disk.ts";
import { ProxyLink } from "./links.ts";
import { previousCommand } from "./previous_release.ts";

/** Longer than a client waits for a ping, and than the shortest TTL of the workloads. */
export const FREEZE_MS = 3_500;
/** Long enough for every workload to attempt a write. */
export const FULL_MS = 2_500;
const FAILURE = /"msg":"(member|instance) failed"/;
const PROBLEM = /"msg":"(internal error|instance failed)"|^Internal error|AssertionError|Uncaught/;

/** A running server, which restarts with the same arguments. */
export class Server {
  readonly process: ServerProcess;
  /** Whether it runs the previous release when it next starts. */
  isPrevious = false;
  /** Further flags for its next start. */
  flags: readonly string[] = [];
  /** A module that runs before the command. */
  preload: URL | null = null;
  /** The server's command line, for this release or the previous one. */
  commandOf = (isPrevious: boolean): Promise<Program> =>
    isPrevious ? previousCommand() : kvorumCommand(SERVER_RUNTIME);
  readonly #subcommand: string;
  readonly #disk: Disk | null;
  #problems: string[] = [];
  #linesRead = 0;
  #linesAtStart = 0;

  constructor(process: ServerProcess, disk: Disk | null, subcommand = "serve") {
    this.process = process;
    this.#disk = disk;
    this.#subcommand = subcommand;
  }

  /** A server on a free port. */
  static create(
    name: string,
    flags: readonly string[],
    disk: Disk | null,
    subcommand = "serve",
  ): Server {
    const url = `http://127.0.0.1:${freePorts(1)[0]}`;
    const advertised = subcommand === "serve" ? ["--advertise-client-urls", url] : [];
    const args = ["--listen-client-urls", url, ...advertised, ...flags];
    return new Server(new ServerProcess(name, url, args), disk, subcommand);
  }

  get url(): string {
    return this.process.clientUrl;
  }

  /** Starts the process, without waiting for it. */
  async spawn(): Promise<void> {
    const command = await this.commandOf(this.isPrevious);
    if (this.preload !== null) command.splice(-1, 0, `--import=${this.preload.href}`);
    const program: Program = [...command, this.#subcommand, ...this.flags];
    this.#linesAtStart = this.process.lines.length;
    this.process.start(this.#disk?.enter(program) ?? program);
  }

  /** Kills the process if it runs, and waits until a new one serves. */
  async restart(): Promise<void> {
    await this.kill();
    const from = this.process.lines.length;
    await this.spawn();
    await this.process.line("serving client traffic", from);
  }

  async kill(): Promise<void> {
    const { process } = this;
    if (!process.isRunning) return;
    const { signal, code } = await process.end("SIGKILL").catch(() => process.exited());
    if (signal === "SIGKILL") return;
    // Any number of warnings about the requests in flight may follow the cause.
    const lines = process.lines.slice(this.#linesAtStart);
    const cause = lines.find((line) => FAILURE.test(line)) ?? lines.slice(-5).join("\n");
    this.#problems.push(`${process.name} exited with ${code}:\n${cause}`);
  }

  async freeze(durationMs: number): Promise<void> {
    const { pid } = this.process;
    Deno.kill(pid, "SIGSTOP");
    await sleep(durationMs);
    Deno.kill(pid, "SIGCONT");
  }

  takeProblems(): string[] {
    const { name, lines } = this.process;
    const logged = lines.slice(this.#linesRead).filter((line) => PROBLEM.test(line));
    this.#linesRead = lines.length;
    return [...this.#problems.splice(0), ...logged.map((line) => `${name} logged ${line}`)];
  }
}

/** The processes of a store, with a link in front of each. */
export class Servers implements RunningHost {
  /** The members or instances. */
  readonly stores: readonly Server[];
  /** If there are any, clients use them instead of `stores`. */
  readonly replicas: Server[] = [];
  readonly links: ProxyLink[] = [];
  readonly disk: Disk | null;
  /** Disposed after the servers have ended. */
  readonly resources: AsyncDisposableStack = new AsyncDisposableStack();
  #endpoints: readonly string[];

  constructor(stores: readonly Server[], disk: Disk | null) {
    this.stores = stores;
    this.disk = this.resources.use(disk);
    this.#endpoints = this.#linkTo(stores);
  }

  get #all(): Server[] {
    return [...this.stores, ...this.replicas];
  }

  /** Starts a read replica with its copy on the disk, and routes the clients through it. */
  async addReplica(): Promise<void> {
    const dataDir = `${this.disk!.directory}/replica`;
    const flags = ["--endpoints", this.#endpoints.join(), "--data-dir", dataDir];
    const replica = Server.create("replica", flags, this.disk, "replica");
    this.replicas.push(replica);
    this.#endpoints = this.#linkTo(this.replicas);
    await replica.restart();
  }

  route(): Route {
    return { endpoints: this.#endpoints };
  }

  directRoute(): Route {
    return { endpoints: this.stores.map(({ url }) => url) };
  }

  async reopen(): Promise<void> {
    await Promise.all(this.#all.map((server) => server.kill()));
    await Promise.all(this.#all.map((server) => server.restart()));
  }

  takeProblems(): string[] {
    return this.#all.flatMap((server) => server.takeProblems());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map((server) => server.kill()));
    await this.resources.disposeAsync();
  }

  #linkTo(servers: readonly Server[]): string[] {
    const links = servers.map(({ url }) => this.resources.use(new ProxyLink(url)));
    this.links.push(...links);
    return links.map(({ url }) => url);
  }
}

/** Calls `start`, and disposes of the host if that fails. */
export async function started<R extends RunningHost>(
  host: R,
  start: () => Promise<unknown>,
): Promise<R> {
  await using cleanup = new AsyncDisposableStack();
  cleanup.use(host);
  await start();
  cleanup.move();
  return host;
}

/** One of the servers, at random. */
export function anyOf(servers: readonly Server[], { prng }: Stage): Server {
  return servers[prng.between(0, servers.length)];
}

/** Restarts the server of the previous release beside the others, and then upgrades it. */
export async function upgrade({ stores }: Servers, stage: Stage): Promise<void> {
  const [server] = stores;
  await sleep(1_500);
  await server.restart();
  await stage.untilWrites();
  server.isPrevious = false;
  await server.restart();
}

/** Fills the disk for a while. A server may stop, as a Raft member must if its log fails. */
export async function fillDisk(servers: Servers, stage: Stage): Promise<void> {
  await servers.disk!.fill();
  await sleep(FULL_MS);
  await servers.disk!.free();
  await servers.reopen();
  const problems = servers.takeProblems().filter((text) => !/space|full|ENOSPC/i.test(text));
  for (const problem of problems) stage.findings.report(problem);
  await stage.kvorum.disarm(stage.truth);
}
