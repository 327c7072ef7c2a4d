import { assert } from "../../base/assert.ts";
import { messageOf } from "../../base/error_message.ts";
import type { KvorumClient } from "../../client/client.ts";
import { KvorumError } from "../../client/errors.ts";
import { PagedMachine } from "../../core/state_machine/paged/paged_machine.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { logFailure } from "../../backend/serverless/options.ts";
import { type Salvage, salvageOf, salvageStore } from "../../host/serverless/salvage.ts";
import type { ListedBackup } from "../../backend/backups.ts";
import { noBackupsError, planOf } from "../../host/backups/plan.ts";
import { BackupTask } from "./alarm/backup_task.ts";
import { type DeclaredTask, ObjectTasks } from "./alarm/object_tasks.ts";
import { queueTaskName } from "./alarm/queue_task.ts";
import { UnattendedQueues } from "./alarm/unattended_queues.ts";
import { type BindingError, bindingErrorOf, TICKET_HEADER } from "./binding_protocol.ts";
import { directClient, subclassClient } from "./local_client.ts";
import type { ObjectSocket } from "./platform.ts";
import { overrideState } from "./overrides/state.ts";
import { SyncTransactions } from "./overrides/sync_transactions.ts";
import { CatchUpTurn } from "./store/catch_up_turn.ts";
import { CriticalSections } from "./store/critical_sections.ts";
import { GuestStore } from "./store/guest_store.ts";
import { closeAllSockets, type SocketChannel } from "./store/hibernating_sockets.ts";
import { hasStore, isOutgrown, objectDatabase } from "./store/object_database.ts";
import { ObjectNote } from "./store/object_notes.ts";
import { restoreIntoStorage } from "./store/object_restore.ts";
import { invalidTicketResponse, ObjectStore } from "./store/object_store.ts";
import { StandIn } from "./store/stand_in.ts";
import type { ObjectContext } from "./store/store_instance.ts";

/** The property of a state that stops its host. A reload may also load this module again. */
const STOP_HOST = Symbol.for("kvorum.stopHost");
const DELETED = "The store was deleted";
const RELOADED = "The object's class was reloaded, and a new instance has replaced this one";

/** What a host calls in its object. */
interface ObjectHooks {
  onAlarm(): void | Promise<void>;
  /** Called after the subclass's constructor, before the first event. */
  onConstructed(): void;
}

/** The life of an object's store: it opens on demand, and may be restored or deleted. */
export class ObjectHost {
  readonly tasks: ObjectTasks;
  /** The client for the subclass. */
  readonly client: KvorumClient;
  readonly #context: ObjectContext;
  readonly #sections: CriticalSections;
  readonly #catchUpTurn: CatchUpTurn;
  /** Set by `deleteForGood`. It counts only while there is no store, so a restore overrides it. */
  readonly #tombstone: ObjectNote<true>;
  /** Null without the option `backup`. */
  readonly #backups: BackupTask | null;
  #opening: Promise<ObjectStore> | null = null;
  /** The first part of `#opening`, until the log is loaded. */
  #loading: Promise<void> | null = null;
  /** Resolves when the open store has applied what guests have committed. */
  #caughtUp: Promise<unknown> = Promise.resolve();
  /** Aborts when the open store must stay out of storage for good. */
  #stopped = new AbortController();
  /** Whether the last open has finished, and so has applied `rootPassword`. */
  #hasOpened = false;
  #isReplaced = false;
  /** Serves outside clients until the store is created. */
  #standIn: StandIn | null = null;

