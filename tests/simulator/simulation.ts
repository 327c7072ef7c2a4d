import type { MemberId } from "../../src/base/ids.ts";
import type { Machine } from "../../src/core/state_machine/machine.ts";
import { isJoint, membersOf } from "../../src/core/raft/configuration.ts";
import { faultOfBitFlip, faultOfCut } from "./checks/cut_logs.ts";
import { faultOfReading } from "./checks/frames.ts";
import { Leftovers } from "./checks/leftovers.ts";
import { OLD_SNAPSHOT } from "./checks/reports.ts";
import { driftOf, faultOf } from "./checks/stores.ts";
import { CacheWorkload } from "./clients/cache_workload.ts";
import { MaintenanceWorkload } from "./clients/maintenance_workload.ts";
import { Contender } from "./clients/contender.ts";
import { MirrorWorkload } from "./clients/mirror_workload.ts";
import { DatabaseUser } from "./clients/database_user.ts";
import { RecipeWorker, scenariosOf } from "./clients/recipe_worker.ts";
import { History } from "./clients/history.ts";
import { Administrator } from "./clients/administrator.ts";
import { ClientWires } from "./clients/client_wires.ts";
import { Program } from "./clients/program.ts";
import { text } from "./model/kv_model.ts";
import { KvClient } from "./clients/kv_client.ts";
import { RandomClient } from "./clients/random_client.ts";
import { LeaderSeeker } from "./clients/leader_seeker.ts";
import { LeaseHolder } from "./clients/lease_holder.ts";
import { Reader } from "./clients/reader.ts";
import { SimServices } from "./clients/sim_services.ts";
import { QuotaWorkload } from "./clients/quota_workload.ts";
import { UserClient } from "./clients/user_client.ts";
import { UserProgram } from "./clients/user_program.ts";
import { UserWatcher } from "./clients/user_watcher.ts";
import { SimReadReplica } from "./clients/sim_read_replica.ts";
import { CancellationWorkload } from "./clients/cancellation_workload.ts";
import { WatchClient } from "./clients/watch_client.ts";
import { WatchCrowd } from "./clients/watch_crowd.ts";
import { compactAndFree, drill } from "./drills.ts";
import { Faults } from "../../src/testing/simulator/faults.ts";
import { ALL_FAULTS } from "./faults/all_faults.ts";
import { flood } from "./flood.ts";
import { injectByzantineMessages } from "./byzantine.ts";
import { linearizability } from "./linearizability/search.ts";
import { liveLong } from "./long_life/long_life.ts";
import { connectUnauthenticated, floodHandshakes } from "./handshake_flood.ts";
import { CheckedCluster } from "./cluster/checked_cluster.ts";
import type { CheckedNode } from "./cluster/checked_node.ts";
import type { SimOptions } from "../../src/testing/simulator/sim_options.ts";
import { Verdict, type Violation } from "./verdict.ts";
import { World } from "../../src/testing/simulator/world.ts";

/** The result of one run. */
export interface SimResult {
  readonly seed: number;
  readonly violation: Violation | null;
  /** Elapsed virtual time. */
  readonly simulatedMs: number;
  readonly eventCount: number;
  readonly counts: ReadonlyMap<string, number>;
  readonly trace: readonly string[];
}

/** Polling interval in the fault-free phase. */
const POLL_MS = 250;
/** Minimum pause of clients that have been served, while others still wait. */
const SERVED_PAUSE_MS = 1_000;
/** Time for the effects of a fault to pass, longer than any client timeout. */
const FORGOTTEN_MS = 7_000;
/** Time to recover from a lost frame. */
const HEALED_MS = 3_000;
/** Time for a client to reconnect after noticing that its server is gone. */
const FOUND_MS = 5_000;
/** Microtask rounds per event when events are sparse, since no later event may flush them. */
const QUIET_EVENT_ROUNDS = 16;
/** The same while members close: the last one's whole shutdown follows a single event. */
const CLOSING_EVENT_ROUNDS = 64;
/** Time limit for closing everything. */
const CLOSE_MS = 15_000;
/** Most entries a healthy member may lag behind. */
const LAG_MAX = 50;
/**
 * Time for every workload to succeed in steady state. Some wait for another's session to expire.
 */
const STEADY_STATE_MS = 60_000;

/**
 * Runs one simulation. Equal options, which include the seed, give equal runs.
 *
 * @param observe Receives the cluster before it starts.
 */
