import { type ChainPoint, follows, type Frame, pointBefore, readFrame } from "./frame.ts";
import type { FrameLogContents, Medium } from "./medium.ts";
import { corruptionError } from "./object_record.ts";

/**
 * Implements `readLog` for a {@linkcode Medium} that stores each frame as one value. `stored`
 * yields the frames' bytes, oldest first.
 *
 * @example
 * ```ts
 * import { readFrames } from "@kvorum/kvorum/storage";
 *
 * const medium = { description: "a list", crc32: () => 0 };
 * const { frames, corruption } = await readFrames([new Uint8Array(32)], medium);
 * console.log(frames.length, corruption !== null); // 0 true: zeros are not a frame
 * ```
 */
export async function readFrames(
  stored: AsyncIterable<unknown> | Iterable<unknown>,
  { description, crc32 }: Pick<Medium, "description" | "crc32">,
): Promise<FrameLogContents> {
  const frames: Frame[] = [];
  let point: ChainPoint | null = null;
  for await (const bytes of stored) {
    const frame = bytes instanceof Uint8Array ? readFrame(bytes, 0, crc32) : null;
    if (frame === null || !follows(frame, point ?? pointBefore(frame))) {
      const which = point === null ? "the first record" : `record ${point.sequence + 1}`;
      const corruption = corruptionError(`${description}: ${which}`);
      return { frames, notes: [], corruption };
    }
    point = frame;
    frames.push(frame);
  }
  return { frames, notes: [], corruption: null };
}
