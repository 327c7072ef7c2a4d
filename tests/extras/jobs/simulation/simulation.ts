// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/**
 * Runs real workers and producers in simulated time, and compares them with `model.ts`.
 *
 * A round starts a few actions at nearly the same moment, so that they race with the claims that
 * they cause. It then lets the queue come to rest, replays what has happened in the model, and
 * compares. The actions of one round concern different jobs, so only their order with the claims is
 * unknown.
 *
 * Left out:
 * - Two actions on one job or `jobId` in a round, the end of its worker included, and other calls
 *   during an outage or a lost response: the model could not tell their order.
 * - A crash or stop in the middle of a request: the model must know the worker's jobs. An outage
 *   leaves the store in the same state as such a crash.
 * - The check of order in a round where several workers have room or a claim loses its first
 *   choice, and for a job that a busy worker has returned because it must run alone: handlers then
 *   start in another order than the queue's.
 * - The order of retries, returned and delayed jobs, successors and the jobs of one round within a
 *   priority, and of a due job against one without a priority: it depends on timing, or is not
 *   promised.
 * - The listed state of a successor while its predecessor runs: workers keep moving it.
 * - Whether a returned job is waiting, delayed or briefly active: busy workers keep claiming it.
 * - The moment at which a cancelled job is deleted after a crash: no handler shows it.
 * - The progress of a worker that is cut off: it can make none.
 * - Delays from the producer whose clock is ahead: each would last 360 rounds.
 * - Several queues on one client: the model has one queue. `job_recovery_test.ts` has their
 *   recovery.
 * - Large jobs with a `jobId`: only an item's value is copied in several requests.
 * - `enqueueOp`, whose order depends on the feature level; `reschedule`, `adopt`, a purge beside
 *   workers, timeouts, full stores and failover: the model has no rules for them. They have direct
 *   tests.
 */
import { assert, assertEquals } from "@std/assert";
import { MultiplexServer } from "../../../support/multiplex_server.ts";
import { OWN_JOBS_LEVEL } from "../../../../src/core/state_machine/jobs/take_jobs.ts";
import {
  connect,
  KvorumError,
  NonRetryableError,
  PriorityQueue,
  Queue,
  work,
} from "../../../../src/entries/client.ts";
import { outcomeUnknown } from "../../../../src/client/errors.ts";
import { JobKeys } from "../../../../src/extras/jobs/layout/keys.ts";
import { JOBS } from "../../../../src/proto/jobs.ts";
import { LEASE } from "../../../../src/proto/lease.ts";
import { SimulatedLink } from "../../../../src/testing/simulated_link.ts";
import { SimClock } from "../../../../src/testing/simulator/sim_clock.ts";
import { LocalMember } from "../../../support/local_member.ts";
import { dropStackFrames } from "../../../support/stack_frames.ts";
import { deletes, intercept, keysIn, puts } from "../../../client/recipes/intercept.ts";
import { checkProgress, compareStates, nameOf } from "./checks.ts";
import { goesBefore, QueueModel } from "./model.ts";

/** Longer than a lease's expiry, a backoff, a successor's delay and a hold-off together. */
const ROUND_MS = 10_000;
/** A busy worker returns a job that must run alone within this time, a few requests. */
const RETURN_MS = 20;
const EXPIRY_MS = 2_000;
const TTL_SECONDS = 60;
const BACKOFF_MS = 2_000;
const WORKERS_MAX = 5;
const JOBS_MAX = 40;
/** The shares of rounds with these faults. */
const OUTAGE_SHARE = 0.05;
const LOST_RESPONSE_SHARE = 0.05;
/** The share of outages among the rounds in which a worker can start a job that must run alone. */
const START_OUTAGE_SHARE = 0.2;
/** Sizes that a claim by comparison, and `Next`, cannot move. */
const LARGE_BYTES = [20_000, 270_000];
/** More jobs than `Next` passes in a nested queue. */
const NESTED_JOBS = 1_100;
/** How far the second producer's clock is ahead, and how far a worker's differs at most. */
const PRODUCER_SKEW_MS = 3_600_000;
const WORKER_SKEW_MS = 300;
/** The keys that all workers may read per attempt, over a run. It includes their lost races. */
const KEYS_PER_ATTEMPT_MAX = 600;

