/**
 * Automatic backups to a bucket of Amazon S3, Cloudflare R2 or a compatible server, for every host.
 * It needs only `fetch` and Web Crypto.
 *
 * @module
 */
import "../../../base/dispose.ts";
import type { Backups } from "../../../backend/backups.ts";
import {
  BACKUP_OPTIONS,
  type BackupOptions,
  createPlan,
} from "../../../host/backups/create_plan.ts";
import { checkOptions } from "../../../platform/options.ts";
import { R2Bucket } from "../r2_bucket.ts";
import { prefixOf, type S3Options, s3SettingsOf } from "../s3_settings.ts";
import { BucketDestination, s3Destination } from "./bucket_destination.ts";
import { type R2BackupBinding, R2LargeObjects } from "./r2_large_objects.ts";

export type { Backups, ListedBackup, ReadBackupOptions } from "../../../backend/backups.ts";
export type { BackupOptions } from "../../../host/backups/create_plan.ts";
export type { R2Binding } from "../r2_bucket.ts";
export type { BucketCredentials, S3Options } from "../s3_settings.ts";
export type { R2BackupBinding } from "./r2_large_objects.ts";

/** Options of {@linkcode bucketBackups}. An R2 binding takes no region, endpoint or keys. */
export interface BucketBackupOptions extends BackupOptions, S3Options {
  /**
   * The folder in the bucket of an R2 binding, such as `prod/shop`. A URL has its own.
   *
   * @default {none}
   */
  readonly prefix?: string;
}

/**
 * Backups in a bucket, which must exist. Pass the result to a host as the option `backup`. Give
 * each store its own prefix. It makes no request.
 *
 * @param bucket `s3://BUCKET/PREFIX`, with the parameters of `bucketDatabase`, or a Worker's R2
 * binding.
 * @throws {TypeError} if the URL or an option is invalid, or there are no keys
 *
 * @example Back a store up every hour, and restore it
 * ```ts
 * import { bucketBackups } from "@kvorum/kvorum/backups/bucket";
 * import { type KvHandle, openStore, restoreStore, type Store } from "@kvorum/kvorum/serverless";
 *
 * export function open(kv: KvHandle): Promise<Store> {
 *   return openStore({ kv, backup: bucketBackups("s3://my-bucket/prod") });
 * }
 *
 * export async function restore(kv: KvHandle): Promise<void> {
 *   await restoreStore(await bucketBackups("s3://my-bucket/prod").read(), { kv });
 * }
 * ```
 */
export function bucketBackups(
  bucket: string | R2BackupBinding,
  options?: BucketBackupOptions,
): Backups {
  if (typeof bucket === "string") return s3Backups(bucket, options);
  if (typeof bucket?.createMultipartUpload === "function") return r2Backups(bucket, options);
  throw new TypeError("Cannot use the bucket: pass an s3:// URL or an R2 binding");
}

function s3Backups(url: string, given?: BackupOptions & S3Options): Backups {
  const options = checkOptions(
    given,
    { ...BACKUP_OPTIONS, region: "any", endpoint: "any", credentials: "any" },
    { prefix: "put it in the URL" },
  );
  const settings = s3SettingsOf(url, options);
  return createPlan(url, (signal) => s3Destination(url, settings, signal), options);
}

function r2Backups(
  binding: R2BackupBinding,
  given?: Omit<BucketBackupOptions, keyof S3Options>,
): Backups {
  const options = checkOptions(given, { ...BACKUP_OPTIONS, prefix: "any" });
  // Safety: the tenant whose prefix is undefined by mistake would share the bucket's root.
  const prefix = "prefix" in options ? prefixOf(options.prefix) : "";
  const location = `R2:/${prefix}`;
  const open = (signal: AbortSignal) => {
    const objects = new R2LargeObjects(binding, prefix);
    return new BucketDestination(location, new R2Bucket(binding, prefix), objects, signal);
  };
  return createPlan(location, open, options);
}
