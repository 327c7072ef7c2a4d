/**
 * Backups in a bucket. A bucket cannot rename, so a marker `NAME.unverified` hides a backup from
 * before its upload until it is verified. The marker holds the upload's ID, with which a later
 * backup aborts the upload of a process that died. Where a lock keeps the marker, a second one,
 * `NAME.verified`, overrides it.
 */
import { DatabaseRejectedError } from "../../../backend/serverless/errors.ts";
import { reasonOf } from "../../../base/command_error.ts";
import { decodeUtf8, encodeUtf8 } from "../../../base/utf8.ts";
import {
  type BackupFacts,
  type BackupFile,
  backupFile,
  backupsAmong,
  supersedes,
} from "../../../host/backups/backup_file.ts";
import {
  type Destination,
  type DestinationTraits,
  PROBE_NAME,
  type WrittenBackup,
} from "../../../host/backups/destination.ts";
import type { FileContent } from "../../../host/backups/file_content.ts";
import { lineageOf } from "../../../host/backups/lineages.ts";
import { PLATFORM_PRNG as prng } from "../../../platform/prng.ts";
import type { Bucket } from "../bucket.ts";
import { S3Bucket } from "../s3_bucket.ts";
import type { S3Settings } from "../s3_settings.ts";
import { S3LargeObjects } from "./s3_large_objects.ts";
import { type LargeObjects, Transfers, type Upload } from "./transfers.ts";

const MARKER = ".unverified";
const OVERRIDE = ".verified";
/** The start of every backup's name. The bucket may hold many other objects. */
const NAME_START = "kvorum-";
/** How long a probe or a listing is retried. Its failure discards no work, and must show soon. */
const CHECK_RETRY_MS = 10_000;

/** Opens a destination on a server with S3's API. */
export function s3Destination(
  url: string,
  settings: S3Settings,
  signal: AbortSignal,
): Destination {
  const objects = new S3LargeObjects(settings);
  return new BucketDestination(url, new S3Bucket(settings, ""), objects, signal);
}

/** Implements {@linkcode Destination}. */
export class BucketDestination implements Destination {
  readonly #url: string;
  /** Makes one attempt of each request, which `#transfers` retries. */
  readonly #bucket: Bucket;
  readonly #transfers: Transfers;
  /** The names in the last listing. */
  #names = new Set<string>();
  /** Whether the bucket has refused to delete an object that this process had just written. */
  #refusesDeletes = false;

  /** @param signal Cancels transfers, but not the clean-up after them. */
  constructor(
    url: string,
    bucket: Bucket,
    objects: LargeObjects,
    signal: AbortSignal,
  ) {
    this.#url = url;
    this.#bucket = bucket;
    this.#transfers = new Transfers(objects, signal);
  }

  locationOf(name: string): string {
    return `${this.#url.replace(/\/?(\?.*)?$/, "")}/${name}`;
  }

