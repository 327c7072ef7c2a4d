/**
 * A versionstamp is the revision that last changed an entry, as ten bytes that sort in revision
 * order. An imported database may add a base, so that its versionstamps continue those of its
 * source.
 */
const STAMP_BYTES = 10;
const REVISION_BYTES = 8;

/** The versionstamp of a revision. */
export function toVersionstamp(revision: number, base = 0n): Uint8Array {
  const stamp = new Uint8Array(STAMP_BYTES);
  if (base > 0n) {
    new DataView(stamp.buffer).setBigUint64(0, base + BigInt(revision));
    return stamp;
  }
  // A `DataView` would move the array off the heap, which costs more than reading an entry.
  for (let at = REVISION_BYTES - 1, rest = revision; rest > 0; at--) {
    stamp[at] = rest % 256;
    rest = Math.floor(rest / 256);
  }
  return stamp;
}

/** The revision of a versionstamp, or `NaN` if this store cannot have issued it. */
export function fromVersionstamp(stamp: Uint8Array, base = 0n): number {
  if (stamp.length !== STAMP_BYTES || stamp[REVISION_BYTES] !== 0 || stamp[9] !== 0) return NaN;
  return Number(new DataView(stamp.buffer, stamp.byteOffset).getBigUint64(0) - base);
}
