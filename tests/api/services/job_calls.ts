/** Sends the calls of the Jobs service as a worker would. */
import type { Backend } from "../../../src/backend/backend.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import type { KvorumClient } from "../../../src/client/mod.ts";
import { create } from "../../../src/proto/codec.ts";
import { CommandKind, encodeNumberBody } from "../../../src/proto/command.ts";
import {
  FinishedJob,
  JOBS,
  NextRequest,
  type NextResponse,
  type TakenJob,
  WaitRequest,
} from "../../../src/proto/jobs.ts";

interface Job extends TakenJob {
  token: number;
  /** The parsed record. */
  state: object;
  jobId: string | undefined;
  value: string | undefined;
}

type Fields = Partial<Omit<NextRequest, "queue" | "finished"> & { queue: string; finished: Job[] }>;

export const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

export async function raiseTo6<T extends Backend>(member: T): Promise<T> {
  await member.propose(CommandKind.Level, encodeNumberBody(6));
  return member;
}

/** The request of a `Next`, by default for one job of the queue `q`. */
export function nextRequest({ queue = "q", finished = [], ...fields }: Fields = {}): NextRequest {
  return create(NextRequest, {
    queue: encodeUtf8(queue),
    limit: 1,
    finished: finished.map(({ id, token = 0, hasOnePart = false, jobId = "" }) =>
      create(FinishedJob, { id, token, hasOnePart, jobId: encodeUtf8(jobId) })
    ),
    ...fields,
  });
}

export async function next(
  client: KvorumClient,
  fields: Fields,
): Promise<NextResponse & { taken: Job[]; values: (string | undefined)[] }> {
  const request = nextRequest({ nowMs: Math.floor(client.clock.wallMs()), ...fields });
  const response = await client.call(JOBS.Next, () => request, (it) => it);
  const taken = response.taken.map((job): Job => {
    const state = JSON.parse(text(job.record));
    const value = job.kv && text(job.kv.value);
    return { ...job, token: response.header!.revision, state, jobId: state.jobId, value };
  });
  return { ...response, taken, values: taken.map(({ value }) => value) };
}

/** Waits for a job of the queue `q`. */
export function wait(client: KvorumClient): Promise<void> {
  const request = create(WaitRequest, { queue: encodeUtf8("q") });
  return client.call(JOBS.Wait, () => request, () => {}, { deadlineMs: Infinity });
}

/** All keys with their values, as text. */
export async function contentsOf(client: KvorumClient): Promise<Record<string, string>> {
  const { kvs } = await client.range({ all: true });
  return Object.fromEntries(kvs.map((kv) => [kv.name, kv.text()]));
}
