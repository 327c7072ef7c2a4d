/**
 * A paged store can have a _backlog_ of due leases that takes many seconds to expire. No request
 * may see one of them, so the leases in a request's footprint expire first, and it overtakes the
 * others.
 *
 * The store finds those leases with the first of these searches that is within its limit: a read of
 * the keys in the range, a read of the keys of the overdue leases, and a scan of all leases. If
 * none is, the request waits while the store expires overdue leases, until one is.
 */
import type { LeaseId } from "../../../base/ids.ts";
import {
  covers,
  dueKeysIn,
  endsBy,
  type Footprint,
  footprintOfCommands,
} from "../../../core/state_machine/footprint.ts";
import type { PagedMachine } from "../../../core/state_machine/paged/paged_machine.ts";
import { decodeBatch } from "../../../proto/command.ts";
import type { DueLeases, ExpiryPlan } from "../engine.ts";

/** The leases that one entry expires, about 50 ms of work. Requests run between two entries. */
const SLICE_LEASES_MAX = 250;
/** An entry expires no further lease after this many keys, about 0.1 s of work. */
const SLICE_KEYS_MAX = 2_000;
/**
 * The leases, and the keys times the ranges, that one scan of all leases visits: under a second.
 */
const SCAN_STEPS_MAX = 1_000_000;

/** Implements `Engine.planExpiries`. */
export function planExpirySlice(machine: PagedMachine, due: DueLeases): ExpiryPlan {
  const { endMs, spared, awaited, writes } = due;
  const mayExpire = (id: LeaseId) => !spared.has(id);
  const soonest = machine.leases.due(endMs, SLICE_LEASES_MAX + 1 + spared.size).filter(mayExpire);
  const next = sliceOf(machine, soonest, endMs);
  // Safety: no write may fall between the parts of a very large lease, which stays the soonest.
  const areWhole = (ids: Set<LeaseId>) => [...ids].every((id) => machine.leases.revokesAtOnce(id));
  const isNextWhole = areWhole(next);
  if (isNextWhole && next.size === soonest.length) {
    return { leases: soonest, mayWrite: true, isBacklogged: false };
  }
  const footprint = writes && footprintOfCommands(decodeBatch(writes.commands).commands);
  const seen = (footprint && dueLeasesOf(machine, footprint, endMs))?.filter(mayExpire) ?? null;
  const slice = sliceOf(machine, [...awaited, ...seen ?? [], ...next].filter(mayExpire), endMs);
  const holdsSeen = seen !== null && seen.every((id) => slice.has(id));
  const mayWrite = holdsSeen && isNextWhole && areWhole(slice);
  return { leases: [...slice], mayWrite, isBacklogged: true };
}

/** Implements `Engine.dueLeasesOf`. */
export function dueLeasesOf(
  machine: PagedMachine,
  { ranges, leases: named }: Footprint,
  endMs: number,
): LeaseId[] | null {
  const { leases } = machine;
  let ids = dueKeysIn(machine, ranges, endMs)?.map(({ lease }) => lease);
  if (ids === undefined) {
    if (leases.size + leases.attachedKeyCount * ranges.length > SCAN_STEPS_MAX) return null;
    const matches = (key: Uint8Array) => ranges.some((range) => covers(range, key));
    ids = leases.dueWithKey(endMs, matches, SLICE_LEASES_MAX + 1);
  }
  return [...named.filter((id) => endsBy(machine, id, endMs)), ...ids];
}

/** The first due leases among `ids` that fit one entry. */
function sliceOf({ leases }: PagedMachine, ids: readonly LeaseId[], endMs: number): Set<LeaseId> {
  const slice = new Set<LeaseId>();
  let keysLeft = SLICE_KEYS_MAX;
  for (const id of ids) {
    if (slice.size === SLICE_LEASES_MAX || keysLeft <= 0) break;
    const lease = slice.has(id) ? null : leases.get(id);
    // Safety: the machine allows for no clock skew, so it would expire a lease that is nearly due.
    if (lease === null || lease.endsMs > endMs) continue;
    keysLeft -= lease.keyCount;
    slice.add(id);
  }
  return slice;
}
