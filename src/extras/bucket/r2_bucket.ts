import { messageOf } from "../../base/error_message.ts";
import { DatabaseRejectedError } from "../../backend/serverless/errors.ts";
import {
  type Bucket,
  type BucketObject,
  BusyKeyError,
  type Condition,
  erasedError,
  type ListedObject,
} from "./bucket.ts";

/** The part of a Worker's `R2Bucket` that a store uses. */
export interface R2Binding {
  /** Reads an object. It has no body if the condition fails. */
  get(key: string, options?: { onlyIf?: { etagDoesNotMatch?: string } }): Promise<
    { readonly etag: string; arrayBuffer?(): Promise<ArrayBuffer> } | null
  >;
  /** Writes an object, or resolves with null if the condition fails. */
  put(
    key: string,
    value: Uint8Array,
    options?: { onlyIf?: { etagMatches?: string; etagDoesNotMatch?: string } },
  ): Promise<{ readonly etag: string } | null>;
  /** Lists one page of objects. */
  list(options: { prefix: string; cursor?: string }): Promise<{
    readonly objects: readonly { readonly key: string; readonly uploaded: Date }[];
    readonly truncated: boolean;
    readonly cursor?: string;
  }>;
  /** Deletes an object. */
  delete(key: string): Promise<void>;
}

/** Ref: "Error codes" in R2's documentation. */
const NO_SUCH_BUCKET = 10006;
/** The upload was completed or aborted. */
export const NO_SUCH_UPLOAD = 10024;
const TOO_MANY_REQUESTS = 10058;
/** The causes of permanent failures, by R2's error code. */
const CAUSES: ReadonlyMap<number, string> = new Map([
  [10002, "R2 does not accept the binding's credentials"],
  [10003, "the binding has no permission for the bucket"],
  [10005, "the bucket's name is invalid; check the binding's bucket_name"],
  [NO_SUCH_BUCKET, "the bucket does not exist; check the binding's bucket_name"],
  [NO_SUCH_UPLOAD, "the upload was aborted, by a later backup or a lifecycle rule"],
  [10042, "the account has no R2 subscription"],
  [10069, "a lock rule of the bucket covers the store's objects; remove it"],
]);

/** The objects below one prefix of an R2 binding. */
export class R2Bucket implements Bucket {
  readonly #binding: R2Binding;
  readonly #prefix: string;
  #hasResponded = false;

  constructor(binding: R2Binding, prefix: string) {
    this.#binding = binding;
    this.#prefix = prefix;
  }

  async get(key: string, known?: BucketObject): Promise<BucketObject | null> {
    const options = known === undefined ? {} : { onlyIf: { etagDoesNotMatch: known.etag } };
    const object = await this.#outcome(this.#binding.get(this.#prefix + key, options));
    if (object === null) return null;
    if (object.arrayBuffer === undefined) {
      if (object.etag === known?.etag) return known;
      throw new Error("R2 returned an object without its content");
    }
    return { bytes: new Uint8Array(await object.arrayBuffer()), etag: object.etag };
  }

  async put(key: string, bytes: Uint8Array, condition?: Condition): Promise<string | null> {
    const options = condition === undefined
      ? {}
      : { onlyIf: condition === null ? { etagDoesNotMatch: "*" } : { etagMatches: condition } };
    const object = await this.#outcome(this.#binding.put(this.#prefix + key, bytes, options));
    if (object?.etag) return object.etag;
    if (object === null && condition !== undefined) return null;
    throw new Error("R2 did not confirm a write with an ETag");
  }

  async list(folder: string): Promise<ListedObject[]> {
    const objects: ListedObject[] = [];
    const prefix = this.#prefix + folder;
    for (let cursor = "";;) {
      const page = await this.#outcome(this.#binding.list({ prefix, ...(cursor && { cursor }) }));
      for (const { key, uploaded } of page.objects) {
        objects.push({ name: key.slice(prefix.length), writtenMs: uploaded.getTime() });
      }
      if (!page.truncated) return objects;
      cursor = page.cursor!;
    }
  }

  delete(key: string): Promise<void> {
    return this.#outcome(this.#binding.delete(this.#prefix + key));
  }

  /** A binding's requests cannot be cancelled. */
  close(): void {}

  /** Awaits a request, and classifies its failure. */
  async #outcome<T>(request: Promise<T>): Promise<T> {
    try {
      const result = await request;
      this.#hasResponded = true;
      return result;
    } catch (cause) {
      if (r2CodeOf(cause) === NO_SUCH_BUCKET && this.#hasResponded) throw erasedError();
      throw r2ErrorOf(cause);
    }
  }
}

/** The code that ends the message of R2's error, or NaN. */
export function r2CodeOf(error: unknown): number {
  return Number(/\((\d+)\)\s*$/.exec(messageOf(error))?.[1]);
}

/** Tells the failures that a retry can fix from those that it cannot. */
export function r2ErrorOf(cause: unknown): unknown {
  const code = r2CodeOf(cause);
  if (code === TOO_MANY_REQUESTS) return new BusyKeyError(messageOf(cause), { cause });
  if (!CAUSES.has(code)) return cause;
  return new DatabaseRejectedError(`${CAUSES.get(code)} (R2 error ${code})`, { cause });
}