  async checkWritable(): Promise<DestinationTraits> {
    try {
      await this.#check(() => this.#bucket.put(PROBE_NAME, encodeUtf8(PROBE_NAME)));
    } catch (error) {
      // A lock also refuses to replace the object of an earlier check.
      const isLocked = error instanceof DatabaseRejectedError &&
        await this.#check(() => this.#bucket.get(PROBE_NAME)) !== null &&
        !await this.#deleteOwn(PROBE_NAME);
      if (isLocked) return { refusesDeletes: true };
      throw error;
    }
    return { refusesDeletes: !await this.#deleteOwn(PROBE_NAME) };
  }

  async list(): Promise<BackupFile[]> {
    await this.#readNames();
    return backupsAmong([...this.#names].filter((name) => !this.#isHidden(name)));
  }

  async write(
    facts: BackupFacts,
    content: AsyncIterable<Uint8Array>,
    verify: (stored: FileContent) => Promise<void>,
  ): Promise<WrittenBackup> {
    // Safety: two members that begin in one millisecond must not replace each other's object.
    const file = backupFile(facts, prng.id(32).toString(16).padStart(8, "0"));
    const { name } = file;
    const upload = await this.#transfers.beginUpload(name);
    let isInDoubt = false;
    try {
      await this.#putOwn(name + MARKER, upload.id);
      const etags = await this.#transfers.uploadParts(upload, content);
      isInDoubt = true;
      await this.#complete(upload, etags);
      isInDoubt = false;
      await verify(await this.read(name));
    } catch (error) {
      try {
        // Safety: a completion without a response may have created the object, or still do so.
        if (isInDoubt) await this.#transfers.abortUpload(upload);
        else await this.#discard(upload);
      } catch (failure) {
        const message = `${reasonOf(error)}. Its clean-up failed too: ${reasonOf(failure)}`;
        throw new Error(message, { cause: error });
      }
      throw error;
    }
    if (!await this.#deleteOwn(name + MARKER)) await this.#putOwn(name + OVERRIDE, "verified");
    return { file, deleted: [] };
  }

  read(name: string): Promise<FileContent> {
    return this.#transfers.download(name);
  }

  /** Safety: the object goes first, because it would count without its marker. */
  async delete(name: string): Promise<boolean> {
    const markers = [name + MARKER, name + OVERRIDE].filter((marker) => this.#names.has(marker));
    try {
      for (const key of [name, ...markers]) await this.#deleteObject(key);
      return true;
    } catch (error) {
      if (this.#refusesDeletes && error instanceof DatabaseRejectedError) return false;
      throw error;
    }
  }

  /** Safety: a slow writer may verify its draft meanwhile, so `backup` must supersede the draft. */
  async deleteDraftsBefore(backup: BackupFile): Promise<string[]> {
    await this.#readNames();
    // A lock may end later for the markers than for their object.
    const marked = [...this.#names].map((name) => name.replace(/\.(un)?verified$/, ""))
      .filter((name) => this.#isHidden(name) || !this.#names.has(name));
    const drafts = lineageOf(backupsAmong([...new Set(marked)]), backup);
    const deleted: string[] = [];
    for (const { name } of drafts.filter((draft) => supersedes(backup, draft))) {
      if (this.#isHidden(name)) {
        const marker = await this.#check(() => this.#bucket.get(name + MARKER));
        if (marker === null) continue;
        await this.#transfers.abortUpload({ key: name, id: decodeUtf8(marker.bytes) });
      }
      if (await this.delete(name)) deleted.push(name + MARKER);
    }
    return deleted;
  }

  [Symbol.dispose](): void {
    this.#bucket.close();
    this.#transfers.close();
  }

  #check<T>(request: () => Promise<T>): Promise<T> {
    return this.#transfers.retry(request, CHECK_RETRY_MS);
  }

  async #readNames(): Promise<void> {
    const listed = await this.#check(() => this.#bucket.list(NAME_START));
    this.#names = new Set(listed.map(({ name }) => NAME_START + name));
  }

  #isHidden(name: string): boolean {
    return this.#names.has(name + MARKER) && !this.#names.has(name + OVERRIDE);
  }

  /** If the response to a completion is lost, its retry finds no upload. */
  async #complete(upload: Upload, etags: readonly string[]): Promise<void> {
    try {
      await this.#transfers.completeUpload(upload, etags);
    } catch (error) {
      if (!await this.#exists(upload.key)) throw error;
    }
  }

  async #exists(key: string): Promise<boolean> {
    const listed = await this.#transfers.retry(() => this.#bucket.list(key));
    return listed.some(({ name }) => name === "");
  }

  /** The upload is aborted first, so that it cannot create the object afterwards. */
  async #discard(upload: Upload): Promise<void> {
    await this.#transfers.abortUpload(upload);
    if (await this.#deleteOwn(upload.key)) await this.#deleteOwn(upload.key + MARKER);
  }

  /** Writes an object with a unique name. If a response is lost, a lock refuses the retry. */
  async #putOwn(key: string, text: string): Promise<void> {
    try {
      await this.#transfers.retry(() => this.#bucket.put(key, encodeUtf8(text)));
    } catch (error) {
      if (!(error instanceof DatabaseRejectedError && await this.#exists(key))) throw error;
    }
  }

  /** Deletes a new object, or returns false if the bucket refuses that. */
  async #deleteOwn(key: string): Promise<boolean> {
    try {
      await this.#deleteObject(key);
      return true;
    } catch (error) {
      if (!(error instanceof DatabaseRejectedError)) throw error;
      this.#refusesDeletes = true;
      return false;
    }
  }

  #deleteObject(key: string): Promise<void> {
    return this.#transfers.retry(() => this.#bucket.delete(key));
  }
}
