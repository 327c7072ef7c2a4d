import { KvorumError, OutcomeUnknownError } from "@kvorum/kvorum";
import type { ReplicaView } from "../../src/dashboard/picture/mod.ts";
import type { Playground } from "./playground.ts";

/** Twice the longest election, and short enough to wait for when there is no quorum. */
const DEADLINE_MS = 8_000;

const PUT_WORDS = { noun: "write", doing: "Writing", done: "written", success: "Committed" };
const DELETE_WORDS = { noun: "deletion", doing: "Deleting", done: "deleted", success: "Deleted" };

/** The progress of a write, in words. */
export interface WriteProgress {
  readonly text: string;
  readonly state: "waiting" | "confirmed" | "failed";
}

/** Writes a key through the named member. */
export type OnWrite = (member: string, key: string, value: string) => Promise<void>;

/** Writes a key through one member and reports the progress. An empty value deletes the key. */
export async function write(
  playground: Playground,
  { name: member, state }: Pick<ReplicaView, "name" | "state">,
  key: string,
  value: string,
  report: (news: WriteProgress) => void,
): Promise<void> {
  const words = value === "" ? DELETE_WORDS : PUT_WORDS;
  if (state === "stopped") {
    const text = `${key} was not ${words.done}: ${member} is not running`;
    return report({ state: "failed", text });
  }
  report({ state: "waiting", text: `${words.doing} ${key} through ${member}…` });
  const [client, delayMs] = [playground.client(member), playground.delayMs];
  const beganMs = performance.now();
  const options = { deadlineMs: DEADLINE_MS };
  try {
    const result = value === ""
      ? await client.delete(key, options)
      : await client.put(key, value, options);
    const time = timeText(Math.round(performance.now() - beganMs), delayMs);
    const text = "deleted" in result && result.deleted === 0
      ? `Nothing was deleted: ${key} did not exist`
      : `${words.success} ${key} at revision ${result.revision} ${time}`;
    report({ state: "confirmed", text });
  } catch (error) {
    report({ state: "failed", text: explain(error, member, key, words) });
  }
}

/**
 * The playground slows its network so that messages can be seen, which takes most of a write's
 * time.
 */
function timeText(tookMs: number, delayMs: number): string {
  return delayMs === 0 ? `in ${tookMs} ms` : `in slow motion: each hop takes ${delayMs} ms`;
}

function explain(
  error: unknown,
  member: string,
  key: string,
  { noun, done }: typeof PUT_WORDS,
): string {
  if (error instanceof OutcomeUnknownError) {
    return `Outcome unknown: ${member} could not confirm the ${noun} of ${key}, which may still commit`;
  }
  if (!(error instanceof KvorumError)) throw error;
  return error.retryable || error.code === "DEADLINE_EXCEEDED"
    ? `${key} was not ${done}: ${member} cannot reach a quorum`
    : `${key} was not ${done}: ${error.message}`;
}
