import { DatabaseRejectedError } from "../../../backend/serverless/errors.ts";
import { NO_SUCH_UPLOAD, type R2Binding, r2CodeOf, r2ErrorOf } from "../r2_bucket.ts";
import { type LargeObjects, type ObjectRange, PART_BYTES, type Upload } from "./transfers.ts";

/** The part of a Worker's `R2Bucket` that backups use. */
export type R2BackupBinding = R2Binding & {
  /** Reads a part of an object. */
  get(key: string, options: { range: { offset: number; length: number } }): Promise<
    { readonly size: number; arrayBuffer(): Promise<ArrayBuffer> } | null
  >;
  /** Begins a multipart upload. */
  createMultipartUpload(key: string): Promise<{ readonly uploadId: string }>;
  /** Returns the methods of a multipart upload. */
  resumeMultipartUpload(key: string, uploadId: string): {
    uploadPart(partNumber: number, value: Uint8Array): Promise<{ readonly etag: string }>;
    complete(parts: { partNumber: number; etag: string }[]): Promise<unknown>;
    abort(): Promise<void>;
  };
};

/** Implements {@linkcode LargeObjects}. A binding's requests cannot be cancelled. */
export class R2LargeObjects implements LargeObjects {
  readonly #binding: R2BackupBinding;
  readonly #prefix: string;

  constructor(binding: R2BackupBinding, prefix: string) {
    this.#binding = binding;
    this.#prefix = prefix;
  }

  async beginUpload(key: string): Promise<string> {
    return (await this.#binding.createMultipartUpload(this.#prefix + key).catch(fail)).uploadId;
  }

  async uploadPart(upload: Upload, number: number, body: Uint8Array): Promise<string> {
    return (await this.#resume(upload).uploadPart(number, body).catch(fail)).etag;
  }

  async completeUpload(upload: Upload, etags: readonly string[]): Promise<void> {
    const parts = etags.map((etag, at) => ({ partNumber: at + 1, etag }));
    await this.#resume(upload).complete(parts).catch(fail);
  }

  async abortUpload(upload: Upload): Promise<void> {
    await this.#resume(upload).abort().catch((error) => {
      if (r2CodeOf(error) !== NO_SUCH_UPLOAD) fail(error);
    });
  }

  async readRange(key: string, offset: number): Promise<ObjectRange> {
    const range = { offset, length: PART_BYTES };
    const object = await this.#binding.get(this.#prefix + key, { range }).catch(fail);
    if (object === null) throw new DatabaseRejectedError("the object does not exist");
    const bytes = new Uint8Array(await object.arrayBuffer());
    if (bytes.length === 0) throw new DatabaseRejectedError("the object is empty or truncated");
    return { bytes, byteLength: object.size };
  }

  close(): void {}

  #resume({ key, id }: Upload): ReturnType<R2BackupBinding["resumeMultipartUpload"]> {
    return this.#binding.resumeMultipartUpload(this.#prefix + key, id);
  }
}

function fail(error: unknown): never {
  throw r2ErrorOf(error);
}
