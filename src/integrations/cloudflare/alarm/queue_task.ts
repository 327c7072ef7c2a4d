import type { SharedLog } from "../../../backend/serverless/shared_log.ts";
import type { KvorumClient } from "../../../client/client.ts";
import { toInterval } from "../../../client/kv/key_range.ts";
import { KeyValue } from "../../../client/kv/key_value.ts";
import type { ClaimedJob } from "../../../extras/jobs/worker/handler.ts";
import { JobKeys } from "../../../extras/jobs/layout/keys.ts";
import { readNextDue } from "../../../extras/jobs/worker/due.ts";
import {
  checkHandler,
  checkWorkOptions,
  work,
  type WorkOptions,
} from "../../../extras/jobs/work.ts";
import { create } from "../../../proto/codec.ts";
import { type Event, EventType } from "../../../proto/kv.ts";
import { WatchCreateRequest } from "../../../proto/watch.ts";
import { type Budget, HANDLER_MS_MAX } from "./budget.ts";
import type { DeclaredTask } from "./object_tasks.ts";

/** The name of the task that runs a queue. */
export function queueTaskName(queue: string): string {
  return `queue ${queue}`;
}

/** A queue whose jobs run from the alarm, in a worker that stops when no job is due. */
export class QueueTask implements DeclaredTask {
  readonly name: string;
  readonly runsHandlers = true;
  dueMs = Infinity;
  /**
   * Whether a worker may hold a claim. If it has crashed, the job is due when the claim expires.
   */
  awaitsExpiry = false;
  readonly #queue: string;
  readonly #keys: JobKeys;
  readonly #options: WorkOptions;
  readonly #handler: (job: ClaimedJob) => void | Promise<void>;
  #eventCount = 0;

  /** @throws {TypeError} if an option is invalid */
  constructor(
    queue: string,
    options: WorkOptions,
    handler: (job: ClaimedJob) => void | Promise<void>,
  ) {
    checkWorkOptions(options);
    checkHandler(handler);
    this.#keys = new JobKeys(queue, options.etcdItems);
    this.name = queueTaskName(queue);
    this.#queue = queue;
    this.#options = options;
    this.#handler = handler;
  }

  /** Watches the machine directly, so that the alarm is set before the writer gets its response. */
  follow({ clock, machine }: SharedLog, onChange: () => void): number {
    const { items, retry, claims } = this.#keys;
    const stream = machine.watches.openStream(() => clock.defer(takeEvents));
    const takeEvents = () => {
      for (let response = stream.take(); response !== null; response = stream.take()) {
        for (const event of response.events) this.#note(event, clock.wallMs());
      }
      onChange();
    };
    const ranges = [items.range, { prefix: retry }, { prefix: claims }];
    for (const range of ranges) stream.create(create(WatchCreateRequest, toInterval(range)));
    return ranges.length;
  }

  async refresh(client: KvorumClient): Promise<void> {
    // Events during the reads count too.
    this.dueMs = Infinity;
    this.awaitsExpiry = false;
    try {
      const [{ dueMs }, { count: claimCount }] = await Promise.all([
        readNextDue(client, this.#keys),
        client.range({ prefix: this.#keys.claims }, { countOnly: true }),
      ]);
      this.dueMs = Math.min(this.dueMs, Math.max(dueMs, client.clock.wallMs()));
      this.awaitsExpiry ||= claimCount > 0;
    } catch (error) {
      this.dueMs = client.clock.wallMs();
      throw error;
    }
  }

  async run(client: KvorumClient, budget: Budget): Promise<boolean> {
    const { concurrency = 1, timeoutMs = Infinity } = this.#options;
    const eventCount = this.#eventCount;
    await work(client, this.#queue, {
      ...this.#options,
      untilEmpty: true,
      timeoutMs: Math.min(timeoutMs, HANDLER_MS_MAX),
    }, (job) => {
      budget.spend(concurrency);
      return this.#handler(job);
    });
    await this.refresh(client);
    // A queue that is due but does not change must not keep the alarm ringing.
    return this.#eventCount > eventCount || this.dueMs > client.clock.wallMs();
  }

  #note({ type, kv: changed }: Event, nowMs: number): void {
    this.#eventCount++;
    const kv = new KeyValue(changed!);
    const { items, retry, claims } = this.#keys;
    let dueMs = Infinity;
    if (kv.name.startsWith(claims)) {
      if (type === EventType.DELETE) dueMs = nowMs;
      else this.awaitsExpiry = true;
    } else if (type === EventType.DELETE) return;
    else if (kv.name.startsWith(retry)) dueMs = Math.max(nowMs, this.#keys.dueMsOf(kv) || 0);
    else if (items.accepts(items.idOf(kv))) dueMs = nowMs;
    this.dueMs = Math.min(this.dueMs, dueMs);
  }
}
