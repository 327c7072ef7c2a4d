// A named import would fail on an old Deno before the version check can name the minimum.
import fs from "node:fs/promises";
import type { DiskSpace } from "./diagnose.ts";

/** Reads the space that this user may still write on the file system of `path`. */
export async function readDiskSpace(path: string): Promise<DiskSpace | null> {
  const { bavail, blocks, bsize } = await fs.statfs(path);
  // Some network and virtual file systems report no size.
  return blocks === 0 ? null : { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
}
