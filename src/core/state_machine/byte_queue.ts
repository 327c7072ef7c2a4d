import { ByteReader } from "../../base/byte_reader.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";

/** The unread bytes of a stream that arrives in chunks of any size. */
export class ByteQueue {
  /** The number of bytes read so far. */
  position = 0;
  #bytes: Uint8Array = EMPTY_BYTES;
  #start = 0;
  #end = 0;

  /** The number of unread bytes. */
  get length(): number {
    return this.#end - this.#start;
  }

  /** Appends a copy of a chunk. It invalidates the views that `read` has returned. */
  push(chunk: Uint8Array): void {
    if (this.#end + chunk.length > this.#bytes.length) {
      const unread = this.#bytes.subarray(this.#start, this.#end);
      const neededBytes = unread.length + chunk.length;
      if (neededBytes > this.#bytes.length) {
        this.#bytes = new Uint8Array(Math.max(neededBytes, 2 * unread.length));
      }
      this.#bytes.set(unread);
      this.#start = 0;
      this.#end = unread.length;
    }
    this.#bytes.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /** Passes the unread bytes to `read`. Returns its result, and the bytes that it consumed. */
  read<T>(read: (reader: ByteReader) => T): readonly [T, Uint8Array] {
    const reader = new ByteReader(this.#bytes, this.#start, this.#end);
    const result = read(reader);
    const consumed = this.#bytes.subarray(this.#start, reader.offset);
    this.#start = reader.offset;
    this.position += consumed.length;
    return [result, consumed];
  }
}