export async function simulate(
  options: SimOptions,
  isTraced = false,
  observe: (cluster: CheckedCluster) => void = () => {},
): Promise<SimResult> {
  const run = new Simulation(options, isTraced, observe);
  return await run.run();
}

class Simulation {
  readonly #options: SimOptions;
  readonly #world: World;
  readonly #verdict: Verdict;
  readonly #cluster: CheckedCluster;
  readonly #history: History;
  readonly #clients: readonly KvClient[];
  /** The remaining workloads. */
  readonly #others: readonly { readonly okCount: number; stop(): void }[];
  readonly #watchers: readonly WatchClient[];
  readonly #crowds: readonly WatchCrowd[];
  readonly #programs: readonly Program[];
  readonly #users: UserClient[] = [];
  readonly #watchingUsers: UserWatcher[] = [];
  readonly #administrators: readonly Administrator[];
  readonly #userPrograms: readonly UserProgram[];
  readonly #userWires: ClientWires | null;
  readonly #services: SimServices;
  readonly #readReplicas: SimReadReplica[] = [];
  readonly #faults: Faults<CheckedCluster>;
  readonly #wires: ClientWires | null;
  #isServed = false;
  /** The last time the cluster was unhealthy in the fault-free phase. */
  #unsteadyAtMs = 0;

