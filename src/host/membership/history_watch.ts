/** Warns of a member whose history grows towards the default quota, below `HISTORY_LEVEL`. */
import type { MaintenanceOptions } from "../../backend/member/maintenance/maintenance.ts";
import type { Member } from "../../backend/member/member.ts";
import { assert } from "../../base/assert.ts";
import { keyAfter } from "../../base/bytes.ts";
import type { Stoppable } from "../../base/clock.ts";
import { HISTORY_LEVEL } from "../../base/level.ts";
import { create } from "../../proto/codec.ts";
import { RangeRequest } from "../../proto/kv.ts";

const MIB = 1_048_576;
/** A smaller store matters little beside the runtime's own memory. */
const STORE_BYTES_MIN = 128 * MIB;
/** A store that is mostly live data is measured again once it has grown by this factor. */
const GROWTH = 1.25;
/** More than the store needs for a key besides its name and value. */
const STORED_BYTES_PER_KEY = 128;
/** The store does not count its live bytes, so each step adds up one page of keys. */
const STEP_MS = 1_000;
const KEYS_PER_STEP = 5_000;
/** As a key, the first one; as the end of a range, none. */
const ZERO = Uint8Array.of(0);

/**
 * Calls `warn` once if history takes most of a large store, unless the member has a quota or a
 * retention.
 */
export function watchHistory(
  { clock, machine }: Pick<Member, "clock" | "machine">,
  { quotaBytes, compaction, compactsNearQuota }: Partial<MaintenanceOptions>,
  warn: (problem: string) => void,
): Stoppable {
  // Without `compactsNearQuota`, the operator has chosen to keep all history.
  if (quotaBytes || compaction || !compactsNearQuota) return { stop() {} };
  let dueBytes = STORE_BYTES_MIN;
  let scan: { key: Uint8Array; liveBytes: number; readonly storeBytes: number } | null = null;
  const timer = clock.every(STEP_MS, () => {
    const { store, level } = machine;
    if (level >= HISTORY_LEVEL) return timer.stop();
    if (store.bytesInUse < dueBytes || !store.tree.isOrdered) return void (scan = null);
    scan ??= { key: ZERO, liveBytes: 0, storeBytes: store.bytesInUse };
    const request = { key: scan.key, rangeEnd: ZERO, limit: KEYS_PER_STEP };
    const page = store.range(create(RangeRequest, request));
    assert(typeof page !== "string", "A store in memory must serve its current revision");
    for (const { key, value } of page.kvs) {
      scan.liveBytes += key.length + value.length + STORED_BYTES_PER_KEY;
    }
    if (page.more) return void (scan.key = keyAfter(page.kvs[page.kvs.length - 1].key));
    const { storeBytes, liveBytes } = scan;
    scan = null;
    dueBytes = GROWTH * storeBytes;
    if (storeBytes < 2 * liveBytes) return;
    timer.stop();
    warn(
      `History takes about ${Math.round((storeBytes - liveBytes) / MIB)} MiB of this member's ` +
        `memory. Below feature level ${HISTORY_LEVEL}, it is not compacted until the store ` +
        "nears 2 GiB",
    );
  });
  return timer;
}
