/** Tells how long a revert can itself be undone. */
import { REQUEST_BYTES_MAX } from "../../base/limits.ts";
import type { KvorumClient, WaitOptions } from "../client.ts";
import type { KeyRange } from "../kv/key_range.ts";
import { requestPast, type RevertPlan } from "./plan.ts";
import type { RevertResult } from "./result.ts";

/** The most that a key takes in a request or in a journal's entry, besides its name and value. */
const KEY_OVERHEAD_BYTES = 40;
/** Allows for an entry's author, and for the range and nested transactions of a request. */
const WRITE_OVERHEAD_BYTES = 1_024;
/** No change is later than this, so the server returns none. */
const LAST_TIME_MS = 8.64e15;

/** The sizes that the values which a revert replaces must fit. */
export interface UndoLimits {
  /** Zero without a journal. */
  readonly budgetBytes: number;
  readonly requestBytesMax: number;
}

/** A server that reports no limits counts as one without a journal, and with etcd's default. */
export async function readUndoLimits(
  client: KvorumClient,
  range: KeyRange,
  wait: WaitOptions,
): Promise<UndoLimits> {
  const past = await requestPast(client, range, new Date(LAST_TIME_MS), wait);
  const requestBytesMax = past?.requestBytesMax || REQUEST_BYTES_MAX;
  return { budgetBytes: past?.budgetBytes ?? 0, requestBytesMax };
}

/** It overestimates sizes, so that it promises no undo that would fail. */
export function undoOf(plan: RevertPlan, limits: UndoLimits): RevertResult["undo"] {
  let bytes = WRITE_OVERHEAD_BYTES;
  for (const { key, before } of [...plan.put, ...plan.deleted]) {
    bytes += KEY_OVERHEAD_BYTES + plan.keyPrefix.length + key.length + (before?.value.length ?? 0);
  }
  if (bytes > limits.requestBytesMax) return "too large";
  return bytes > limits.budgetBytes ? "history" : "journal";
}

/** What an undo of a revert cannot do, as sentences for the command and the dashboard. */
export function undoWarnings({ undo, put, deleted }: RevertResult): string[] {
  const written = [...put, ...deleted];
  if (written.length === 0) return [];
  const final = "so this revert is final after the next compaction";
  const warnings = {
    "journal": [],
    "history": [`No journal can hold the replaced values, ${final}`],
    "too large": [
      `The replaced values exceed one request, ${final}. Until then, revert smaller ranges to undo it`,
    ],
  }[undo];
  const count = written.filter(({ before }) => before?.lease).length;
  if (count === 0) return warnings;
  const keys = count === 1 ? "1 key that had a TTL" : `${count} keys that had a TTL`;
  return [...warnings, `An undo cannot bring back ${keys} before this revert`];
}