  constructor(options: SimOptions, isTraced: boolean, observe: (cluster: CheckedCluster) => void) {
    this.#options = options;
    this.#world = new World(options.seed);
    this.#verdict = new Verdict(this.#world, isTraced);
    this.#world.onExcess = (what) => this.#verdict.report("excess", what);
    this.#cluster = new CheckedCluster(this.#world, options, this.#verdict);
    observe(this.#cluster);
    this.#history = new History(this.#cluster);
    this.#faults = new Faults(this.#cluster, ALL_FAULTS);
    const cluster = this.#cluster;
    const make = <T>(count: number, one: (number: number) => T) =>
      Array.from({ length: count }, (_, i) => one(i + 1));
    this.#clients = make(options.clientCount, (i) => new KvClient(cluster, this.#history, i));
    const holders = make(options.leaseHolderCount, (i) => new LeaseHolder(cluster, i));
    this.#watchers = make(options.watcherCount, (i) => new WatchClient(cluster, i));
    this.#crowds = make(options.watchCrowdCount, (i) => new WatchCrowd(cluster, i));
    // The leasing cache relies on bounded clock drift.
    const cacherCount = options.faults.clockJump === undefined ? options.cacherCount : 0;
    const services = this.#services = new SimServices(this.#verdict);
    const wires = options.programCount > 0 ? new ClientWires(cluster, services) : null;
    this.#wires = wires;
    this.#programs = wires === null
      ? []
      : make(options.programCount, (i) => new Program(cluster, this.#history, wires, i));
    if (wires !== null) {
      for (let i = 1; i <= options.readReplicaCount; i++) {
        const others = [...this.#readReplicas];
        this.#readReplicas.push(new SimReadReplica(cluster, this.#history, wires, others, i));
      }
    }
    const taken = new Set<string>();
    const scenarios = scenariosOf(cluster);
    const others = wires === null ? [] : [
      ...make(options.readerCount, (i) => new Reader(cluster, wires, i)),
      ...make(options.contenderCount, (i) => new Contender(cluster, wires, taken, i)),
      ...make(cacherCount, (i) => new CacheWorkload(cluster, this.#history, wires, i)),
      ...make(options.copierCount, (i) => new MirrorWorkload(cluster, wires, i)),
      ...make(options.recipeWorkerCount, (i) => new RecipeWorker(cluster, wires, scenarios, i)),
      ...make(options.databaseUserCount, (i) => new DatabaseUser(cluster, wires, i)),
      ...make(options.maintainerCount, (i) => new MaintenanceWorkload(cluster, wires, i)),
      ...make(options.quotaBytes > 0 ? 1 : 0, (i) => new QuotaWorkload(cluster, wires, i)),
      ...make(options.cancellerCount, (i) => new CancellationWorkload(cluster, wires, i)),
    ];
    const randomClients = make(options.randomClientCount, (i) => new RandomClient(cluster, i));
    for (let i = 1; i <= options.userCount; i++) {
      this.#users.push(new UserClient(cluster, services, this.#users, i));
      this.#watchingUsers.push(new UserWatcher(cluster, services, i));
    }
    this.#administrators = make(
      options.userCount > 0 ? 2 : 0,
      (i) => new Administrator(cluster, services, this.#users, i),
    );
    this.#others = [...holders, ...randomClients, ...others];
    const userWires = options.userCount > 0 ? new ClientWires(cluster, services, true) : null;
    this.#userWires = userWires;
    this.#userPrograms = userWires === null
      ? []
      : make(2, (i) => new UserProgram(cluster, services, userWires, i));
  }

  async run(): Promise<SimResult> {
    const { stormMs } = this.#options;
    await this.#world.runUntil(stormMs, () => this.#verdict.violation !== null);
    if (this.#verdict.violation === null) await this.#calm();
    // The members that received Byzantine messages are gone, so all rules apply again.
    this.#verdict.checkedRules = null;
    if (this.#options.isLongLived && this.#verdict.violation === null) {
      liveLong(this.#world, this.#options, this.#verdict);
    }
    const { counts } = this.#verdict;
    counts.set("operations", this.#history.operationCount);
    counts.set("watch events", this.#watchers.reduce((sum, { eventCount }) => sum + eventCount, 0));
    counts.set("entries", this.#cluster.committedLog.lastIndex);
    counts.set("joint configurations", this.#cluster.oracle.jointCount);
    return {
      seed: this.#options.seed,
      violation: this.#verdict.violation,
      simulatedMs: this.#world.nowMs,
      eventCount: this.#world.eventCount,
      counts,
      trace: this.#verdict.trace(),
    };
  }

  /**
   * The fault-free phase: within bounded time, clients must be served and members must converge.
   */
  async #calm(): Promise<void> {
    this.#verdict.note("fault", () => "Fault injection has stopped");
    this.#faults.end();
    this.#cluster.isCalm = true;
    let deadlineAtMs = this.#world.nowMs + this.#options.calmMs;
    const clients = [...this.#clients, ...this.#programs, ...this.#users];
    const served = clients.map(({ okCount }) => okCount);
    const unserved = () => clients.filter(({ okCount }, i) => okCount <= served[i] + 2);
    await this.#until(deadlineAtMs, () => {
      this.#noteUnsteadiness();
      this.#cluster.awaited = new Set(unserved());
      this.#cluster.quietUntilMs = this.#world.nowMs + SERVED_PAUSE_MS;
      return this.#cluster.awaited.size === 0;
    });
    if (unserved().length > 0) {
      return this.#verdict.report("liveness", `clients are not served: ${this.#describe()}`);
    }
    this.#isServed = true;
    this.#checkCounts();
    const { hasDrills, isFlooded } = this.#options;
    // Stop background message loss, or the cluster would never be idle.
    const drainedMs = this.#cluster.network.heal();
    if (hasDrills) await this.#rest();
    const programs = [...this.#userPrograms, ...this.#administrators];
    const others = [...this.#others, ...this.#readReplicas, ...programs];
    for (const client of [...clients, ...others]) client.stop();
    this.#world.eventRounds = QUIET_EVENT_ROUNDS;
    if (hasDrills) await this.#drill();
    if (isFlooded && this.#verdict.violation === null) await flood(this.#cluster);
    deadlineAtMs = this.#world.nowMs + this.#options.calmMs;
    // Lease clocks agree only after a heartbeat that has not waited behind a delayed frame.
    const { timing, network } = this.#options;
    const syncedMs = drainedMs + timing.heartbeatIntervalMs + network.delayMaxMs;
    await this.#until(deadlineAtMs, () => this.#world.nowMs >= syncedMs);
    await this.#until(deadlineAtMs, () => this.#whyNotEqual() === null);
    // Saving many small segments on a slow disk takes seconds, and the stored snapshot is old
    // meanwhile.
    const isOld = ({ fault }: CheckedNode) => fault?.startsWith(OLD_SNAPSHOT) === true;
    const saving = this.#cluster.upNodes().filter((node) => node.log.isSaving && isOld(node));
    if (saving.length > 0) {
      await this.#until(deadlineAtMs, () => !saving.some(isOld) && this.#whyNotEqual() === null);
    }
    const reason = this.#whyNotEqual();
    if (reason !== null) this.#verdict.report("liveness", `${reason}: ${this.#describe()}`);
    this.#checkStores();
    if (hasDrills) await compactAndFree(this.#cluster, () => this.#whyUnsteady());
    await this.#close();
  }

  async #drill(): Promise<void> {
    const seeker = this.#wires && new LeaderSeeker(this.#cluster, this.#wires);
    await seeker?.find();
    if (this.#verdict.violation !== null) return;
    await drill(this.#cluster, () => this.#whyUnsteady());
  }

  /** Closes everything gracefully and checks for leaks. */
  async #close(): Promise<void> {
    this.#cluster.isOver = true;
    const members = this.#cluster.upNodes().flatMap(({ member }) => member ?? []);
    const leftovers = new Map(members.map((each) => [each, new Leftovers(each.machine)]));
    const watchers = [...this.#watchingUsers, ...this.#watchers, ...this.#crowds];
    for (const watcher of watchers) watcher.stop();
    let isLeft = this.#wires === null;
    this.#leave().then(() => isLeft = true);
    const untilMs = this.#world.nowMs + CLOSE_MS;
    await this.#world.runUntil(untilMs, () => isLeft);
    if (!isLeft) this.#verdict.report("leak", "a client does not close");
    if (this.#verdict.violation === null) this.#checkHistories();
    this.#checkFrames();
    if (this.#options.hasDrills) await floodHandshakes(this.#cluster);
    // Most rules are disabled from here on.
    if (this.#wires !== null) await injectByzantineMessages(this.#cluster);
    const { network: { wires } } = this.#cluster;
    const running = this.#cluster.upNodes().map((node) => ({
      node,
      clock: node.clock,
      unauthenticated: connectUnauthenticated(this.#cluster, node.id, [null, null]),
    }));
    this.#world.eventRounds = CLOSING_EVENT_ROUNDS;
    for (const { node } of running) {
      const { member, name } = node;
      if (member !== null) {
        this.#services.of(member).close();
        const fault = leftovers.get(member)?.fault ?? null;
        if (fault !== null) this.#verdict.report("leak", `${name} leaks ${fault}`);
      }
      node.close();
    }
    const isClosed = () => running.every(({ clock }) => clock.isDead);
    await this.#world.runUntil(untilMs + CLOSE_MS, isClosed);
    if (!isClosed()) this.#verdict.report("leak", "a member does not close");
    for (const { node: { name }, clock, unauthenticated } of running) {
      const isHeld = unauthenticated.some(({ isClosed }) => !isClosed);
      if (isHeld) this.#verdict.report("leak", `${name} leaves an unauthenticated connection open`);
      if (wires.isOpenAt(clock)) this.#verdict.report("leak", `${name} leaves a connection open`);
      const { timerCount } = clock;
      // User workloads set timers on the member's clock.
      if (timerCount === 0 || this.#options.userCount > 0) continue;
      this.#verdict.report("leak", `${timerCount} timers of ${name} keep running`);
    }
    const { node } = running[this.#options.seed % running.length] ?? {};
    const prng = this.#world.prngFor("where a log is cut");
    if (node === undefined || !isClosed()) return;
    const { memory } = node.disk;
    const fault = await faultOfCut(memory, prng) ?? await faultOfBitFlip(memory, prng);
    if (fault !== null) this.#verdict.report("disks", `The log of ${node.name} ${fault}`);
  }

  /** Closes clients, then read replicas, downstream ones first. */
  async #leave(): Promise<void> {
    await this.#wires?.close();
    await this.#userWires?.close();
    for (const follower of this.#readReplicas.toReversed()) await follower.close();
    this.#wires?.closePorts();
    this.#userWires?.closePorts();
  }

  /**
   * Checks steady state: once healthy, the cluster serves every workload promptly and without
   * errors, holds no election and loses no connection.
   */
  async #rest(): Promise<void> {
    const verdict = this.#verdict;
    // Revoked permissions would cause errors.
    for (const administrator of this.#administrators) administrator.stop();
    const healedMs = this.#world.nowMs + HEALED_MS;
    // Timeouts add up along a chain of read replicas.
    const forgottenMs = FORGOTTEN_MS * (1 + Math.min(2, this.#readReplicas.length));
    const deadlineAtMs = this.#world.nowMs + this.#options.calmMs;
    await this.#until(deadlineAtMs, () => {
      this.#noteUnsteadiness();
      this.#cluster.quietUntilMs = Math.max(healedMs, this.#unsteadyAtMs + forgottenMs);
      return this.#world.nowMs >= this.#cluster.quietUntilMs;
    });
    const reason = this.#whyUnsteady();
    if (reason !== null) return verdict.report("steady state", `${reason}: ${this.#describe()}`);
    const term = () => this.#cluster.leader()?.member?.status().term;
    const losses = () => verdict.counts.get("transport disconnected") ?? 0;
    const before = { term: term(), losses: losses() };
    const clients = [...this.#clients, ...this.#programs, ...this.#users, ...this.#others];
    const served = clients.map(({ okCount }) => okCount);
    this.#cluster.isInSteadyState = true;
    this.#cluster.oracle.isInSteadyState = true;
    this.#cluster.traffic.rest(true);
    const unserved = () => clients.filter(({ okCount }, i) => okCount === served[i]);
    await this.#until(this.#world.nowMs + STEADY_STATE_MS, () => unserved().length === 0);
    this.#cluster.isInSteadyState = false;
    this.#cluster.oracle.isInSteadyState = false;
    this.#cluster.traffic.rest(false);
    const { maintenance, oracle: { model, revisionMs } } = this.#cluster;
    maintenance.settled(revisionMs[model.compactRevision + 1]);
    const disconnectedClient = () => this.#wires?.disconnectedClient() ?? null;
    await this.#world.runUntil(this.#world.nowMs + FOUND_MS, () => disconnectedClient() === null);
    const lost = disconnectedClient();
    if (lost !== null) verdict.report("steady state", lost);
    const [late] = unserved();
    if (late !== undefined) {
      verdict.report("steady state", `a ${late.constructor.name} is not served`);
    }
    if (term() !== before.term) {
      verdict.report("steady state", `term ${before.term} ends for no reason`);
    }
    if (losses() !== before.losses) {
      verdict.report("steady state", "a connection ends for no reason");
    }
  }

  #noteUnsteadiness(): void {
    if (this.#whyUnsteady() !== null) this.#unsteadyAtMs = this.#world.nowMs;
  }

  /** Why the cluster is not yet healthy, or null. */
  #whyUnsteady(): string | null {
    const leader = this.#cluster.leader();
    if (leader === undefined || leader.member === null) return "there is no leader";
    const { configuration, commitIndex, term } = leader.member.status();
    if (isJoint(configuration)) return "the configuration is joint";
    for (const id of membersOf(configuration)) {
      const status = this.#cluster.node(id)?.member?.status();
      if (status?.leader !== leader.id || status.term !== term) {
        return `member ${id} does not follow the leader`;
      }
      if (status.appliedIndex < commitIndex - LAG_MAX) return `member ${id} lags behind`;
    }
    return this.#missingConnection(membersOf(configuration));
  }

  async #until(deadlineAtMs: number, isDone: () => boolean): Promise<void> {
    while (this.#world.nowMs < deadlineAtMs && this.#verdict.violation === null && !isDone()) {
      for (const node of this.#cluster.nodes) {
        const { oracle } = this.#cluster;
        const wasStarted = node.generation > 0 && !this.#isServed;
        if (oracle.isMember(node.id) || wasStarted) node.start();
        // Shut down removed members, as an operator would.
        else if (this.#isServed) node.crash("process");
      }
      await this.#world.runUntil(
        this.#world.nowMs + POLL_MS,
        () => this.#verdict.violation !== null,
      );
    }
  }

  /** Why the members have not yet converged, or null. */
  #whyNotEqual(): string | null {
    const { oracle } = this.#cluster;
    const leader = this.#cluster.leader();
    if (leader === undefined || leader.member === null) return "there is no leader";
    const { configuration, commitIndex, lastIndex } = leader.member.status();
    if (commitIndex < lastIndex) return "the leader's log is not committed";
    if (isJoint(configuration)) return "the configuration is joint";
    const unconnected = this.#missingConnection(membersOf(configuration));
    if (unconnected !== null) return unconnected;
    const machines: Machine[] = [];
    for (const id of membersOf(configuration)) {
      const member = this.#cluster.node(id)?.member ?? null;
      if (member === null) return `member ${id} does not run`;
      if (member.status().appliedIndex !== commitIndex) return `member ${id} has not caught up`;
      const { requestsHeld, bytesHeld } = member.counts();
      if (requestsHeld !== 0 || bytesHeld !== 0) {
        return `member ${id} holds ${requestsHeld} requests of ${bytesHeld} bytes`;
      }
      machines.push(member.machine);
      if (member.machine.store.revision !== oracle.model.revision) return "revisions differ";
      const { level } = member.machine;
      if (level !== leader.member.machine.level) {
        this.#verdict.report("levels", `member ${id} is at level ${level}, and the leader is not`);
      }
    }
    const late = [...this.#watchers, ...this.#programs, ...this.#readReplicas].find((watcher) =>
      !watcher.isComplete
    );
    if (late !== undefined) return late.describe();
    const here = this.#cluster.node(leader.id)?.member?.machine;
    for (const id of oracle.model.leases) {
      if (here?.leases.has(id) !== true) this.#verdict.report("leases", `${id} is forgotten`);
    }
    if (oracle.model.leases.size > 0) return "an abandoned lease has not expired";
    // Checked last, because hashing costs as much as a snapshot.
    const hashes = new Set(machines.map((machine) => machine.hash()));
    if (hashes.size > 1) {
      this.#verdict.report("equal state", `hashes differ at ${commitIndex}: ${[...hashes]}`);
    }
    return null;
  }

  /** Each member must hold exactly one outgoing connection to every other member. */
  #missingConnection(members: readonly MemberId[]): string | null {
    const { network: { wires } } = this.#cluster;
    if (!this.#options.network.isWired) return null;
    for (const from of members) {
      for (const to of members) {
        const count = from === to ? 1 : wires.countOf(from, to);
        if (count !== 1) return `member ${from} has ${count} connections to ${to}`;
      }
    }
    return null;
  }

  /** Checks one member's counters while leases still exist. The others have the same state. */
  #checkCounts(): void {
    const nodes = this.#cluster.upNodes();
    const { member, name } = nodes[this.#options.seed % nodes.length] ?? {};
    const drift = member ? driftOf(member.machine) : null;
    if (drift !== null) this.#verdict.report("equal state", `${name} ${drift}`);
  }

  #checkStores(): void {
    const prng = this.#world.prngFor("ranges at the end");
    const { oracle, leaseClocks } = this.#cluster;
    for (const node of this.#cluster.upNodes()) {
      const { id, member, name, waste } = node;
      // A removed member no longer receives entries.
      if (member === null || !oracle.isMember(id)) continue;
      if (node.fault !== null) this.#verdict.report("reports", `${name} ${node.fault}`);
      leaseClocks.settled(name, member, this.#cluster.leader()?.member ?? member);
      const fault = faultOf(member, oracle.model, prng);
      if (fault !== null) this.#verdict.report("equal state", `${name} ${fault}`);
      if (waste !== null) this.#verdict.report("disk usage", `${name} ${waste}`);
    }
  }

  #checkFrames(): void {
    const prng = this.#world.prngFor("frames at the end");
    for (const { name, lastReceived } of this.#cluster.upNodes()) {
      for (const message of lastReceived.values()) {
        const fault = faultOfReading(message, prng);
        if (fault !== null) this.#verdict.report("codec", `${name} ${fault}`);
      }
    }
  }

  #checkHistories(): void {
    const { model } = this.#cluster.oracle;
    for (let revision = 2; revision <= model.revision; revision++) {
      for (const { kv } of model.changesAt(revision)) {
        if (!this.#history.isUndone(text(kv.value))) continue;
        this.#verdict.report("phantom", `a write reported as failed was applied at ${revision}`);
      }
    }
    for (const key of this.#history.registers.keys()) {
      const result = linearizability(this.#history.resolved(key));
      this.#verdict.count(`histories ${result}`);
      if (result === "not linearizable") {
        this.#verdict.report("linearizability", `no order explains what clients saw of ${key}`);
      }
    }
  }

  #describe(): string {
    return this.#cluster.nodes.map((node) => {
      const status = node.member?.status();
      if (status === undefined) return `${node.name} ${node.state}`;
      const { role, term, leader, commitIndex, appliedIndex, lastIndex, configuration } = status;
      const { voters, learners } = configuration;
      return `${node.name} ${role} of ${leader} in term ${term}, ` +
        `${appliedIndex}/${commitIndex}/${lastIndex} of voters ${voters} learners ${learners}`;
    }).join("; ");
  }
}
