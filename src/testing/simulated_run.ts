import type { Prng } from "../base/prng.ts";
import { atLeast } from "../client/calls/arguments.ts";
import { KvorumError } from "../client/errors.ts";
import { BASIC_FAULTS, Faults } from "./simulator/faults.ts";
import { SimCluster } from "./simulator/sim_cluster.ts";
import { SimNode } from "./simulator/sim_node.ts";
import { drawOptions, type SimOptions } from "./simulator/sim_options.ts";
import { waitMs, World } from "./simulator/world.ts";
import type { Simulated, SimulatedFault, SimulateOptions } from "./simulated.ts";
import { type SimulatedMachine, SimulatedMachines } from "./simulated_machines.ts";
import { TROUBLES } from "./simulated_link.ts";

/** The cluster faults behind each public fault. Those that affect only programs have none. */
const KINDS: Readonly<Record<SimulatedFault, readonly (keyof typeof BASIC_FAULTS)[]>> = {
  leaders: ["crashLeader", "isolateLeader", "transfer"],
  network: ["loss", "delay", "partition"],
  disks: ["powerLoss", "slowDisk", "diskError"],
  wires: [],
  pauses: [],
  crashes: [],
};

/** The mean time between faults of programs and their links. */
const GAP_MS: Readonly<Partial<Record<string, number>>> = {
  wires: 5_000,
  pauses: 8_000,
  // A crashed instance holds its locks until they expire, and little happens meanwhile.
  crashes: 25_000,
};
const TROUBLE_MS = 2_000;
/** The mean pause, which can exceed a lease's TTL. */
const PAUSE_MS = 12_000;
/** The mean interval and duration of cluster faults. */
const PLAN = { gapMs: 10_000, durationMs: 2_000 };
/** The delay before an instance that threw a `KvorumError` is restarted. */
const RESTART_MS = 1_000;
/** The time that programs have to finish after the faults stop. */
const CALM_MS = 120_000;
/** How often stopped members are restarted during that time. */
const POLL_MS = 250;

/** A run's failure and its virtual time. */
export interface Failure {
  readonly error: unknown;
  readonly atMs: number;
  /** The faults injected before it. */
  readonly trace: readonly string[];
}

/** One run of a program against a simulated cluster, determined by the seed and the faults. */
export class SimulatedRun<S> {
  readonly #program: (simulated: Simulated<S>) => void | Promise<void>;
  readonly #options: SimulateOptions<S>;
  readonly #shared: S;
  readonly #world: World;
  readonly #cluster: SimCluster;
  readonly #faults: Faults;
  readonly #machines: SimulatedMachines;
  readonly #running = new Map<number, SimulatedMachine>();
  readonly #stop = new AbortController();
  readonly #trace: string[] = [];
  readonly #prng: Prng;
  #failure: Failure | null = null;

  constructor(
    seed: number,
    program: (simulated: Simulated<S>) => void | Promise<void>,
    options: SimulateOptions<S>,
    faults: readonly SimulatedFault[],
  ) {
    this.#program = program;
    this.#options = options;
    this.#shared = options.shared?.() as S;
    this.#world = new World(seed);
    this.#world.onExcess = (what) =>
      this.#fail(new Error(`The simulation exceeded its limits: ${what}`));
    const cluster = new SimCluster(this.#world, optionsFor(seed, faults), {
      note: (subject, text) => {
        if (subject === "fault" || subject === "The network") this.#note(`${subject}: ${text()}`);
      },
      // Only the program's own checks decide the outcome.
      count: () => {},
      report: () => {},
    });
    cluster.bootstrap((id) => new SimNode(cluster, id, cluster.initialMembers));
    this.#cluster = cluster;
    this.#faults = new Faults(cluster, BASIC_FAULTS);
    this.#machines = new SimulatedMachines(this.#cluster);
    this.#prng = this.#world.prngFor("programs");
    for (const [kind, inject] of Object.entries(this.#troubles)) {
      // Create every kind's generator, so that its sequence does not depend on which others are
      // enabled.
      const prng = this.#world.prngFor(kind);
      if (faults.includes(kind as SimulatedFault)) {
        this.#scheduleFault(GAP_MS[kind] ?? 0, prng, inject);
      }
    }
  }

