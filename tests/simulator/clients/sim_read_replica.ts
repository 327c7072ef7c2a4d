import type { Prng } from "../../../src/base/prng.ts";
import type { Channel } from "../../../src/net/channel/channel.ts";
import { CompactedError, KvorumError } from "../../../src/client/errors.ts";
import { type KeyRange, toInterval } from "../../../src/client/kv/key_range.ts";
import type { ReadReplicaOptions } from "../../../src/host/read_replica/cached_replicator.ts";
import { ReadReplica } from "../../../src/host/read_replica/read_replica.ts";
import { Login } from "../../../src/proto/login.ts";
import * as ChannelCode from "../../../src/proto/multiplex/channel_code.ts";
import { memoryLogStore } from "../../../src/storage/memory/memory_log_store.ts";
import { MemoryDisk } from "../../../src/storage/memory/memory_disk.ts";
import { matchesExpected } from "../model/responses.ts";
import { text, within } from "../model/kv_model.ts";
import { SimClock } from "../../../src/testing/simulator/sim_clock.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import { waitMs } from "../../../src/testing/simulator/world.ts";
import type { ClientWires } from "./client_wires.ts";
import type { History } from "./history.ts";
import { anyKeys, USER_NAMES } from "./user_requests.ts";

/** Mean uptime and mean downtime. */
const LIFE_MS = 7_000;
const PAUSE_MS = 1_000;
/** Mean interval between reads. */
const THINK_MS = 200;
/** Time a read replica may take to learn that a downstream user lost a permission. */
const LATE_MS = 15_000;
const WAIT = { deadlineMs: 6_000 };
/** The selections a read replica may use. */
const SELECTIONS: readonly (readonly KeyRange[])[] = [
  [{ all: true }],
  [{ prefix: "k" }],
  [{ from: "k1", to: "k4" }, "nothing"],
  ["k0", { prefix: "held/" }, { from: "k2" }],
  [{ from: "u/b", to: "u/d" }, { prefix: "k" }],
];

/**
 * A host for a read replica that follows the cluster or another read replica. Its disk persists
 * across restarts. Everything it serves, locally or downstream, must match the log.
 */
export class SimReadReplica {
  readonly id: bigint;
  /** The current process's clock. */
  #clock: SimClock;
  readonly #name: string;
  readonly #cluster: CheckedCluster;
  readonly #history: History;
  readonly #wires: ClientWires;
  /** Read replicas it may follow. */
  readonly #others: readonly SimReadReplica[];
  readonly #prng: Prng;
  readonly #disk = new MemoryDisk();
  /** The user it logs in as, when authentication is used. */
  readonly #user: string | null;
  #selection: readonly KeyRange[] = SELECTIONS[0];
  #member: ReadReplica | null = null;
  #isStopped = false;
  /** The newest revision this process has served. */
  #seenRevision = 0;
  /** The watched range and the next expected revision. */
  #watched: KeyRange = { all: true };
  #nextRevision = 1;

  constructor(
    cluster: CheckedCluster,
    history: History,
    wires: ClientWires,
    others: readonly SimReadReplica[],
    number: number,
  ) {
    this.id = -BigInt(1_000 + number);
    this.#name = `follower ${number}`;
    this.#cluster = cluster;
    this.#history = history;
    this.#wires = wires;
    this.#others = others;
    this.#prng = cluster.world.prngFor(this.#name);
    this.#user = cluster.options.userCount === 0 ? null : USER_NAMES[number % USER_NAMES.length];
    this.#clock = new SimClock(cluster.world, 1);
    this.#start();
  }

  /** Stops injecting restarts. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Closes the read replica and checks that it leaves no timers. */
  async close(): Promise<void> {
    const member = this.#member;
    const clock = this.#clock;
    this.#member = null;
    if (member === null) return clock.kill();
    await member.close();
    if (clock.timerCount > 0) this.#report(`leaves ${clock.timerCount} timers`);
    clock.kill();
  }

