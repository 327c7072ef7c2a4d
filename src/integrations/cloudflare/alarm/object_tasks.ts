import type { SharedLog } from "../../../backend/serverless/shared_log.ts";
import { assert } from "../../../base/assert.ts";
import { sleep } from "../../../base/sleep.ts";
import type { KvorumClient } from "../../../client/client.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import type { ObjectStorage } from "../platform.ts";
import { ObjectNote } from "../store/object_notes.ts";
import type { ObjectStore } from "../store/object_store.ts";
import type { Budget } from "./budget.ts";
import { ObjectAlarm } from "./object_alarm.ts";
import { SubclassAlarm } from "./subclass_alarm.ts";
import { TaskSessions } from "./task_sessions.ts";

/** While no client waits for an expiry, one alarm deletes the keys that expire within this time. */
const PURGE_DELAY_MS = 3_600_000;
/** After this many of the platform's six retries, the object sets new alarms instead. */
const PLATFORM_RETRIES_MAX = 3;
/** How often a test checks whether an invocation of the alarm has ended. */
const TEST_POLL_MS = 10;

/** A queue or a schedule that a subclass has declared. */
export interface DeclaredTask {
  readonly name: string;
  /** The wall-clock time at which it is due, or `Infinity`. */
  dueMs: number;
  /** Whether it runs code of the subclass, which may crash the object. */
  readonly runsHandlers: boolean;
  /** Whether it may become due when a lease expires. */
  readonly awaitsExpiry: boolean;
  /** Reads `dueMs` from the store. */
  refresh(client: KvorumClient): Promise<void>;
  /**
   * Starts to keep `dueMs` up to date with a store's writes.
   * @returns the number of its watchers
   */
  follow?(log: SharedLog, onChange: () => void): number;
  /** Like `AlarmTask.run`. */
  run(client: KvorumClient, budget: Budget): Promise<boolean>;
}

/** What the tasks need of their object. */
interface TasksContext {
  readonly storage: ObjectStorage;
  /** A client that never creates the store. */
  readonly client: KvorumClient;
  isInSection(): boolean;
  onAlarm(): void | Promise<void>;
  onError(error: unknown): void;
}

/** Everything that an object runs from its alarm. */
export class ObjectTasks {
  readonly alarm: ObjectAlarm;
  readonly subclassAlarm: SubclassAlarm;
  /** How often `ring` has been called. */
  ringCount = 0;
  /**
   * Resolves when the last invocation has ended. One that has failed may have set no next alarm.
   */
  invocationEnded: Promise<"done" | "failed"> = Promise.resolve("done");
  readonly #client: KvorumClient;
  readonly #sessions: TaskSessions;
  readonly #declared: DeclaredTask[] = [];
  /** The store that was opened last, unless it has been deleted. */
  #store: ObjectStore | null = null;
  #ownWatcherCount = 0;
  /** Resolves when the declared tasks know their times in the open store. */
  #refreshed: Promise<unknown> = Promise.resolve();

