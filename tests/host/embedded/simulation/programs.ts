/** Programs with an embedded member each, on simulated disks and sockets, in virtual time. */
import { nextTick } from "node:process";
import { sleep } from "../../../../src/base/sleep.ts";
import {
  connect,
  type Endpoint,
  InProcessMember,
  type KvorumClient,
  type LogStore,
  memberList,
} from "../../../../src/entries/embedded.ts";
import { PeerSecret } from "../../../../src/host/membership/peer_secret.ts";
import { canonicalUrl } from "../../../../src/host/membership/peer_urls.ts";
import type { MemoryDisk } from "../../../../src/storage/memory/memory_disk.ts";
import { memoryLogStore } from "../../../../src/storage/memory/memory_log_store.ts";
import { SimulatedLink } from "../../../../src/testing/simulated_link.ts";
import { SimClock } from "../../../../src/testing/simulator/sim_clock.ts";
import { SimDisk } from "../../../../src/testing/simulator/sim_disk.ts";
import { World } from "../../../../src/testing/simulator/world.ts";
import { simulatedCrypto } from "./sim_crypto.ts";
import { SimSocket } from "./sim_socket.ts";

const NAMES = ["a", "b", "c", "d", "e"];
const DISK = { syncMinMs: 1, syncMaxMs: 20, hasSharedDisks: false };
const WAIT_MS_MAX = 120_000;

/** Each program presents a secret of its own, which tells the network whose socket it is. */
export const secretOf = (name: string): string => name.repeat(32);

/** One machine. Its disk survives its process. */
export class Program {
  readonly name: string;
  readonly credential: string;
  url: string;
  disk!: SimDisk;
  clock: SimClock;
  /** Null unless the process runs and listens. */
  member: InProcessMember | null = null;
  /** Why the current process could not open its member, or why that stopped. */
  failure: string | null = null;
  /** What `onError` has received in the current process. */
  reports: string[] = [];
  /** Programs on different sides of a partition lose all messages to each other. */
  side = 0;
  /** Whether the current process has reported that it is ready. */
  isReady = false;
  readonly #all: Programs;

  constructor(all: Programs, name: string) {
    this.#all = all;
    this.name = name;
    this.url = `https://${name}.test`;
    this.credential = new PeerSecret([secretOf(name)]).credential;
    this.clock = all.newClock();
    this.loseDisk();
  }

  get storage(): LogStore {
    return memoryLogStore(this.disk.memory, { segmentBytes: 65_536 });
  }

  /** Starts a new process. Resolves once it listens or has failed, unless it is killed first. */
  async start(options = {}): Promise<void> {
    this.kill();
    const clock = this.clock = this.#all.newClock();
    const reports = this.reports = [];
    const fail = (error) => clock.run(() => this.failure = error?.message ?? null);
    this.failure = null;
    await InProcessMember.open({
      storage: this.storage,
      name: this.name,
      ...options.peers && { peerUrls: [this.url] },
      peerSecret: [this.name, ...NAMES].map(secretOf),
      clock,
      prng: this.#all.prng.fork(this.name),
      onError: ({ message }) => reports.push(message),
      ...options,
    }).then((member) => {
      clock.run(() => this.member = member);
      member.ready.then((isReady) => clock.run(() => this.isReady = isReady));
      member.closed.then(fail);
    }, fail);
  }

