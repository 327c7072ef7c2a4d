import { decodeUtf8, encodeUtf8 } from "../../../base/utf8.ts";
import { md5 } from "../md5.ts";
import { encodeBase64 } from "../../../proto/base64.ts";
import { S3Connection, type S3Request, type S3Response } from "../s3_connection.ts";
import { elementOf, errorOf } from "../s3_errors.ts";
import type { S3Settings } from "../s3_settings.ts";
import { type LargeObjects, type ObjectRange, PART_BYTES, type Upload } from "./transfers.ts";

/** `fetch` does not report an upload's progress. This is enough for a part at 0.4 Mbit/s. */
const PART_MS_MAX = 180_000;

/** Implements {@linkcode LargeObjects}. As in `S3Bucket`, a status alone proves no success. */
export class S3LargeObjects implements LargeObjects {
  readonly #settings: S3Settings;
  readonly #connection: S3Connection;

  constructor(settings: S3Settings) {
    this.#settings = settings;
    this.#connection = new S3Connection(settings);
  }

  beginUpload(key: string, signal: AbortSignal): Promise<string> {
    const headers = { ...this.#settings.writeHeaders, "content-type": "application/octet-stream" };
    return this.#send(
      { method: "POST", path: `${key}?uploads`, headers, signal },
      ({ isSuccess, bytes }) => isSuccess && elementOf(decodeUtf8(bytes), "UploadId"),
    );
  }

  uploadPart(
    upload: Upload,
    number: number,
    body: Uint8Array,
    signal: AbortSignal,
  ): Promise<string> {
    return this.#send({
      method: "PUT",
      path: `${pathOf(upload)}&partNumber=${number}`,
      // Object Lock requires a checksum.
      headers: { "content-md5": encodeBase64(md5(body)) },
      body,
      signal,
      responseMsMax: PART_MS_MAX,
    }, ({ isSuccess, etag }) => isSuccess && etag);
  }

  async completeUpload(
    upload: Upload,
    etags: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const parts = etags.map((etag, at) =>
      `<Part><PartNumber>${at + 1}</PartNumber><ETag>${etag}</ETag></Part>`
    );
    await this.#send({
      method: "POST",
      path: pathOf(upload),
      headers: { "content-type": "application/xml" },
      body: encodeUtf8(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`),
      signal,
      responseMsMax: PART_MS_MAX,
    }, ({ bytes }) => decodeUtf8(bytes).includes("</CompleteMultipartUploadResult>"));
  }

  async abortUpload(upload: Upload): Promise<void> {
    await this.#send(
      { method: "DELETE", path: pathOf(upload) },
      ({ isSuccess, code }) => isSuccess || code === "NoSuchUpload",
    );
  }

  readRange(key: string, offset: number, signal: AbortSignal): Promise<ObjectRange> {
    const headers = { range: `bytes=${offset}-${offset + PART_BYTES - 1}` };
    return this.#send({ method: "GET", path: key, headers, signal }, (response) => {
      const { isSuccess, status, bytes } = response;
      if (!isSuccess || bytes.length === 0) return false;
      // A server may send the whole object instead.
      if (status === 200) return offset === 0 && { bytes, byteLength: bytes.length };
      const range = /^bytes (\d+)-\d+\/(\d+)$/.exec(response.headers.get("content-range") ?? "");
      return range !== null && Number(range[1]) === offset &&
        { bytes, byteLength: Number(range[2]) };
    });
  }

  close(): void {
    this.#connection.close();
  }

  /** @param resultOf Returns a falsy value unless the response shows success. */
  async #send<T>(
    request: S3Request,
    resultOf: (response: S3Response) => T | false | undefined,
  ): Promise<T> {
    const path = this.#settings.prefix + request.path;
    const response = await this.#connection.send({ ...request, path });
    const result = resultOf(response);
    if (result) return result;
    throw errorOf(response, this.#settings);
  }
}

function pathOf({ key, id }: Upload): string {
  return `${key}?uploadId=${encodeURIComponent(id)}`;
}
