import type { ListedBackup } from "../../../backend/backups.ts";
import type { BackupPlan, BackupState } from "../../../host/backups/plan.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import type { ObjectNote } from "../store/object_notes.ts";
import type { ObjectStore } from "../store/object_store.ts";
import type { DeclaredTask } from "./object_tasks.ts";

/** A failed backup is retried after this long, or after the interval if that is shorter. */
const RETRY_MS = 300_000;
const UNFINISHED = "the object was reset during the last backup, perhaps at its CPU limit";

/** What an object remembers of its backups while it hibernates. */
export interface BackupNote extends BackupState {
  /** The destination that the rest is about. */
  readonly location: string;
  /** The wall time at which the last attempt began. */
  readonly attemptMs: number;
}

/** What the backups need of their object. */
interface BackupContext {
  readonly plan: BackupPlan;
  readonly note: ObjectNote<BackupNote>;
  /** Resolves with null if the object has no store. */
  openStore(): Promise<ObjectStore | null>;
  onWarning(error: unknown): void;
}

/** Takes an object's backups from its alarm, because a timer would keep the object awake. */
export class BackupTask implements DeclaredTask {
  readonly name = "backup";
  /** A large backup can reset the object, as a handler can. */
  readonly runsHandlers = true;
  readonly awaitsExpiry = false;
  dueMs = Infinity;
  readonly #context: BackupContext;

  constructor(context: BackupContext) {
    this.#context = context;
  }

  /** Gives a store that has just opened what the object knew before it hibernated. */
  resume({ backups }: ObjectStore): void {
    const remembered = this.#read();
    if (remembered === null) return;
    const { newestMs, error, notes } = remembered;
    Object.assign(backups!.monitor, { newestMs, error, notes });
  }

  // deno-lint-ignore require-await -- it rejects instead of throwing
  async refresh(): Promise<void> {
    const remembered = this.#read();
    this.dueMs = remembered === null ? PLATFORM_CLOCK.wallMs() : this.#dueMsAfter(remembered);
  }

  async run(): Promise<boolean> {
    const store = await this.#context.openStore();
    if (store === null) return true;
    // deno-lint-ignore kvorum/no-silent-catch -- the store has reported it, and `dueMs` is the retry
    await this.backUpIfDue(store).catch(() => {});
    return true;
  }

  /** Also moves `dueMs`, whatever the outcome. */
  async backUpIfDue(store: ObjectStore): Promise<ListedBackup | null> {
    const { monitor } = store.backups!;
    const attemptMs = PLATFORM_CLOCK.wallMs();
    // Without this note, a backup that resets the object would start again at once.
    this.#remember(monitor, UNFINISHED, attemptMs);
    try {
      return await store.backUpIfDue();
    } finally {
      // A deleted store's storage must stay empty.
      if (!store.stopped.aborted) this.#remember(monitor, monitor.error, attemptMs);
    }
  }

  /** Null for a new destination. */
  #read(): BackupNote | null {
    const remembered = this.#context.note.read();
    return remembered?.location === this.#context.plan.location ? remembered : null;
  }

  #remember({ newestMs, notes }: BackupState, error: string, attemptMs: number): void {
    const { plan: { location }, note, onWarning } = this.#context;
    const remembered = { location, newestMs, error, notes, attemptMs };
    this.dueMs = this.#dueMsAfter(remembered);
    // After a failure, the time still holds until the object hibernates.
    note.write(remembered, onWarning);
  }

  #dueMsAfter({ newestMs, error, attemptMs }: BackupNote): number {
    const { intervalMs } = this.#context.plan;
    if (error === "" && newestMs !== null) return Math.min(newestMs, attemptMs) + intervalMs;
    return attemptMs + Math.min(RETRY_MS, intervalMs);
  }
}
