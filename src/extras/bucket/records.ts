import { messageOf } from "../../base/error_message.ts";
import type { ByteReader } from "../../base/byte_reader.ts";
import { unseal } from "../../backend/serverless/entry.ts";
import { StoreDataError } from "../../backend/serverless/errors.ts";

/**
 * Reads an object that `seal` has framed.
 * @throws {StoreDataError} if it is malformed
 */
export function readRecord<T>(key: string, bytes: Uint8Array, read: (reader: ByteReader) => T): T {
  try {
    return read(unseal(bytes));
  } catch (cause) {
    throw new StoreDataError(`Cannot read the store's object ${key}: ${messageOf(cause)}`, {
      cause,
    });
  }
}
