// A named import would fail on an old Deno before the version check can name the minimum.
import fs from "node:fs/promises";
import type { StatsFs } from "node:fs";
import type { DiskSpace } from "./diagnose.ts";

/** Reads the space that this user may still write on the file system of `path`. */
export async function readDiskSpace(path: string): Promise<DiskSpace | null> {
  // Blocks are counted in `frsize`, which older runtimes do not report. `bsize` is the preferred
  // size of a write, and on virtiofs 256 times as large.
  const { bavail, blocks, bsize, frsize = bsize }: StatsFs & { frsize?: number } = await fs.statfs(
    path,
  );
  // Some network and virtual file systems report no size.
  return blocks === 0 ? null : { freeBytes: bavail * frsize, totalBytes: blocks * frsize };
}
