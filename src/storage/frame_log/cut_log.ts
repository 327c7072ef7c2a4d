import { assert } from "../../base/assert.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import { writeBatchRecord } from "./batch_record.ts";
import { beginFrame, CHAIN_ORIGIN, endFrame } from "./frame.ts";
import type { Medium } from "./medium.ts";
import type { StoredLog } from "./stored_log.ts";

/**
 * Discards the entries from `fromIndex` on, and everything after a corruption in the frame log.
 *
 * Safety: a member that restarts without entries it has acknowledged can make the cluster lose
 * them. The caller must know that these entries are unneeded or already lost.
 */
export async function cutLog(medium: Medium, stored: StoredLog, fromIndex: number): Promise<void> {
  const { meta, manifest, frames, corruption, log: { entries, shape, hardState } } = stored;
  const snapshot = manifest ?? { index: 0, term: 0 };
  assert(fromIndex > snapshot.index, "A log cannot be cut inside its snapshot");
  const last = entries.findLast(({ index }) => index < fromIndex);
  const newest = frames.at(-1) ?? CHAIN_ORIGIN;
  const writer = new ByteWriter();
  beginFrame(writer);
  writeBatchRecord(writer, {
    start: shape.start,
    hardState: {
      // The record with the latest term may have been lost to the corruption.
      term: Math.max(hardState.term, last?.term ?? 0, snapshot.term),
      vote: hardState.vote,
      commit: Math.min(hardState.commit, fromIndex - 1),
    },
    first: fromIndex,
    entries: [],
  });
  endFrame(writer, newest.sequence + 1, newest.checksum, medium.crc32);
  if (corruption !== null) {
    const truncate = medium.truncateCorruption;
    if (truncate === undefined) throw corruption;
    await truncate.call(medium);
  }
  await medium.startWriting();
  await medium.appendFrame(newest.sequence + 1, writer.view());
  await medium.watermark?.write({
    incarnation: meta?.incarnation ?? 0,
    sequence: newest.sequence + 1,
    snapshotIndex: snapshot.index,
  });
}