  /** Call it before the alarm methods of `storage` are replaced. */
  constructor({ storage, client, isInSection, onAlarm, onError }: TasksContext) {
    this.#client = client;
    this.alarm = new ObjectAlarm({
      storage: {
        getAlarm: storage.getAlarm.bind(storage),
        setAlarm: storage.setAlarm.bind(storage),
        deleteAlarm: storage.deleteAlarm.bind(storage),
      },
      retries: new ObjectNote(storage, "retries"),
      clock: PLATFORM_CLOCK,
      isInSection,
      onError,
    });
    this.subclassAlarm = new SubclassAlarm(storage, this.alarm, onAlarm, onError);
    this.#sessions = new TaskSessions(client, storage, onError);
    this.alarm.add(this.subclassAlarm);
    this.alarm.add(this.#sessions);
    this.#addForStore("lease expiry", (store) => this.#expiryDueMs(store), async (store) => {
      await store.runDue();
      return true;
    });
  }

  /** Whether a store has been opened, and not deleted since. */
  get hasStore(): boolean {
    return this.#store !== null;
  }

  /** Whether a task of this name is declared. */
  has(name: string): boolean {
    return this.#declared.some((task) => task.name === name);
  }

  /** @throws {TypeError} if a task has the same name */
  declare(task: DeclaredTask): void {
    if (this.has(task.name)) throw new TypeError(`Cannot declare ${task.name} twice`);
    this.#declared.push(task);
    this.#addForStore(
      task.name,
      () => task.dueMs,
      (_store, budget) => this.#sessions.withClient(budget, (client) => task.run(client, budget)),
    );
    // A constructor's read opens the store.
    if (this.#store === null) return;
    this.#follow(task, this.#store);
    this.#refreshed = Promise.all([this.#refreshed, this.#refresh([task])]);
  }

  /** Sets the alarm for a store that has just opened, and keeps it up to date. */
  async attach(store: ObjectStore): Promise<ObjectStore> {
    assert(store !== this.#store, "A store is attached once");
    this.#store = store;
    store.log.onChange = () => this.alarm.update();
    this.#ownWatcherCount = 0;
    for (const task of this.#declared) this.#follow(task, store);
    try {
      this.#sessions.load(store.log);
      await this.reload();
    } catch (error) {
      await store.close();
      throw error;
    }
    // These reads wait until the store has opened, which is after this call.
    this.#refreshed = this.#refresh(this.#declared);
    return store;
  }

  #follow(task: DeclaredTask, { log }: ObjectStore): void {
    this.#ownWatcherCount += task.follow?.(log, () => this.alarm.update()) ?? 0;
  }

  async #refresh(tasks: readonly DeclaredTask[]): Promise<void> {
    await Promise.all(tasks.map((task) =>
      // A task that cannot read its time runs now, and then reports the cause.
      task.refresh(this.#client).catch(() => task.dueMs = PLATFORM_CLOCK.wallMs())
    ));
    this.alarm.update();
  }

  /**
   * Safety: sets the alarm in the same commit as each write of a guest, because the object may be
   * reset before the open store has read that write. After a rollback, a queue merely runs once too
   * often.
   *
   * @param isNew Whether the guest has created the store, which starts the schedules.
   */
  async followGuest(log: SharedLog, isNew: boolean): Promise<void> {
    const tasks = this.#declared.filter(({ runsHandlers }) => runsHandlers);
    const update = log.onChange = () => {
      // A client that waits for an expiry opens the store when it reconnects.
      const delayMs = tasks.some(({ awaitsExpiry }) => awaitsExpiry) ? 0 : PURGE_DELAY_MS;
      const tasksMs = tasks.map(({ dueMs }) => isNew ? 0 : dueMs);
      this.alarm.update(Math.min((log.nextDueMs ?? Infinity) + delayMs, ...tasksMs));
    };
    for (const task of tasks) task.follow?.(log, update);
    await this.alarm.load();
    update();
  }

  /**
   * The subclass's alarm for a test that rings it next, or else the present if other work is due.
   */
  async alarmForTest(): Promise<number | null> {
    while (this.alarm.isRinging) await sleep(PLATFORM_CLOCK, TEST_POLL_MS);
    await this.reload();
    const atMs = await this.subclassAlarm.getAlarm();
    return atMs ?? (this.alarm.isDue ? PLATFORM_CLOCK.wallMs() : null);
  }

  /** Reads the alarms from storage again, which a rollback may have changed. */
  reload(): Promise<void> {
    this.subclassAlarm.load();
    return this.alarm.load();
  }

  /** Stops all work and deletes the alarms, because storage is about to be deleted. */
  clear(): Promise<void> {
    this.#detach();
    return this.alarm.clear();
  }

  /** Stops all work for good, because another instance of the class takes over the storage. */
  stop(): void {
    this.#detach();
    this.alarm.stop();
  }

  #detach(): void {
    this.#store = null;
    this.#sessions.clear();
    this.subclassAlarm.clear();
  }

  /**
   * Handles the platform's alarm.
   * @param retryCount Undefined if a subclass has not passed it on.
   */
  ring(open: () => Promise<unknown>, retryCount: number | undefined): Promise<void> {
    // The store's tasks would wait for the section to end, so the platform's alarm runs them later.
    if (this.alarm.isInSection) return this.subclassAlarm.ringIfDue();
    this.ringCount++;
    const mayGiveUp = retryCount === undefined
      ? this.#declared.some(({ runsHandlers }) => runsHandlers)
      : retryCount >= PLATFORM_RETRIES_MAX;
    const beginsInvocation = !this.alarm.isRinging;
    const ringing = this.alarm.ring(async () => {
      await open();
      await this.#refreshed;
      await this.reload();
    }, mayGiveUp);
    // deno-lint-ignore kvorum/no-silent-catch -- the caller receives the error through `ringing`
    if (beginsInvocation) this.invocationEnded = ringing.then(() => "done", () => "failed");
    return ringing;
  }

  /**
   * Adds a task that is due only while the store exists, and that does not fail by its deletion.
   */
  #addForStore(
    name: string,
    dueMsIn: (store: ObjectStore) => number,
    run: (store: ObjectStore, budget: Budget) => Promise<boolean>,
  ): void {
    const dueMs = () => this.#store === null ? Infinity : dueMsIn(this.#store);
    this.alarm.add({
      name,
      get dueMs() {
        return dueMs();
      },
      run: async (budget) => {
        const store = this.#store;
        assert(store !== null, "A task of the store is due only while that exists");
        try {
          const isDone = await run(store, budget);
          return isDone || store.stopped.aborted;
        } catch (error) {
          if (store.stopped.aborted) return true;
          throw error;
        }
      },
    });
  }

  /** Every request expires leases first, so only a client that waits needs that done on time. */
  #expiryDueMs({ log: { nextDueMs, machine }, hasSockets }: ObjectStore): number {
    if (nextDueMs === null) return Infinity;
    const isAwaited = hasSockets || machine.store.feedCount > 0 ||
      machine.watches.watcherCount > this.#ownWatcherCount ||
      this.#declared.some(({ awaitsExpiry }) => awaitsExpiry);
    return isAwaited || this.alarm.isRinging ? nextDueMs : nextDueMs + PURGE_DELAY_MS;
  }
}