  /** Cuts the power. */
  kill(): void {
    this.member = null;
    this.isReady = false;
    this.clock.kill();
    this.disk?.memory.crash(this.#all.prng);
  }

  loseDisk(): void {
    this.kill();
    this.disk = new SimDisk(this.#all.world, this.name, DISK);
    this.disk.onCrashStep = () => this.kill();
  }

  /** Replaces the disk with a copy of another, as cloning a machine does. */
  copyDisk(image: MemoryDisk): void {
    this.loseDisk();
    const memory = Object.assign(image.clone(), { onOperation: this.disk.memory.onOperation });
    Object.assign(this.disk, { memory });
  }

  /** Waits for a report that contains one of these texts, and returns it. */
  async reported(...texts: string[]): Promise<string> {
    const find = () => this.reports.find((report) => texts.some((it) => report.includes(it)));
    await this.#all.until(`${this.name} to report "${texts[0]}"`, () => find() !== undefined);
    return find()!;
  }

  /** Waits for the member to stop or to refuse to open, and returns the reason. */
  async stopped(): Promise<string> {
    await this.#all.until(`${this.name} to stop`, () => this.failure !== null);
    return this.failure!;
  }
}

/** Five machines, named a to e. */
export class Programs {
  readonly world: World;
  readonly prng: World["prng"];
  readonly clock: SimClock;
  readonly list: readonly Program[];
  /** The connections of clients. */
  readonly links: SimulatedLink[] = [];
  /** Selects the messages between members that never arrive. */
  isLost: (bytes: Uint8Array) => boolean = () => false;
  /** The further delay of an HTTP request or response on its way. */
  delayMs: (from: Program, to: Program | undefined) => number = () => 0;
  /** Sees each HTTP exchange between members, as a proxy does, and returns the response's body. */
  relay: (url: string, request: RequestInit, response: string) => string = (...args) => args[2];

  constructor(seed = 1) {
    this.world = new World(seed);
    this.world.eventRounds = 2;
    this.world.drainMicrotasks = () => new Promise((resolve) => nextTick(resolve));
    this.prng = this.world.prng;
    this.clock = this.newClock();
    this.list = NAMES.map((name) => new Program(this, name));
  }

  newClock(): SimClock {
    const clock = new SimClock(this.world, 1);
    clock.release();
    return clock;
  }

  endpoints(programs: readonly Program[], clock = this.clock): Endpoint[] {
    return programs.map((program) => {
      const link = new SimulatedLink(clock, this.prng, () => {
        program.clock.onKilled.add(() => clock.run(() => link.cut()));
        return program.member?.dial() ?? null;
      });
      this.links.push(link);
      return () => link.dial();
    });
  }

  connect(...programs: readonly Program[]): KvorumClient {
    return connect(this.endpoints(programs), { clock: this.clock, prng: this.prng });
  }

  /** Waits until the cluster has exactly these members, all as voters. */
  async untilVoters(...programs: readonly Program[]): Promise<void> {
    await using client = this.connect(...programs);
    const wanted = programs.map(({ name }) => name).sort().join();
    await this.until(`the voters ${wanted}`, async () => {
      const members = await memberList(client, { deadlineMs: WAIT_MS_MAX });
      const names = members.map(({ name, isLearner }) => isLearner ? "learner" : name);
      return names.sort().join() === wanted && members.every(({ id }) => this.#hasLeader(id));
    });
  }

  /** Waits until the member list has the current URL of each of these programs. */
  async untilUrls(...programs: readonly Program[]): Promise<void> {
    await using client = this.connect(...programs);
    await this.until("the new URLs", async () => {
      const members = await memberList(client, { deadlineMs: WAIT_MS_MAX });
      const urlsOf = (name) => members.find((it) => it.name === name)?.peerUrls.map(canonicalUrl);
      return programs.every(({ name, url }) => urlsOf(name)?.join() === canonicalUrl(url));
    });
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.clock, ms);
  }

  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.world.nowMs + WAIT_MS_MAX;
    while (!await condition()) {
      if (this.world.nowMs > endMs) {
        const states = this.list.map((it) => `${it.name}: ${it.failure ?? it.reports.at(-1)}`);
        throw new Error([`Timed out waiting for ${what}`, ...states].join("\n"));
      }
      await this.sleep(100);
    }
  }

  /** Runs virtual time until `scenario` ends. Meanwhile the globals for I/O are simulated. */
  async run(scenario: (programs: this) => Promise<void>): Promise<void> {
    using restore = new DisposableStack();
    const globals = {
      crypto: simulatedCrypto(this.prng.fork("crypto")),
      WebSocket: new Proxy(SimSocket, {
        construct: (_, [url, [secret]]) => this.#dial(url, secret),
      }),
      fetch: (url, request) => this.#fetch(url, request),
    };
    for (const [name, value] of Object.entries(globals)) {
      const real = Object.getOwnPropertyDescriptor(globalThis, name)!;
      restore.defer(() => Object.defineProperty(globalThis, name, real));
      Object.defineProperty(globalThis, name, { value, configurable: true });
    }
    // The simulated `fetch` has no connections, and a crashed program would not close a pool.
    const { createHttpClient } = Deno;
    restore.defer(() => Deno.createHttpClient = createHttpClient);
    Deno.createHttpClient = () => undefined;
    let isOver = false;
    const result = scenario(this);
    result.then(() => isOver = true, () => isOver = true);
    await this.world.runUntil(Infinity, () => isOver);
    if (!isOver) throw new Error(`The scenario is stuck at ${this.world.nowMs} ms`);
    await result;
  }

  #hasLeader(id: bigint): boolean {
    return this.list.some(({ member }) => member?.status.memberId === id && member.status.leader);
  }

  #listenerAt(url: string): Program | undefined {
    const { hostname } = new URL(url);
    return this.list.find((it) => it.member !== null && new URL(it.url).hostname === hostname);
  }

  #dial(url: string, credential: string): SimSocket {
    const dialler = this.list.find((it) => it.credential === credential)!;
    const listener = dialler.clock.isDead ? undefined : this.#listenerAt(url);
    const isLost = (bytes) => dialler.side !== listener?.side || this.isLost(bytes);
    const socket = new SimSocket(dialler.clock, isLost);
    if (!listener?.member.isPeer(credential)) socket.close(1006, "the connection failed");
    else listener.member.acceptPeer(socket.connectTo(listener.clock));
    return socket;
  }

  #fetch(url: string, { signal, ...request }: RequestInit): Promise<Response> {
    const sender = this.list.find((it) => request.headers.authorization.endsWith(it.credential))!;
    const { clock } = sender;
    return new Promise((resolve, reject) => {
      if (clock.isDead) return;
      signal!.addEventListener("abort", () => reject(signal!.reason));
      this.#deliver(sender, url, request).then(
        (response) => response && clock.run(() => resolve(response)),
        (error) => clock.run(() => reject(error)),
      );
    });
  }

  /**
   * Returns null if a partition drops the request. It may arrive long after its sender has died.
   */
  async #deliver(sender: Program, url: string, request: RequestInit): Promise<Response | null> {
    const addressee = this.#listenerAt(url);
    await this.sleep(4 + this.delayMs(sender, addressee));
    const listener = this.#listenerAt(url);
    if (listener === undefined) throw new TypeError("connection refused");
    if (listener.side !== sender.side) return null;
    const response = await listener.member.fetch(new Request(url, request));
    const text = this.relay(url, request, await response.text());
    await this.sleep(this.delayMs(listener, sender));
    return new Response(text, response);
  }
}
