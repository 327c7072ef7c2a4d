import { resolve } from "node:path";
import { StorageError } from "../errors.ts";
import { FrameLogStore } from "../frame_log/frame_log_store.ts";
import type { LogStore } from "../log_store.ts";
import { DiskFileSystem } from "./disk_file_system.ts";
import { FileMedium } from "../file_log/file_medium.ts";
import { WatermarkFile } from "../file_log/watermark_file.ts";
import { isVisible } from "./file_error.ts";
import { checkOptions } from "../../platform/options.ts";

/** Options for {@linkcode fileLogStore}. */
export interface FileLogStoreOptions {
  /**
   * The size (bytes) of each preallocated log file.
   *
   * @default {16777216}
   */
  readonly segmentBytes?: number;
}

/**
 * Returns a store that keeps the file log in `directory`. `open` creates the directory, but not its
 * parent. `docs/internals/formats.md` describes the format.
 *
 * @example Keep data across restarts
 * ```ts
 * import { InProcessMember } from "@kvorum/kvorum/embedded";
 * import { fileLogStore } from "@kvorum/kvorum/storage/file";
 *
 * const directory = await Deno.makeTempDir();
 * const timing = { electionTimeoutMs: 150 }; // short, for a cluster of one
 * for (const visits of ["1", "2"]) {
 *   const storage = fileLogStore(directory, { segmentBytes: 1_048_576 });
 *   await using member = await InProcessMember.open({ storage, timing });
 *   await using client = member.connect();
 *   console.log((await client.get("visits"))?.text()); // undefined, then 1
 *   await client.put("visits", visits);
 * }
 * await Deno.remove(directory, { recursive: true });
 * ```
 */
export function fileLogStore(directory: string, options: FileLogStoreOptions = {}): LogStore {
  if (!directory) throw new TypeError("Invalid directory: fileLogStore requires a path");
  options = checkOptions(options, { segmentBytes: "any" });
  rejectServerDirectory(directory);
  const store = new FrameLogStore(directoryMedium(directory, options));
  return Object.assign(store, { localPath: resolve(directory) });
}

/**
 * Rejects a server's data directory. The server keeps its log in a subdirectory, so a store opened
 * here would silently start empty.
 */
function rejectServerDirectory(directory: string): void {
  if (isVisible(`${directory}/meta.obj`)) return;
  const reject = (open: string, name: string): never => {
    throw new StorageError(
      `${directory} is a data directory of the kvorum command: open its data with ` +
        `${open}(${JSON.stringify(`${directory}/${name}`)})`,
    );
  };
  if (isVisible(`${directory}/log/meta.obj`)) reject("fileLogStore", "log");
  if (isVisible(`${directory}/replica.kv`)) reject("openDenoKvLogStore", "replica.kv");
}

/** The medium of {@linkcode fileLogStore}. */
export function directoryMedium(directory: string, options: FileLogStoreOptions = {}): FileMedium {
  const fs = new DiskFileSystem(directory);
  return new FileMedium(fs, options.segmentBytes, new WatermarkFile(fs));
}
