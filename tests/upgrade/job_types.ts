/**
 * Job code of releases 0.3.0 to 0.5.0, which must keep compiling. It is type-checked, never run.
 */
import {
  type ClaimedJob,
  type Data,
  type EnqueueOptions,
  type Job,
  jsonCodec,
  type KeyValue,
  type KvorumClient,
  type Permit,
  PriorityQueue,
  Queue,
  rateLimit,
  type StandardSchema,
  type TypedJob,
  type WaitOptions,
  work,
} from "../../src/client/mod.ts";

export function handMade(item: KeyValue, signal: AbortSignal): Job[] {
  const job = { item, signal, attempt: 1, token: 1, key: "k" };
  return [job, { ...job, id: "1" }];
}

export function withData(job: Job): TypedJob<number> {
  return { ...job, data: 1 };
}

export function withoutData(job: TypedJob<number>): [ClaimedJob, Job, { id: string }] {
  return [job, job, job];
}

export const UNLIMITED: Permit = { isAllowed: true, remaining: 1, retryAfterMs: 0 };

export async function resets(client: KvorumClient, permit: Permit): Promise<number> {
  const timed: { resetAfterMs: number } = await rateLimit(client, "r", { count: 1, perSeconds: 1 });
  return Math.max(timed.resetAfterMs, permit.resetAfterMs);
}

export class LoggedQueue extends Queue {
  override enqueue(value: Data, options?: WaitOptions): Promise<void> {
    return super.enqueue(value, options);
  }
}

export class LoggedPriorityQueue extends PriorityQueue {
  override async enqueue(value: Data, priority: number): Promise<void> {
    await super.enqueue(value, priority);
  }
}

export class OverloadedQueue extends Queue<string> {
  override enqueue(value: string, options: EnqueueOptions & { jobId: string }): Promise<boolean>;
  override enqueue(value: string, options?: EnqueueOptions): Promise<void>;
  override enqueue(value: string, options?: EnqueueOptions): Promise<boolean | void> {
    return super.enqueue(value, options);
  }
}

export async function run(client: KvorumClient, ids: string[]): Promise<boolean> {
  const queue = new Queue(client, "q");
  await work(client, "q", (job: Job) => void ids.push(job.id));
  await work(client, "q", (job) => queue.enqueue(job.id.toUpperCase(), job));
  // @ts-expect-error The result is a boolean, not `any`.
  ids.push(await queue.enqueue("x", { jobId: "1" }));
  return await queue.enqueue("x", { jobId: "1" });
}

export async function decoded(
  client: KvorumClient,
  schema: StandardSchema<string, Date>,
): Promise<void> {
  await work(new Queue(client, "q", schema), ({ data }) => void data.getTime());
  await work(
    new PriorityQueue(client, "q", jsonCodec<number>()),
    {},
    ({ data }) => void data.toFixed(),
  );
  const explicit: Queue<string> = new Queue<string>(client, "q", schema);
  const inferred = new Queue(client, "q", schema);
  const queues: Queue<string>[] = [explicit, inferred];
  // @ts-expect-error The queue takes the schema's input.
  await queues[0].enqueue(new Date());
  // @ts-expect-error The data has the schema's output.
  await work(inferred, ({ data }) => void data.length);
}
