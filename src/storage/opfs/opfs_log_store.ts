import { FileMedium } from "../file_log/file_medium.ts";
import { WatermarkFile } from "../file_log/watermark_file.ts";
import { FrameLogStore } from "../frame_log/frame_log_store.ts";
import type { LogStore } from "../log_store.ts";
import { OpfsFileSystem } from "./opfs_file_system.ts";
import { checkOptions } from "../../platform/options.ts";

/** Smaller than on a server: a browser counts the zeros against the site's quota too. */
const SEGMENT_BYTES = 8 * 1_048_576;

/** Options for {@linkcode opfsLogStore}. */
export interface OpfsLogStoreOptions {
  /**
   * The size (bytes) of each preallocated log file.
   *
   * @default {8388608}
   */
  readonly segmentBytes?: number;
}

/**
 * Returns a store that keeps the file log in a directory of the origin private file system. It
 * works only in a dedicated worker, and in one at a time.
 *
 * Browsers cannot fsync a directory, and Chromium may take 30 seconds to persist a new file's name.
 * A power loss in that time can lose the file, so use IndexedDB for a voting member.
 *
 * @example Keep data across reloads
 * ```ts
 * import { InProcessMember } from "@kvorum/kvorum/embedded";
 * import { opfsLogStore } from "@kvorum/kvorum/storage/opfs";
 *
 * export async function countStart(): Promise<number> {
 *   await using member = await InProcessMember.open({ storage: opfsLogStore("starts") });
 *   await using client = member.connect();
 *   const starts = Number((await client.get("starts"))?.text() ?? 0) + 1;
 *   await client.put("starts", `${starts}`);
 *   return starts;
 * }
 * ```
 */
export function opfsLogStore(directoryName: string, options: OpfsLogStoreOptions = {}): LogStore {
  const { segmentBytes = SEGMENT_BYTES } = checkOptions(options, { segmentBytes: "any" });
  const fs = new OpfsFileSystem(directoryName);
  return new FrameLogStore(new FileMedium(fs, segmentBytes, new WatermarkFile(fs)));
}
