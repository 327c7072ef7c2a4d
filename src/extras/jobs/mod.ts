/**
 * Job queues with retries, delays and dead letters. They run on any client.
 *
 * @module
 */
import "../../base/dispose.ts";

export { ItemQueue, PriorityQueue, Queue } from "./queue.ts";
export type { QueueCodec, QueueOptions } from "./queue_options.ts";
export { type DeadLetter, DeadLetters } from "./producer/dead_letters.ts";
export type { EnqueuedJob, JobOptions, JobTiming } from "./producer/direct_jobs.ts";
export type { JobRef } from "./layout/lookup.ts";
export type { PurgeOptions } from "./producer/purge.ts";
export type { EnqueueOptions } from "./producer/producer.ts";
export type { JobCounts, JobInfo, JobState } from "./layout/states.ts";
export type { AdoptOptions } from "./producer/stranded_jobs.ts";
export { type ClaimedJob, type Job, NonRetryableError, type TypedJob } from "./worker/handler.ts";
export { type TypedWorkOptions, work, type WorkOptions } from "./work.ts";
