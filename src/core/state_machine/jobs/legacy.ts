/** Recognizes the jobs that releases 0.2 and 0.3 enqueued. */
import type { WaitingJob } from "./queue_head.ts";

/** Those releases ended an item's key with a ten-digit number below this one. */
const LEGACY_SUFFIX_END = 0x1_0000_0000;

/** Whether an item has such a key. Those do not sort by arrival, so a worker orders them. */
export function isLegacyItem({ id }: WaitingJob): boolean {
  return id[23] === "." && id[5] !== "/" && Number(id.slice(13, 23)) < LEGACY_SUFFIX_END;
}
