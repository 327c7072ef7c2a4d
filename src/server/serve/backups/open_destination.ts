import { CommandError } from "../../../base/command_error.ts";
import type { Destination } from "../../../host/backups/destination.ts";
import { DirectoryDestination } from "./directory_destination.ts";

/** A scheme, but not the drive of a Windows path. */
const URL_START = /^[a-z][a-z0-9+]+:\//i;

/** Whether a destination or a file is in a bucket. */
export function isBucketUrl(location: string): boolean {
  return location.startsWith("s3://");
}

/** Whether a destination is a path, and not a URL of any kind. */
export function isPath(location: string): boolean {
  return location !== "" && !URL_START.test(location);
}

/**
 * Opens a directory or an `s3://` URL of a command, without reading or writing it.
 *
 * @param signal Cancels transfers.
 * @throws {Error} for any other URL, which would otherwise become a local directory
 */
export async function openDestination(location: string, signal: AbortSignal): Promise<Destination> {
  if (isPath(location)) return new DirectoryDestination(location);
  if (!isBucketUrl(location)) {
    throw new CommandError("A destination of backups must be a directory or an s3:// URL");
  }
  const { s3Destination } = await import("../../../extras/bucket/backups/bucket_destination.ts");
  const { bucketSettings } = await import("../data/backend_bucket.ts");
  return s3Destination(location, await bucketSettings(location), signal);
}