  /** Replaces the methods of `state` through which a subclass could break the store. */
  constructor(context: ObjectContext, { onAlarm, onConstructed }: ObjectHooks) {
    const { state } = this.#context = context;
    const { storage } = state;
    // After each edit, `vite dev` constructs the class again on the same state.
    Reflect.get(state, STOP_HOST)?.();
    this.#catchUpTurn = new CatchUpTurn(state);
    this.#tombstone = new ObjectNote(storage, "deleted");
    this.tasks = new ObjectTasks({
      storage,
      client: directClient(
        async () => this.#exists ? await this.open() : bindingErrorOf(deletedError()),
        this.#catchUpTurn,
      ),
      isInSection: () => this.#sections.ended !== null,
      onAlarm,
      onError: (error) => this.#warn(error),
    });
    this.tasks.declare(
      new UnattendedQueues({
        note: new ObjectNote(storage, "queues"),
        hasHandler: (queue) => this.tasks.has(queueTaskName(queue)),
        onWarning: (error) => this.#warn(error),
      }),
    );
    const plan = planOf(context.options?.backup);
    this.#backups = plan && new BackupTask({
      plan,
      note: new ObjectNote(storage, "backup"),
      openStore: () => this.openIfExists(),
      onWarning: (error) => this.#warn(error),
    });
    if (this.#backups !== null) this.tasks.declare(this.#backups);
    this.#sections = new CriticalSections(state, {
      isStoreOpen: () => this.#opening !== null,
      loading: () => this.#loading,
      onConstructed,
      openGuest: () => this.#openGuest(),
      onEnded: (hasWritten) => this.#afterSection(hasWritten).catch((it) => this.#warn(it)),
    });
    const syncTransactions = new SyncTransactions();
    const direct = directClient(() => this.open(), this.#catchUpTurn, {
      scopes: () => this.#sections.scopes,
      transaction: () => {
        // Every operation of a client reads this as it begins.
        syncTransactions.requireOutside();
        return this.#sections.transaction;
      },
    });
    this.client = subclassClient(direct, this.#sections, context, () => this.#exists);
    this.#adoptAlarm().catch((error) => this.#warn(error));
    const restoreState = overrideState(
      state,
      this.#sections,
      syncTransactions,
      this.tasks,
      () => this.#stopForDeletion(),
    );
    Reflect.set(state, STOP_HOST, () => {
      this.#isReplaced = true;
      this.#stopStore(RELOADED);
      this.tasks.stop();
      restoreState();
    });
  }

  /**
   * Adds a queue or a schedule of the subclass.
   * @throws {TypeError} after the constructor, which is all that runs again when the object wakes
   */
  declare(task: DeclaredTask): void {
    if (this.#sections.isConstructing) return this.tasks.declare(task);
    throw new TypeError(
      `The ${task.name} would stop when the object hibernates: declare it in the constructor, or ` +
        "in the constructor's blockConcurrencyWhile",
    );
  }

  /** Opens or creates the store for a caller with full access. */
  async open(): Promise<ObjectStore | BindingError> {
    return await this.#open().catch(bindingErrorOf);
  }

  /**
   * Opens the store, unless it does not exist.
   * @throws if it cannot be opened
   */
  async openIfExists(): Promise<ObjectStore | null> {
    return this.#exists ? await this.#open() : null;
  }

  /** Waits for an open in progress, and resolves with the store if it is open. */
  async ifOpen(): Promise<ObjectStore | null> {
    try {
      return await this.#opening;
    } catch {
      // `#start` logs the failure.
      return null;
    }
  }

  /** Serves an outside request. */
  async fetch(request: Request): Promise<Response> {
    try {
      if (this.#sections.ended !== null) {
        return textResponse(503, "Cannot fetch inside a transaction or blockConcurrencyWhile.");
      }
      if (!this.#exists) {
        if (this.#tombstone.read()) return textResponse(410, "The store was deleted.");
        if (request.headers.has(TICKET_HEADER)) return invalidTicketResponse();
        if (this.#context.options.allowUnauthenticated !== true) {
          this.#standIn ??= new StandIn(
            this.#context,
            async (login, context) =>
              await (await this.#open()).services.auth.authenticate(login, context),
          );
          return await this.#standIn.fetch(request);
        }
      }
    } catch (error) {
      logOpenFailure(error);
      return cannotOpenResponse();
    }
    const store = await this.open();
    if (!(store instanceof ObjectStore)) return cannotOpenResponse();
    return await this.#catchUpTurn.deliver(store.fetch(request));
  }

  /** The channel of a socket that has an event, given the store if it is open. */
  channelOf(socket: ObjectSocket, store: ObjectStore | null): SocketChannel | undefined {
    return (store ?? this.#standIn)?.channelOf(socket);
  }

  /** Creates the store from a backup, and sets the alarm for the jobs and leases in it. */
  async restore(
    backup: ReadableStream<Uint8Array>,
    byteLength: number,
    takenMs?: number,
  ): Promise<void> {
    const { state: { storage }, options } = this.#context;
    // Safety: a store whose tables were dropped may still be open, and would write to the new
    // pages.
    if (this.#opening !== null && !hasStore(storage)) await this.#stopForDeletion();
    await restoreIntoStorage(storage, options, backup, byteLength, takenMs);
    // The restore has succeeded in any case, and `#start` logs a failure.
    await this.open();
  }

  /** Implements `KvorumObject.backUpIfDue`. */
  async backUpIfDue(): Promise<ListedBackup | null> {
    if (this.#backups === null) throw noBackupsError();
    if (this.#sections.ended !== null) {
      throw new TypeError("Cannot back up inside a transaction or blockConcurrencyWhile");
    }
    const store = await this.openIfExists();
    if (store === null) return null;
    return await this.#backups.backUpIfDue(store).finally(() => this.tasks.alarm.update());
  }

  /** Implements `KvorumObject.salvageStore`. */
  async salvage(): Promise<Salvage> {
    const { state: { storage }, options } = this.#context;
    if (!this.#exists) throw new KvorumError("NOT_FOUND", "The object has no store");
    // An open store reuses pages, so only its own machine can keep them readable.
    const store = await this.open();
    if (store instanceof ObjectStore && store.log.machine instanceof PagedMachine) {
      const { clusterId, appliedIndex: index } = store.log.status();
      return await salvageOf(store.log.machine, { clusterId, index }, PLATFORM_CLOCK);
    }
    return await salvageStore({ database: objectDatabase(storage, options) });
  }

  /** Deletes all storage, and keeps any later request from creating the store again. */
  async deleteForGood(): Promise<void> {
    if (this.#sections.transaction !== null) {
      throw new TypeError("Cannot delete the store inside storage.transaction");
    }
    const deleting = this.#context.state.storage.deleteAll();
    // Safety: both happen in one turn, and so in one commit.
    this.#tombstone.write(true);
    await deleting;
  }

  /**
   * Keeps an alarm from before the class extended `KvorumObject`, which the store's would replace.
   * Call it before the alarm methods of `storage` are replaced.
   */
  async #adoptAlarm(): Promise<void> {
    if (this.#exists) return;
    const { storage } = this.#context.state;
    const atMs = await storage.getAlarm();
    if (atMs === null || this.#tombstone.read()) return;
    if (!new ObjectNote(storage, "alarm").wasWritten()) {
      await this.tasks.subclassAlarm.setAlarm(atMs);
    }
  }

  get #exists(): boolean {
    return this.#opening !== null || hasStore(this.#context.state.storage);
  }

  async #open(): Promise<ObjectStore> {
    // The platform may have given up on the alarm since the last event.
    this.tasks.alarm.update();
    this.#requireUsable();
    const store = await (this.#opening ??= this.#start());
    await this.#caughtUp;
    return store;
  }

  #requireUsable(): void {
    if (this.#isReplaced) throw new KvorumError("FAILED_PRECONDITION", RELOADED);
    if (!this.#exists && this.#tombstone.read()) throw deletedError();
  }

  #start(): Promise<ObjectStore> {
    assert(this.#opening === null, "An object has one open store");
    const { signal: stopped } = this.#stopped;
    const newClusterId = this.#standIn?.clusterId;
    this.#standIn = null;
    this.#hasOpened = false;
    const loading = Promise.withResolvers<void>();
    this.#loading = loading.promise;
    const onLoaded = () => {
      if (this.#loading === loading.promise) this.#loading = null;
      loading.resolve();
    };
    const opening = ObjectStore.open({
      ...this.#context,
      sections: this.#sections,
      catchUpTurn: this.#catchUpTurn,
      stopped,
      newClusterId,
      onLoaded,
    })
      .finally(onLoaded)
      .then((store) => {
        if (stopped.aborted) return store;
        this.#hasOpened = true;
        this.#backups?.resume(store);
        return this.tasks.attach(store);
      });
    // After a failure, the next event opens the store again.
    const forget = () => {
      if (this.#opening === opening) this.#opening = null;
    };
    opening.then((store) => store.closed).then(forget, (error) => {
      forget();
      if (!stopped.aborted) logOpenFailure(error);
    });
    return opening;
  }

  #openGuest(): GuestStore {
    this.#requireUsable();
    return new GuestStore({
      ...this.#context,
      newClusterId: this.#standIn?.clusterId,
      isStoreOpen: this.#opening !== null && this.#hasOpened,
      onOpened: (log, isNew) => this.tasks.followGuest(log, isNew),
    });
  }

  /**
   * Safety: the section's caller must wait only for storage, or the platform would run other
   * requests before its next line. The store's next call waits for the catch-up instead.
   */
  async #afterSection(hasWritten: boolean): Promise<void> {
    if (isOutgrown(this.#context.state.storage)) return await this.#convertToPages();
    // A rollback may have undone the creation of the store.
    if (hasWritten && this.#exists) {
      const [earlier, catchingUp] = [this.#caughtUp, this.#catchUp()];
      this.#caughtUp = earlier.then(() => catchingUp);
    }
    await this.tasks.reload();
  }

  /** Applies what a guest has committed, which tells watchers. It never rejects. */
  async #catchUp(): Promise<void> {
    this.#catchUpTurn.begin();
    this.#opening ??= this.#start();
    const store = await this.ifOpen();
    await store?.catchUp().catch((error) => {
      if (!store.stopped.aborted) this.#warn(error);
    });
  }

  /** Reopens a store that has outgrown memory. That happens once, and takes many turns. */
  async #convertToPages(): Promise<void> {
    await this.tasks.reload();
    await (await this.ifOpen())?.close();
    // `#start` logs a failure.
    if (this.#exists) await this.open();
  }

  #stopForDeletion(): Promise<void> {
    assert(this.#sections.transaction === null, "No rollback can bring a deleted store back");
    this.#stopStore(DELETED);
    return this.tasks.clear();
  }

  /**
   * Safety: from now on, the open store runs no statement, which could reach its successor's
   * tables.
   */
  #stopStore(reason: string): void {
    this.#opening = this.#loading = this.#standIn = null;
    this.#caughtUp = Promise.resolve();
    this.#stopped.abort(reason);
    this.#stopped = new AbortController();
    this.#sections.dropGuest();
    closeAllSockets(this.#context.state, reason);
  }

  #warn(error: unknown): void {
    const { onEvent } = this.#context.options;
    const report = typeof onEvent === "function" ? onEvent : logFailure;
    report({ type: "databaseWarning", error });
  }
}

function deletedError(): KvorumError {
  return new KvorumError("FAILED_PRECONDITION", DELETED);
}

function textResponse(status: number, text: string): Response {
  return new Response(`${text}\n`, { status });
}

/** The cause is for the operator. */
function cannotOpenResponse(): Response {
  return textResponse(503, "The store cannot be opened; see the Worker's log.");
}

function logOpenFailure(error: unknown): void {
  // deno-lint-ignore no-console -- outside clients are not told the cause, and it must not be lost
  console.error(`kvorum: cannot open the store: ${messageOf(error)}`);
}