  /** Whether it has caught up and its watch has delivered everything. */
  get isComplete(): boolean {
    if (!this.#isServed) return true;
    const { revision } = this.#cluster.oracle.model;
    const status = this.#member?.status;
    return status?.state === "live" && status.revision === revision &&
      this.#missing(revision).length === 0;
  }

  /** Whether its user is certain to have access, given the final permissions. */
  get #isServed(): boolean {
    if (this.#user === null) return true;
    const { users } = this.#cluster.oracle;
    const { isEnabled, users: known } = users.table;
    const { key, rangeEnd } = toInterval(this.#watched);
    const interval = { key: text(key), rangeEnd: text(rangeEnd) };
    // The user may have no access to any other selection.
    return !isEnabled || (this.#selection === SELECTIONS[0] &&
      typeof known.get(this.#user)?.password === "string" &&
      users.mightRead(this.#user, interval, Infinity));
  }

  /** Describes what is missing, for a violation message. */
  describe(): string {
    const status = JSON.stringify(this.#member?.status ?? "none");
    return `${this.#name} has ${status} and has received no event since ${this.#nextRevision}`;
  }

  /** Serves an incoming connection. */
  #accept(channel: Channel): void {
    const isEmpty = (this.#member?.status.revision ?? 0) === 0;
    if (this.#member === null || isEmpty) {
      return channel.close(ChannelCode.Unavailable, "it has nothing yet");
    }
    // Some clients are trusted, like tabs of the same browser.
    const isPart = this.#user === null && this.#prng.chance(0.5);
    this.#member.attach(channel, isPart ? Login.Internal : Login.Anonymous);
  }

  #start(): void {
    const { world, verdict } = this.#cluster;
    const clock = this.#clock = new SimClock(world, 1);
    clock.release();
    const process = { id: this.id, clock, accept: (channel: Channel) => this.#accept(channel) };
    this.#wires.plugIn(process);
    this.#seenRevision = 0;
    if (this.#prng.chance(0.3)) {
      this.#selection = SELECTIONS[this.#prng.between(0, SELECTIONS.length)];
    }
    verdict.count("read replica starts");
    const dial = () => {
      const isOfOther = this.#others.length > 0 && this.#prng.chance(0.5);
      const other = isOfOther ? this.#others[this.#prng.between(0, this.#others.length)].id : null;
      return this.#wires.dial(process, this.#prng, other);
    };
    ReadReplica.open({
      endpoints: [dial, dial, dial],
      select: this.#selection,
      storage: () => memoryLogStore(this.#disk),
      // An explicit owner avoids the platform's password hash, which virtual time cannot await.
      owner: JSON.stringify([this.#user, this.#selection]),
      onError: (error) => this.#fail(error),
      clock,
      prng: this.#prng.fork("member"),
      ...this.#credentials(),
      ...WAIT,
    }).then(
      (member) => {
        if (clock.isDead) return;
        this.#member = member;
        verdict.note(this.#name, () => `is open with ${JSON.stringify(member.status)}`);
        this.#use(member, clock);
      },
      (error) => {
        if (clock.isDead) return;
        if (!(error instanceof KvorumError)) this.#fail(error);
        verdict.note(this.#name, () => `does not open: ${error.message}`);
        this.#end();
      },
    );
    this.#restartIfRejected(clock);
    world.after(waitMs(this.#prng, LIFE_MS), () => {
      if (!clock.isDead) this.#endRandomly();
    });
  }

  #credentials(): Pick<ReadReplicaOptions, "user" | "password"> {
    if (this.#user === null) return {};
    const { users } = this.#cluster.oracle.users.table;
    return { user: this.#user, password: users.get(this.#user)?.password ?? "none" };
  }

  /** Restarts the read replica with the current password once its login is rejected. */
  #restartIfRejected(clock: SimClock): void {
    this.#cluster.world.after(PAUSE_MS, () => {
      if (clock.isDead) return;
      if (this.#member?.status.state === "refused") this.#end();
      else this.#restartIfRejected(clock);
    });
  }

  /** Ends the process by a crash, a power failure or a graceful close. */
  #endRandomly(): void {
    if (this.#isStopped || this.#cluster.isCalm) return;
    const roll = this.#prng.next();
    const member = this.#member;
    if (roll < 0.4 && member !== null) {
      const clock = this.#clock;
      member.close().then(() => {
        if (!clock.isDead) this.#end();
      }, (error) => this.#fail(error));
      this.#member = null;
      return;
    }
    this.#end();
    if (roll < 0.7) this.#disk.crash(this.#prng);
  }

  #end(): void {
    this.#cluster.verdict.note(this.#name, () => "ends");
    this.#clock.kill();
    this.#disk.kill();
    this.#member = null;
    this.#cluster.world.after(waitMs(this.#prng, PAUSE_MS), () => this.#start());
  }

  #use(member: ReadReplica, clock: SimClock): void {
    const tasks = [this.#work(member, clock), this.#watch(member, clock)];
    for (const task of tasks) {
      task.catch((error) => {
        if (!clock.isDead && this.#member === member) this.#fail(error);
      });
    }
  }

  async #work(member: ReadReplica, clock: SimClock): Promise<void> {
    while (!this.#isStopped && !clock.isDead) {
      await this.#wait(waitMs(this.#prng, THINK_MS));
      if (this.#member !== member) return;
      try {
        await this.#look(member, this.#prng.chance(0.7));
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        this.#cluster.verdict.count(`read replica errors: ${error.code}`);
      }
    }
  }

  /** Reads a range, either from local state or linearizably through the cluster. */
  async #look({ client, status }: ReadReplica, serializable: boolean): Promise<void> {
    const { world, verdict, oracle } = this.#cluster;
    const beganMs = world.nowMs;
    const floor = this.#history.beginRange();
    const range = this.#anyRange();
    const { kvs, revision } = await client.range(range, { serializable, ...WAIT });
    const { key, rangeEnd } = toInterval(range);
    const isIn = within(key, rangeEnd);
    const wanted = [...oracle.model.stateAt(revision).entries()]
      .filter(([name]) => isIn(name))
      .sort(([a], [b]) => a < b ? -1 : 1).map(([, kv]) => kv);
    if (!matchesExpected(kvs, wanted)) {
      const has = kvs.map(({ name, modRevision }) => `${name} ${modRevision}`);
      const lacks = wanted.map((kv) => `${text(kv.key)} ${kv.modRevision}`);
      this.#report(`has ${has} at ${revision}, not ${lacks}`);
    }
    this.#checkWasReadable(range, serializable ? oracle.revisionMs[revision] - LATE_MS : beganMs);
    verdict.count(
      serializable ? "reads from read replicas" : "linearizable reads from read replicas",
    );
    if (!serializable) return this.#history.read(floor, revision, new Map());
    if (status.revision === 0 || this.#user !== null) return;
    if (world.nowMs > beganMs) return this.#report("forwards a read that it could serve locally");
    if (revision < this.#seenRevision) this.#report(`goes back to ${revision}`);
    this.#seenRevision = revision;
  }

  /** Checks that the user was allowed to read the range at some point since `sinceMs`. */
  #checkWasReadable(range: KeyRange, sinceMs: number): void {
    const { key, rangeEnd } = toInterval(range);
    const interval = { key: text(key), rangeEnd: text(rangeEnd) };
    const { users } = this.#cluster.oracle;
    if (this.#user === null || users.mightRead(this.#user, interval, sinceMs)) return;
    // It may also learn late that authentication was enabled, even for a linearizable read.
    if (users.wasOff(this.#cluster.world.nowMs - LATE_MS)) return;
    this.#report(`exposes to ${this.#user} the keys ${interval.key} to ${interval.rangeEnd}`);
  }

  /** Watches from a past revision, which may predate its own history. */
  async #watch({ client }: ReadReplica, clock: SimClock): Promise<void> {
    const { model } = this.#cluster.oracle;
    this.#watched = this.#anyRange();
    this.#nextRevision = this.#prng.between(Math.max(1, model.compactRevision), model.revision + 2);
    while (!clock.isDead) {
      const watch = client.watch(this.#watched, { startRevision: this.#nextRevision });
      try {
        for await (const { revision, events } of watch) {
          if (clock.isDead) return;
          this.#checkWasReadable(
            this.#watched,
            this.#cluster.oracle.revisionMs[revision] - LATE_MS,
          );
          const wanted = this.#missing(revision);
          const received = events.map(({ type, kv }) => ({ type: type === "put" ? 0 : 1, kv }));
          if (!matchesExpected(received, wanted)) {
            const keys = events.map(({ type, kv }) => `${type} ${kv.name} at ${kv.modRevision}`);
            this.#report(
              `delivers ${keys} from ${this.#nextRevision} on, not the ${wanted.length} expected`,
            );
          }
          this.#nextRevision = revision + 1;
          this.#cluster.verdict.count("events from read replicas", events.length);
          if (this.#prng.chance(0.02)) break;
        }
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        if (error instanceof CompactedError) this.#nextRevision = error.compactRevision;
      }
      await this.#wait(this.#user === null ? 20 : 500);
    }
  }

  #missing(through: number): object[] {
    const { key, rangeEnd } = toInterval(this.#watched);
    const isIn = within(key, rangeEnd);
    const { model } = this.#cluster.oracle;
    const events: object[] = [];
    for (let revision = this.#nextRevision; revision <= through; revision++) {
      for (const { type, kv } of model.changesAt(revision)) {
        if (isIn(text(kv.key))) events.push({ type, kv });
      }
    }
    return events;
  }

  /** A selected range or, for a user, any range, whether or not it is permitted or selected. */
  #anyRange(): KeyRange {
    if (this.#user !== null) {
      const { key, rangeEnd } = anyKeys(this.#prng);
      if (rangeEnd.length === 0) return key;
      return rangeEnd[0] === 0 ? { from: key } : { from: key, to: rangeEnd };
    }
    return this.#selection[this.#prng.between(0, this.#selection.length)];
  }

  #wait(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.#cluster.world.after(delayMs, resolve));
  }

  #fail(error: Error): void {
    this.#cluster.verdict.report("read replicas", `${this.#name} fails: ${error.stack ?? error}`);
  }

  #report(what: string): void {
    this.#cluster.verdict.report("read replicas", `${this.#name} ${what}`);
  }
}