/** One run. It adds how often each thing has happened to `counts`. */
export class Simulation {
  trace = [];
  #model;
  #workers = [];
  #serial = 0;
  #round = 0;
  /** The running handlers, and the `id` of each job, by name. */
  #handlers = new Map();
  #ids = new Map();
  /** Of this round: the jobs and IDs in use, the calls that have returned, and the claims. */
  #touched = new Set();
  #calls = [];
  #claims = [];
  #hasLostClaim = false;
  /** The `id` of each job that has made another a duplicate in this round. */
  #duplicatedIds = new Set();
  /** The requests of this round that have returned jobs to the front of their priority. */
  #returns = [];
  #world;
  #prng;
  #clock;
  #member;
  #server;
  #mode;
  #counts;
  #producer;
  #producerAhead;

  constructor(world, mode, counts) {
    [this.#world, this.#prng, this.#mode, this.#counts] = [world, world.prng, mode, counts];
    this.#clock = new SimClock(world, 1);
    this.#clock.release();
    this.#member = new LocalMember(this.#clock, world.prngFor("member"));
    this.#server = new MultiplexServer({ backend: this.#member });
    this.#producer = this.#connect("producer").client;
    this.#producerAhead = this.#connect("producer ahead", PRODUCER_SKEW_MS).client;
    this.#model = new QueueModel([1, 2, 3, 3][this.#prng.between(0, 4)]);
  }

  async run(rounds) {
    const { levels } = this.#mode;
    await this.#fillNestedQueues();
    for (const level of levels) {
      await this.#member.reachLevel(level);
      for (let i = 0; i < rounds / 2; i++) {
        const running = this.#model.where(({ state }) => state === "running");
        const last = running.find((job) => this.#model.isLastBeforeIsolation(job));
        if (last && this.#prng.chance(START_OUTAGE_SHARE)) await this.#playOutage(last, "start");
        else if (this.#prng.chance(OUTAGE_SHARE)) await this.#playOutage(running[0], "outcome");
        else if (this.#prng.chance(LOST_RESPONSE_SHARE)) await this.#playLostResponses();
        else await this.#play(() => this.#randomActions());
      }
      assertEquals(this.#member.machine.level, level);
    }
    if (this.#workers.length === 0) await this.#play(() => [this.#startWorker()]);
    while (this.#model.where(({ state }) => state !== "dead").length > 0) {
      const running = this.#model.where(({ state }) => state === "running");
      await this.#play(() => running.map((job) => this.#finish(job, "succeed")));
    }
    for (const worker of [...this.#workers]) await this.#stop(worker);
    await new Queue(this.#producer, "q").purge({ state: "dead" });
    // As in etcd's queue, one key per priority stays.
    const { kvs } = await this.#producer.range({ all: true });
    const mayStay = /^__q\/(hands\/)?\d{5}$|^q\/(hands|1|42)\//;
    assertEquals(kvs.map(({ name }) => name).filter((name) => !mayStay.test(name)), []);
    const keysPerAttempt = this.#counts["keys read"] / this.#counts.attempts;
    assert(
      keysPerAttempt <= KEYS_PER_ATTEMPT_MAX,
      `Workers read ${keysPerAttempt} keys per attempt`,
    );
  }

  /** Their keys lie among the claims of `q`, and before or after its timed items. */
  async #fillNestedQueues() {
    const prng = this.#prng;
    if (prng.chance(0.3)) {
      await new PriorityQueue(this.#producer, "q/hands").enqueue("", prng.chance(0.5) ? 1 : 60_000);
      this.#count("foreign keys among the claims");
    }
    if (prng.chance(0.1)) {
      const nested = new Queue(this.#producer, prng.chance(0.5) ? "q/1" : "q/42");
      await Promise.all(Array.from({ length: NESTED_JOBS }, () => nested.enqueue("")));
      this.#count("nested backlogs");
    }
  }

  /**
   * A worker finishes a job, gets no more responses, loses its session, and then reconnects.
   * @param from The first request without a response: that job's `outcome`, or the next job's
   * `start`.
   */
  async #playOutage(job, from) {
    if (job === undefined) return;
    const { worker } = job;
    this.trace.push(`cut off ${worker.name} from the ${from}`);
    Object.assign(worker, { isCutOff: true, cutOffFrom: from });
    await this.#play(() => [this.#finish(job, "succeed"), this.#sleep(TTL_SECONDS * 1_000)]);
    if (from === "start") {
      assertEquals(this.#model.runningOn(worker).length, 1, "A recorded start reaches its handler");
      this.#count("outages at the start of a job");
    }
    await this.#play(() => {
      this.#count("claims lost in an outage", this.#model.heldBy(worker).length);
      this.#end(worker, "crash");
      return [this.#producer.leases.revoke(worker.lease)];
    });
    worker.isCutOff = false;
    worker.link.trouble = null;
    worker.link.cut();
    this.#workers.push(worker);
    await this.#play(() => [this.#sleep(2 * ROUND_MS)]);
  }

  /** The next claim of each worker is applied with an unknown outcome, as after a cut on etcd. */
  async #playLostResponses() {
    for (const worker of this.#workers) worker.losesResponse = true;
    const ending = this.#model.where(({ state }) => state === "running" && this.#prng.chance(0.5));
    await this.#play(() => ending.map((job) => this.#finish(job, "fail")));
    for (const worker of this.#workers) worker.losesResponse = false;
  }

  /**
   * A job returns to the front of its priority if its claim was lost, or beside an isolated one.
   */
  #noteReturnedJobs(request) {
    this.#returns.push(request);
    const keys = new JobKeys("q");
    for (const job of this.#model.where(({ name }) => this.#ids.has(name))) {
      const id = this.#ids.get(job.name);
      if (!puts(request, keys.readyOf(id))) continue;
      job.round = null;
      if (deletes(request, keys.claims + id)) job.releasedInRound = this.#round;
    }
  }

  #noteDelayedJobs(request) {
    const keys = new JobKeys("q");
    for (const job of this.#model.where((it) => this.#model.waitsToRunAlone(it))) {
      job.wasReturned ||= puts(request, keys.dueHintsOf(this.#ids.get(job.name)));
    }
  }

  async #play(act) {
    const model = this.#model;
    this.trace.push(`round ${++this.#round}`);
    const startMs = this.#clock.wallMs();
    const readyBefore = model.ready(startMs).map((job) => ({ ...job }));
    this.#touched.clear();
    this.#duplicatedIds.clear();
    this.#returns = [];
    this.#hasLostClaim = false;
    const actions = act();
    const claimants = this.#workers.filter((worker) => model.hasRoom(worker));
    await Promise.all([...actions, this.#sleep(ROUND_MS)]);
    const started = await this.#replayRound();
    await compareStates(new Queue(this.#producer, "q"), model, this.#clock, this.#ids);
    const ready = model.ready(this.#clock.wallMs());
    checkProgress(model, this.#workers, ready);
    // Workers that race may start jobs out of order, and so may one whose first choice is gone.
    if (claimants.length > 1 || this.#hasLostClaim) return;
    for (const waiting of readyBefore.filter(({ name }) => ready.some((it) => it.name === name))) {
      if (model.isPassedAround(model.jobs.get(waiting.name))) continue;
      const passing = started.find((job) => !model.isPassedAround(job) && goesBefore(waiting, job));
      assert(passing === undefined, `${passing?.name} has passed ${waiting.name}`);
    }
  }

  /**
   * Applies the claims and calls of a round to the model. Returns the claimed jobs as they were.
   */
  async #replayRound() {
    const model = this.#model;
    // A claim has come before a call that concerns its job, unless that call has made the job
    // ready.
    const claims = this.#claims.splice(0);
    const late = claims.filter(({ name }) =>
      !["waiting", "held"].includes(model.jobs.get(name)?.state)
    );
    const started = claims.filter((claim) => !late.includes(claim)).map(({ replay }) => replay());
    await this.#findHeldJobs();
    // A call between the claim of an exhausted job and its death prevents that, or is a duplicate.
    for (const job of model.where(({ state }) => state === "dying")) {
      const id = this.#ids.get(job.name);
      const isDead = await this.#producer.get(`__q/.dead/${id}`) !== null;
      if (isDead && !this.#duplicatedIds.has(id)) model.finishDying(job);
    }
    for (const replay of this.#calls.splice(0)) replay();
    for (const job of model.where(({ state }) => state === "dying")) model.finishDying(job);
    started.push(...late.map(({ replay }) => replay()));
    await this.#findHeldJobs();
    return started;
  }

  async #findHeldJobs() {
    const drain = await this.#producer.get("__q/.drain");
    for (const it of this.#workers) it.isDraining = drain !== null && it.lease === drain.lease;
    if (drain !== null) this.#count("workers that drain");
    const { kvs } = await this.#producer.range({ prefix: "__q/hands/" });
    for (const job of this.#model.where(({ state }) => state === "waiting")) {
      const id = this.#ids.get(job.name);
      const claim = kvs.find(({ name }) => name === `__q/hands/${id}`);
      // The record counts the claim until a worker has requeued the job.
      job.hasUncountedClaim &&= await this.#producer.get(`__q/.active/${id}`) !== null;
      if (claim === undefined) continue;
      const worker = this.#workers.find(({ lease }) => lease === claim.lease);
      if (!worker.isCutOff && this.#model.waitsToRunAlone(job)) {
        await this.#sleep(RETURN_MS);
        const later = await this.#producer.get(claim.key);
        if (later?.createRevision !== claim.createRevision) continue;
      }
      this.#model.hold(job, worker);
      job.isCopied = (await this.#producer.get(`__q/.active/${id}`)).json().source === undefined;
      this.trace.push(`  ${job.worker.name} holds ${job.name}`);
    }
  }

  #randomActions() {
    const [prng, model] = [this.#prng, this.#model];
    const pick = (list) => list[prng.between(0, list.length)];
    const actions = [];
    // A worker ends while the queue is at rest, so that the model knows its jobs.
    if (this.#workers.length > 0 && prng.chance(0.25)) {
      const worker = pick(this.#workers);
      actions.push(prng.chance(0.7) ? this.#crash(worker) : this.#stop(worker));
    }
    if (this.#workers.length < WORKERS_MAX && prng.chance(0.3)) actions.push(this.#startWorker());
    if (this.#workers.length > 0 && prng.chance(0.2)) actions.push(this.#cut(pick(this.#workers)));
    for (const job of model.where(({ state }) => state === "running")) {
      const how = pick(["succeed", "succeed", "succeed", "fail", "fail", "fail", "fatal"]);
      if (prng.chance(job.isLong ? 0.05 : 0.4) && this.#touch(job)) {
        actions.push(this.#finish(job, how));
      }
    }
    const burst = model.jobs.size > JOBS_MAX ? 0 : pick([0, 1, 1, 2, 2, 3, prng.between(0, 25)]);
    for (let i = 0; i < burst; i++) actions.push(this.#enqueue(pick));
    // These jobs take several requests to start, between which a cancellation may arrive.
    const slow = model.ready(this.#clock.wallMs())
      .filter((job) => job.isLarge || model.mustRunAlone(job));
    const job = pick(slow.length > 0 && prng.chance(0.3) ? slow : [...model.jobs.values()]);
    if (job && prng.chance(0.5) && this.#touch(job)) {
      actions.push(job.state === "dead" ? this.#revive(job) : this.#cancel(job));
    }
    return actions;
  }

  /** Reserves a job and its `jobId` for one action of this round. */
  #touch({ name, jobId = name }) {
    if (this.#touched.has(name) || this.#touched.has(jobId)) return false;
    this.#touched.add(name).add(jobId);
    return true;
  }

  async #enqueue(pick) {
    const prng = this.#prng;
    const name = `job${++this.#serial}`;
    const jobId = prng.chance(0.6) ? pick(["a", "b", "c", "d", name, name, name]) : undefined;
    if (!this.#touch({ name, jobId })) return;
    const replace = jobId !== undefined && prng.chance(0.6);
    const priority = pick([0, 1, 2, Infinity, Infinity]);
    // Due early in a round, so that the queue is at rest by its end.
    const delayMs = prng.chance(0.3) ? 1_000 + ROUND_MS * prng.between(0, 3) : 0;
    const isLarge = jobId === undefined && prng.chance(0.08);
    const value = name.padEnd(isLarge ? pick(LARGE_BYTES) : 0);
    await this.#jitter(`enqueue ${name} ${JSON.stringify({ priority, jobId, replace, delayMs })}`);
    const dueMs = delayMs && this.#clock.wallMs() + delayMs;
    const options = { jobId, replace, delayMs };
    const isLong = prng.chance(0.05);
    const producer = delayMs === 0 && prng.chance(0.3) ? this.#producerAhead : this.#producer;
    const { id, isAdded } = priority === Infinity
      ? await new Queue(producer, "q").enqueueJob(value, options)
      : await new PriorityQueue(producer, "q").enqueueJob(value, priority, options);
    this.#ids.set(name, id);
    if (!isAdded) this.#duplicatedIds.add(id);
    this.#count(!isAdded ? "duplicates" : replace ? "replacements" : "jobs");
    const job = { name, priority, dueMs, jobId, replace, round: delayMs ? null : this.#round };
    this.#calls.push(() => {
      // A worker may have claimed and returned the job before the model learned of it.
      if (this.#returns.some((it) => puts(it, new JobKeys("q").readyOf(id)))) job.round = null;
      if (isAdded) this.#model.mayHaveDiscarded(this.#model.holderOf(jobId));
      assertEquals(isAdded, this.#model.enqueue(job), `whether ${name} is added`);
      if (isAdded) Object.assign(this.#model.jobs.get(name), { isLarge, isLong });
      if (this.#model.jobs.get(name)?.after) this.#count("successors");
    });
  }

  async #cancel(job) {
    await this.#jitter(`cancel ${job.name}`);
    const isRemoved = await new Queue(this.#producer, "q").cancel({ id: this.#ids.get(job.name) });
    this.#count(isRemoved ? "cancelled jobs" : "cancelled attempts");
    if (job.isLarge) this.#count("cancellations of large jobs");
    if (job.state === "waiting" && this.#model.mustRunAlone(job)) {
      this.#count("cancellations of unclaimed jobs that must run alone");
    }
    this.#calls.push(() => {
      if (!isRemoved) this.#model.mayHaveDiscarded(job);
      // A job that is cancelled just as a busy worker returns it counts as claimed, and is deleted.
      const wasReleased = job.state === "waiting" && job.releasedInRound === this.#round;
      if (!isRemoved && (wasReleased || this.#model.isPassedAround(job))) this.#model.remove(job);
      assertEquals(isRemoved, this.#model.cancel(job), `cancel ${job.name}`);
    });
  }

  async #revive(job) {
    const { deadLetters } = new Queue(this.#producer, "q");
    const method = this.#prng.chance(0.5) ? "requeue" : "delete";
    await this.#jitter(`${method} ${job.name}`);
    assert(await deadLetters[method](this.#ids.get(job.name)));
    this.#count(`${method}d dead letters`);
    this.#calls.push(() =>
      method === "delete" ? this.#model.remove(job) : this.#model.requeue(job)
    );
  }

  async #finish(job, how) {
    const { resolve, reject } = this.#handlers.get(job.name);
    this.#model.end(job, how, job.worker.clock.wallMs() + BACKOFF_MS / 2);
    await this.#jitter(`${how} ${job.name}`);
    if (how === "succeed") resolve();
    else reject(how === "fatal" ? new NonRetryableError(how) : new Error(how));
  }

  #startWorker() {
    const name = `worker${++this.#serial}`;
    const concurrency = [1, 1, 2, 4][this.#prng.between(0, 4)];
    const isOld = this.#prng.chance(this.#mode.oldShare);
    const process = this.#connect(name, this.#prng.between(0, 2 * WORKER_SKEW_MS) - WORKER_SKEW_MS);
    const worker = { name, concurrency, stop: new AbortController(), ...process };
    this.trace.push(`start ${name} ${JSON.stringify({ concurrency, isOld })}`);
    intercept(worker.client, async (method, request, send) => {
      const isOfJobs = method === JOBS.NextOwn || method === JOBS.Wait;
      if (isOld && isOfJobs) throw new KvorumError("UNIMPLEMENTED", "unknown method");
      if (worker.isCutOff && this.#beginsOutage(worker, request)) {
        worker.link.trouble = "deafClient";
      }
      const txn = request.txn ?? request;
      if (puts(txn, "__q/.retry/00")) this.#noteDelayedJobs(txn);
      const response = await send();
      this.#count("keys read", keysIn(response));
      if (puts(txn, "__q/.retry/0.")) this.#noteReturnedJobs(txn);
      if (worker.losesResponse && (method === JOBS.NextOwn || puts(request, "__q/hands/"))) {
        worker.losesResponse = false;
        this.#count("lost responses");
        this.trace.push(`  ${name} loses a response`);
        throw outcomeUnknown(new KvorumError("UNAVAILABLE", "the response was lost"));
      }
      if (method === LEASE.LeaseGrant) worker.lease = response.id;
      // The first operation of a worker's transaction has one nested transaction per claim.
      const choices = response?.results?.[0]?.results ?? [];
      this.#hasLostClaim ||= choices.some((choice) => choice === null || choice?.index > 0);
      if (method === JOBS.Wait) this.#count("wake-ups");
      if (method === JOBS.NextOwn) this.#count("claims by Next", response.taken.length);
      return response;
    });
    const options = {
      concurrency,
      attempts: this.#model.attempts,
      backoff: { minMs: BACKOFF_MS, maxMs: BACKOFF_MS },
      ttlSeconds: TTL_SECONDS,
      reportStranded: false,
      signal: worker.stop.signal,
      onError: (error, { item }) => {
        dropStackFrames(error);
        if (error.code !== "ABORTED") return;
        this.#count("jobs that died of crashes");
        this.#noteClaim(`${name} gives up`, item, (job) => this.#model.giveUp(job));
      },
    };
    worker.done = work(worker.client, "q", options, ({ item, attempt, signal }) => {
      // The worker whose clock is furthest ahead may have made the job ready.
      const atMs = this.#clock.wallMs() + WORKER_SKEW_MS;
      this.#count("attempts");
      this.#noteClaim(`${name} runs`, item, (job) => this.#model.start(job, worker, attempt, atMs));
      return new Promise((resolve, reject) => {
        this.#handlers.set(nameOf(item), { resolve, reject });
        signal.addEventListener("abort", () => reject(signal.reason));
      });
    }).catch((error) => void this.#calls.push(() => assert(false, `${name}: ${error.stack}`)));
    this.#workers.push(worker);
  }

  #beginsOutage({ cutOffFrom }, request) {
    if (cutOffFrom === "start") {
      return puts(request, "__q/.active/") && !puts(request, "__q/hands/");
    }
    const finishesByNext = request.finished?.length > 0 &&
      this.#member.machine.level >= OWN_JOBS_LEVEL;
    return finishesByNext || deletes(request, "__q/hands/");
  }

  /** Queues a claim for the model. Its replay returns the job as it was before. */
  #noteClaim(what, item, apply) {
    const name = nameOf(item);
    this.trace.push(`  ${what} ${name}`);
    const replay = () => {
      const job = this.#model.jobs.get(name);
      assert(job !== undefined, `${what} ${name}, which does not exist`);
      const before = { ...job };
      apply(job);
      return before;
    };
    this.#claims.push({ name, replay });
  }

  #end(worker, how) {
    this.trace.push(`${how} ${worker.name}`);
    this.#workers.splice(this.#workers.indexOf(worker), 1);
    for (const job of this.#model.heldBy(worker)) {
      this.#touch(job);
      this.#model.release(job, job.isCopied);
    }
    for (const job of this.#model.runningOn(worker)) {
      this.#touch(job);
      this.#model.end(job, how);
      this.#count(`attempts ended by a ${how}`);
    }
  }

  async #stop(worker) {
    this.#end(worker, "stop");
    worker.stop.abort();
    await worker.done;
    await worker.client.close();
  }

  async #crash(worker) {
    this.#end(worker, "crash");
    worker.clock.kill();
    worker.link.trouble = "refuse";
    // The server may not learn of the crash, and then still counts the worker as waiting.
    if (this.#prng.chance(0.5)) worker.channel?.close(1006, "");
    await this.#sleep(EXPIRY_MS);
    const leases = await this.#producer.leases.list();
    if (leases.includes(worker.lease)) await this.#producer.leases.revoke(worker.lease);
  }

  async #cut(worker) {
    await this.#jitter(`cut ${worker.name}`);
    worker.link.cut();
  }

  /** A client in a process of its own. */
  #connect(name, skewMs = 0) {
    const clock = new SimClock(this.#world, 1);
    clock.jump(0, skewMs);
    clock.release();
    const prng = this.#world.prngFor(name);
    let latest = null;
    const link = new SimulatedLink(clock, prng, () => latest = this.#server.connect());
    const client = connect(() => link.dial(), { clock, prng });
    return { clock, link, client, channel: { close: (...args) => latest?.close(...args) } };
  }

  /** A request takes 2 ms, so this moves an action among the steps of the others. */
  async #jitter(action) {
    await this.#sleep(this.#prng.next() * 12);
    this.trace.push(action);
  }

  #sleep(delayMs) {
    return new Promise((resolve) => this.#clock.after(delayMs, resolve));
  }

  #count(name, by = 1) {
    this.#counts[name] = (this.#counts[name] ?? 0) + by;
  }
}
