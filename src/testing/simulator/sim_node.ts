import { formatId, type MemberId } from "../../base/ids.ts";
import type { StorageIdentity } from "../../base/storage_identity.ts";
import type { Prng } from "../../base/prng.ts";
import type { InitialMember } from "../../backend/member/membership/identity.ts";
import { MemberError } from "../../backend/errors.ts";
import { Member } from "../../backend/member/member.ts";
import { StorageCorruptedError, StorageVersionError } from "../../storage/errors.ts";
import { memoryLogStore } from "../../storage/memory/memory_log_store.ts";
import { fakeStorageIdentity } from "./fake_storage_identity.ts";
import type { MemberOptions } from "../../backend/member/options.ts";
import { observedLogStore } from "./observed_log_store.ts";
import type { NodeObserver, NodeState, RunObserver } from "./observer.ts";
import { SimClock } from "./sim_clock.ts";
import { SimDisk } from "./sim_disk.ts";
import type { SimNetwork } from "./sim_network.ts";
import type { SimOptions } from "./sim_options.ts";
import type { World } from "./world.ts";

/** How a process crashes: a power loss, or only the process being killed. */
export type CrashKind = "power" | "process";

/** The environment that a cluster's nodes share. */
export interface SimEnvironment {
  readonly world: World;
  readonly options: SimOptions;
  readonly observer: RunObserver;
  readonly network: SimNetwork;
}

/** A simulated machine. Its disk persists while its member process starts and stops. */
export class SimNode {
  readonly id: MemberId;
  readonly name: string;
  readonly disk: SimDisk;
  state: NodeState = "down";
  clock: SimClock;
  /** The running member; null while the process is down or starting. */
  member: Member | null = null;
  /** The number of starts. */
  generation = 0;
  /** Called once when the process ends. */
  readonly onEnd: Set<() => void> = new Set();
  /** Observes this node's processes. Set it before the first start. */
  observer: NodeObserver | null = null;
  readonly #environment: SimEnvironment;
  readonly #prng: Prng;
  readonly #rate: number;
  readonly #initialMembers: readonly InitialMember[];
  readonly #storageIdentity: StorageIdentity;

  constructor(
    environment: SimEnvironment,
    id: MemberId,
    initialMembers: readonly InitialMember[],
    storageIdentity: StorageIdentity = fakeStorageIdentity(id),
  ) {
    const { world, options } = environment;
    this.id = id;
    this.name = `n${formatId(id)}`;
    this.#environment = environment;
    this.#initialMembers = initialMembers;
    this.#storageIdentity = storageIdentity;
    this.#prng = world.prng.fork(`node ${id}`);
    this.#rate = 1 + options.clockDrift * (2 * this.#prng.next() - 1);
    this.disk = new SimDisk(world, `disk of ${this.name}`, options);
    this.disk.onCrashStep = () => this.crash("power");
    this.clock = new SimClock(world, this.#rate);
  }

  /** Whether requests can be sent here. */
  get isUp(): boolean {
    return this.state === "up";
  }

  /** Starts the process, if it is down. */
  start(): void {
    if (this.state !== "down") return;
    const clock = new SimClock(this.#environment.world, this.#rate);
    this.clock = clock;
    this.state = "starting";
    this.generation++;
    this.#environment.observer.count("starts");
    const options = this.#memberOptions(clock);
    Member.open(this.observer?.starting(options) ?? options).then(
      (member) => {
        if (this.clock !== clock) return;
        this.member = member;
        this.state = "up";
        this.observer?.started(member);
        clock.release();
      },
      (error) => {
        if (this.clock === clock) this.#failed(error);
      },
    );
  }

  /** The options of the member in the process that has this clock. */
  #memberOptions(clock: SimClock): MemberOptions {
    const { network, options } = this.#environment;
    const store = memoryLogStore(this.disk.memory, { segmentBytes: options.diskSegmentBytes });
    return {
      storage: observedLogStore(store, this.observer?.observeStorage(store)),
      connect: ({ memberId }) => network.connect(memberId, clock),
      clock,
      prng: this.#prng.fork(`generation ${this.generation}`),
      bootstrap: {
        clusterId: 99n,
        memberId: this.id,
        storageIdentity: this.#storageIdentity,
        initialMembers: this.#initialMembers,
      },
      attributes: { name: this.name, clientUrls: [] },
      timing: options.timing,
      readMode: options.readMode,
      maintenance: { quotaBytes: options.quotaBytes },
      machine: {
        segmentBytes: options.historySegmentBytes,
        compactionStepBytes: options.historySegmentBytes,
        ...options.bounds,
      },
      defersCommitNotices: true,
      onEvent: (event) => {
        if (this.clock === clock && event.type === "failed") this.#failed(event.error);
      },
    };
  }

  /** Crashes the process. A power loss also drops any part of the unsynced data. */
  crash(kind: CrashKind): void {
    if (this.state === "down" || this.state === "removed" || this.state === "lost") return;
    this.#environment.observer.note(this.name, () => kind === "power" ? "loses power" : "dies");
    this.#end("down", kind);
    if (kind === "power") this.disk.memory.crash(this.#prng);
    else this.disk.memory.kill();
  }

  /** Crashes the process and permanently loses its storage. */
  wipe(): void {
    this.#environment.observer.note(this.name, () => "loses its storage");
    this.#end("lost");
    this.disk.memory.crash(this.#prng);
  }

  /** Shuts the member down gracefully. The caller crashes it if that takes too long. */
  close(): void {
    const { member, clock } = this;
    if (member === null || this.state !== "up") return;
    this.state = "closing";
    this.#environment.observer.note(this.name, () => "closes");
    member.close().then(() => {
      if (this.clock !== clock) return;
      this.#environment.observer.note(this.name, () => "closed");
      this.#end("down");
    }, (error) => {
      if (this.clock === clock) this.#failed(error);
    });
  }

  #failed(error: unknown): void {
    const state = stateAfter(error);
    this.observer?.failed(error, state);
    this.#end(state);
    // The process releases its files, and loses only what was never durable.
    this.disk.memory.kill();
  }

  #end(state: NodeState, kind: CrashKind = "process"): void {
    this.observer?.ending();
    this.clock.kill(kind === "power");
    this.clock = new SimClock(this.#environment.world, this.#rate);
    this.member = null;
    this.state = state;
    for (const fn of [...this.onEnd]) fn();
    this.onEnd.clear();
  }
}

/** The state in which a member's failure leaves its node. */
function stateAfter(error: unknown): NodeState {
  if (error instanceof MemberError && error.reason === "removed") return "removed";
  if (error instanceof StorageCorruptedError) return "lost";
  // A flipped bit can also change the format version, but a newer release can read a higher level.
  const hasWrongVersion = error instanceof StorageVersionError &&
    !error.message.includes("requires feature level");
  return hasWrongVersion ? "lost" : "down";
}
