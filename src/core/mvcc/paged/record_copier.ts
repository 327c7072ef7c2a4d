import { AT_VALUE_BYTES, LEASE_BYTES, RECORD_HEADER_BYTES } from "../record.ts";
import { type RecordAddress, type RecordCopier, Segment } from "../segment.ts";

/**
 * Small records share buffers of this size, which is also the most that one of them keeps alive.
 */
const ARENA_BYTES = 8_192;

/** Appends a copy of a record to a segment, and returns its offset there. */
export function copyRecord(target: Segment, source: Segment, offset: number): number {
  const byteCount = source.recordBytes(offset);
  const to = target.allocate(byteCount, source.main(offset), Infinity);
  target.bytes.set(source.part(offset, byteCount), to);
  return to;
}

/**
 * Copies records out of their pages, so that a result of n keys does not keep n pages in memory.
 */
export class ArenaCopier implements RecordCopier {
  #arena = new Segment(0, ARENA_BYTES);

  /** @inheritdoc */
  copy(source: Segment, offset: number, withValue: boolean): RecordAddress {
    const valueBytes = source.valueBytes(offset);
    const byteCount = source.recordBytes(offset) - (withValue ? 0 : valueBytes);
    if (byteCount >= source.bytes.length / 2) return { segment: source, offset };
    if (this.#arena.length + byteCount > this.#arena.bytes.length) {
      this.#arena = new Segment(0, Math.max(ARENA_BYTES, byteCount));
    }
    const segment = this.#arena;
    if (withValue) return { segment, offset: copyRecord(segment, source, offset) };
    const to = segment.allocate(byteCount, source.main(offset), Infinity);
    const headBytes = RECORD_HEADER_BYTES + source.keyBytes(offset);
    segment.bytes.set(source.part(offset, headBytes), to);
    segment.view.setUint32(to + AT_VALUE_BYTES, 0, true);
    if (source.hasLease(offset)) {
      segment.bytes.set(source.part(offset + headBytes + valueBytes, LEASE_BYTES), to + headBytes);
    }
    return { segment, offset: to };
  }
}
