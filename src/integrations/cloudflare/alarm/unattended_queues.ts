import type { SharedLog } from "../../../backend/serverless/shared_log.ts";
import { decodeUtf8 } from "../../../base/utf8.ts";
import type { KvorumClient } from "../../../client/client.ts";
import { JobKeys } from "../../../extras/jobs/layout/keys.ts";
import type { ObjectNote } from "../store/object_notes.ts";
import type { DeclaredTask } from "./object_tasks.ts";

/** A worker outside the object has this long to take a job that is due. */
const WAIT_MS_MAX = 5 * 60_000;
/** One job of a queue is checked this often, which costs three rows and an alarm. */
const CHECK_INTERVAL_MS = 86_400_000;
/** Further queues go unchecked until the next interval. */
const QUEUES_MAX = 16;
/** Further changes of one command go unchecked, so that a large delete is not read twice. */
const CHANGES_MAX = 1_024;
/** The keys of a job that waits: a record with the time at which it is due, or an item. */
const WAITING_JOB = /^__(.+)\/\.retry\/(\d{16})\/|^(.+)\/(?:\d{23}|\d{5}\/\d{16})$/;
const ITEM_DIGITS_MIN = 16;
const [UNDERSCORE, DIGIT_0, DIGIT_9] = [0x5f, 0x30, 0x39];

/**
 * A job to look for at `atMs`. After that, `key` is null and `atMs` is the time of the next check.
 */
export interface QueueCheck {
  readonly queue: string;
  key: string | null;
  atMs: number;
}

/** What the checks need of their object. */
interface CheckContext {
  readonly note: Pick<ObjectNote<QueueCheck[]>, "read" | "write">;
  hasHandler(queue: string): boolean;
  onWarning(error: unknown): void;
}

/** Warns of a queue whose jobs no handler or worker takes, as after a misspelt name. */
export class UnattendedQueues implements DeclaredTask {
  readonly name = "unattended queues";
  readonly runsHandlers = false;
  readonly awaitsExpiry = false;
  dueMs = Infinity;
  readonly #context: CheckContext;
  #checks: QueueCheck[] = [];

  constructor(context: CheckContext) {
    this.#context = context;
  }

  /** A watcher of all keys would build an event for every put, so this reads the commit's keys. */
  follow({ clock, machine: { store } }: SharedLog, onChange: () => void): number {
    const onCommit = (revision: number, changes: number) => {
      const keys: string[] = [];
      const reader = store.log.readFrom(revision);
      for (let left = Math.min(changes, CHANGES_MAX); left > 0 && reader.next(); left--) {
        const key = reader.segment.key(reader.offset);
        if (!reader.segment.isTombstone(reader.offset) && mayBeWaitingJob(key)) {
          keys.push(decodeUtf8(key));
        }
      }
      if (keys.length === 0) return;
      clock.defer(() => {
        for (const key of keys) this.#notePut(key, clock.wallMs());
        onChange();
      });
    };
    store.listeners = [...store.listeners, { onCommit, onCompact() {}, onRestore() {} }];
    return 0;
  }

  // deno-lint-ignore require-await -- it rejects instead of throwing
  async refresh(): Promise<void> {
    this.#checks = this.#context.note.read() ?? [];
    this.#updateDue();
  }

  async run(client: KvorumClient): Promise<boolean> {
    for (const check of this.#checks) {
      if (check.key === null || check.atMs > client.clock.wallMs()) continue;
      const [job, claims] = await Promise.all([
        client.range(check.key, { countOnly: true }),
        client.range({ prefix: new JobKeys(check.queue).claims }, { countOnly: true }),
      ]);
      Object.assign(check, { key: null, atMs: client.clock.wallMs() + CHECK_INTERVAL_MS });
      if (job.count === 0 || claims.count > 0 || this.#context.hasHandler(check.queue)) continue;
      const [queue, minutes] = [JSON.stringify(check.queue), WAIT_MS_MAX / 60_000];
      const message =
        `jobs have waited in the queue ${queue} for ${minutes} minutes, and no worker ` +
        "takes them; declare a handler with workOnAlarm";
      this.#context.onWarning(new Error(message));
    }
    this.#save();
    return true;
  }

  #notePut(key: string, nowMs: number): void {
    const [, recordQueue, dueDigits = "0", itemQueue] = WAITING_JOB.exec(key) ?? [];
    const queue = recordQueue ?? itemQueue;
    if (queue === undefined || this.#context.hasHandler(queue)) return;
    this.#checks = this.#checks.filter(({ key, atMs }) => key !== null || atMs > nowMs);
    const isKnown = this.#checks.some((check) => check.queue === queue);
    if (isKnown || this.#checks.length >= QUEUES_MAX) return;
    this.#checks.push({ queue, key, atMs: Math.max(nowMs, Number(dueDigits)) + WAIT_MS_MAX });
    this.#save();
  }

  #save(): void {
    this.#updateDue();
    // After a failure, the checks still hold until the object hibernates.
    this.#context.note.write(this.#checks, this.#context.onWarning);
  }

  #updateDue(): void {
    this.dueMs = Math.min(...this.#checks.map(({ key, atMs }) => key === null ? Infinity : atMs));
  }
}

/** True for every key that `WAITING_JOB` matches, and for few others. It runs for every put. */
function mayBeWaitingJob(key: Uint8Array): boolean {
  return key[0] === UNDERSCORE ||
    key.subarray(-ITEM_DIGITS_MIN).every((byte) => byte >= DIGIT_0 && byte <= DIGIT_9);
}