  /** Runs to completion. Returns the failure, or null. */
  async run(durationMs: number): Promise<Failure | null> {
    const instances = atLeast(0, Number(this.#options.instances ?? 2), "instances");
    for (let i = 0; i < instances; i++) this.#start(i);
    const isOver = () => this.#failure !== null || this.#running.size === 0;
    await this.#world.runUntil(durationMs, isOver);
    this.#calm();
    await this.#until(isOver);
    if (this.#running.size > 0) {
      this.#fail(
        new Error("The program did not end after the faults stopped and its signal aborted"),
      );
    }
    if (this.#failure === null && this.#options.check !== undefined) {
      this.#begin(0, this.#options.check);
      await this.#until(isOver);
    }
    for (const { clock } of this.#running.values()) clock.kill();
    for (const node of this.#cluster.nodes) node.crash("process");
    return this.#failure;
  }

  /** Starts or restarts an instance on a new machine, as a supervisor would. */
  #start(instance: number): void {
    if (this.#failure !== null) return;
    this.#begin(instance, this.#program);
  }

  async #begin(instance: number, program: (simulated: Simulated<S>) => unknown): Promise<void> {
    const machine = this.#machines.add();
    const { clock } = machine;
    this.#running.set(instance, machine);
    const prng = this.#prng.fork(`instance ${instance} at ${this.#world.nowMs}`);
    try {
      await program({
        instance,
        shared: this.#shared,
        signal: this.#stop.signal,
        connect: () => machine.connect(),
        sleep: (ms) => new Promise((resolve) => clock.after(ms, resolve)),
        random: () => prng.next(),
        ensure: (holds, text) => {
          if (holds || clock.isDead) return;
          const error = new Error(text);
          this.#fail(error);
          throw error;
        },
      });
      if (!clock.isDead) this.#running.delete(instance);
    } catch (error) {
      if (clock.isDead) return;
      clock.kill();
      if (!(error instanceof KvorumError)) return this.#fail(error);
      this.#note(`instance ${instance}: restarted after ${error.name}: ${error.message}`);
      this.#world.after(RESTART_MS, () => this.#start(instance));
    }
  }

  /** The faults of programs and their links. Each returns a function that ends it. */
  readonly #troubles: Partial<Record<SimulatedFault, (prng: Prng) => (() => void) | null>> = {
    wires: (prng) => {
      const { links } = this.#machines;
      const link = links[prng.between(0, links.length)];
      if (link === undefined) return null;
      link.trouble = TROUBLES[prng.between(0, TROUBLES.length)];
      this.#note(`client connection fault: ${link.trouble}`);
      return () => {
        link.trouble = null;
        link.cut();
      };
    },
    pauses: (prng) => {
      const [instance, machine] = this.#anyMachine(prng);
      if (machine === undefined) return null;
      const durationMs = waitMs(prng, PAUSE_MS);
      this.#note(`instance ${instance}: paused for ${durationMs} ms`);
      machine.clock.pause(durationMs);
      return () => {};
    },
    crashes: (prng) => {
      const [instance, machine] = this.#anyMachine(prng);
      if (machine === undefined) return null;
      this.#note(`instance ${instance}: crashed`);
      machine.clock.kill();
      return () => this.#start(instance);
    },
  };

  #anyMachine(prng: Prng): [number, SimulatedMachine | undefined] {
    const machines = [...this.#running].filter(([, { clock }]) => !clock.isDead);
    return machines[prng.between(0, machines.length)] ?? [-1, undefined];
  }

  #scheduleFault(gapMs: number, prng: Prng, inject: (prng: Prng) => (() => void) | null): void {
    this.#world.after(waitMs(prng, gapMs), () => {
      if (this.#stop.signal.aborted) return;
      const heal = inject(prng);
      this.#world.after(waitMs(prng, TROUBLE_MS), () => {
        heal?.();
        this.#scheduleFault(gapMs, prng, inject);
      });
    });
  }

  /** Stops all faults and aborts the programs' signal. */
  #calm(): void {
    this.#note("faults stopped");
    this.#faults.end();
    for (const link of this.#machines.links) link.trouble = null;
    for (const { clock } of this.#running.values()) clock.resume();
    this.#stop.abort(new KvorumError("CANCELLED", "the simulation is ending"));
  }

  async #until(isOver: () => boolean): Promise<void> {
    const endMs = this.#world.nowMs + CALM_MS;
    while (!isOver() && this.#world.nowMs < endMs) {
      for (const node of this.#cluster.nodes) node.start();
      await this.#world.runUntil(this.#world.nowMs + POLL_MS, isOver);
    }
  }

  #fail(error: unknown): void {
    this.#failure ??= { error, atMs: this.#world.nowMs, trace: this.#trace };
  }

  #note(text: string): void {
    if (this.#failure !== null) return;
    this.#trace.push(`${(this.#world.nowMs / 1_000).toFixed(3).padStart(8)} s  ${text}`);
  }
}

/** A default cluster of three members, with only the requested faults. */
function optionsFor(seed: number, faults: readonly SimulatedFault[]): SimOptions {
  const drawn = drawOptions(seed, true);
  const kinds = faults.flatMap((fault) => KINDS[fault]);
  return {
    ...drawn,
    network: { ...drawn.network, lossRate: 0, duplicateRate: 0, corruptRate: 0 },
    memberCount: 3,
    clockDrift: 0,
    hasSharedDisks: false,
    faults: Object.fromEntries(kinds.map((kind) => [kind, PLAN])),
  };
}
