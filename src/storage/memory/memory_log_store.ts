/**
 * Storage in memory, with fault injection. A `MemoryDisk` holds `MemoryFile`s across simulated
 * crashes, and each process accesses it through its own `MemoryMount`.
 */
import { FileMedium } from "../file_log/file_medium.ts";
import { FrameLogStore } from "../frame_log/frame_log_store.ts";
import type { LogStore } from "../log_store.ts";
import { MemoryDisk } from "./memory_disk.ts";
import { MemoryMount } from "./memory_mount.ts";

/** Log files are small in memory, where creating one is cheap. */
const SEGMENT_BYTES = 256 * 1024;

/** Options for {@linkcode memoryLogStore}. */
interface MemoryLogStoreOptions {
  /**
   * The size of a file of the frame log.
   *
   * @default {262144}
   */
  readonly segmentBytes?: number;
}

/**
 * The file log on a {@linkcode MemoryDisk}, byte for byte: for tests, simulations and `--storage
 * memory`.
 */
export function memoryLogStore(
  disk: MemoryDisk = new MemoryDisk(),
  options: MemoryLogStoreOptions = {},
): LogStore {
  return new FrameLogStore(
    new FileMedium(new MemoryMount(disk), options.segmentBytes ?? SEGMENT_BYTES),
  );
}
