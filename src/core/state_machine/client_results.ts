import { ByteReader } from "../../base/byte_reader.ts";
import type { ByteWriter } from "../../base/byte_writer.ts";
import { PAGED_LEVEL } from "../../base/level.ts";
import {
  isSameFormat,
  readResult,
  skipResult,
  type StoredResult,
  writeResult,
} from "./stored_result.ts";

/**
 * How far a request's sequence number may trail its client's newest and still be applied. A client
 * must not send sequence n + 1024 until it knows the outcome of sequence n.
 */
export const IDENTITY_WINDOW = 1_024;

/**
 * The results of one client's recent requests, by sequence number.
 *
 * Why they stay encoded after a restore: most clients in a snapshot never return, and decoding a
 * full table would dominate the start of a serverless instance.
 */
export class ClientResults {
  /** The client's highest sequence number. */
  newest: number;
  /** The total size of the stored responses. */
  responseBytes = 0;
  /** A lease clock reading at or after the client's last request. It is not replicated. */
  activeMs = 0;
  #stored: Map<number, StoredResult> | Encoded;

  constructor(newest: number, stored: Map<number, StoredResult> | Encoded = new Map()) {
    this.newest = newest;
    this.#stored = stored;
  }

  /** Reads what {@linkcode ClientResults.write} wrote. */
  static read(reader: ByteReader, level: number): ClientResults {
    const newest = reader.varint();
    const size = reader.varint();
    const [bytes, responseBytes] = level >= PAGED_LEVEL
      ? [reader.bytes(), reader.varint()]
      : scanResults(reader, size, level);
    // Copied, because a view would keep the whole snapshot header in memory.
    const client = new ClientResults(newest, { size, bytes: bytes.slice(), level });
    client.responseBytes = responseBytes;
    return client;
  }

  /** The number of results. */
  get count(): number {
    return this.#stored.size;
  }

  /**
   * The results. Invariant: they are decoded before `newest` changes, to which they are relative.
   */
  get results(): Map<number, StoredResult> {
    if (this.#stored instanceof Map) return this.#stored;
    const { size, bytes, level } = this.#stored;
    const reader = new ByteReader(bytes);
    const results = new Map<number, StoredResult>();
    for (let left = size; left > 0; left--) {
      results.set(this.newest - reader.varint(), readResult(reader, level));
    }
    return this.#stored = results;
  }

  /**
   * Returns a request's result, null if there is none, or "expired" if it is older than the window.
   */
  find(sequence: number): StoredResult | "expired" | null {
    if (sequence > this.newest) return null;
    if (sequence <= this.newest - IDENTITY_WINDOW) return "expired";
    return this.results.get(sequence) ?? null;
  }

  /** Appends the results. Responses above `responseBytesMax` are left out. */
  write(writer: ByteWriter, level: number, responseBytesMax = Infinity): void {
    writer.varint(this.newest);
    writer.varint(this.count);
    if (level < PAGED_LEVEL) return void this.#writeResults(writer, level, responseBytesMax);
    // With both sizes stored, opening a checkpoint need not visit any result.
    const start = writer.beginPart();
    const responseBytes = this.#writeResults(writer, level, responseBytesMax);
    writer.endPart(start);
    writer.varint(responseBytes);
  }

  /** Returns the total size of the responses written. */
  #writeResults(writer: ByteWriter, level: number, responseBytesMax: number): number {
    const stored = this.#stored;
    const isWhole = this.responseBytes <= responseBytesMax;
    if (!(stored instanceof Map) && isSameFormat(stored.level, level) && isWhole) {
      writer.raw(stored.bytes);
      return this.responseBytes;
    }
    let responseBytes = 0;
    for (const [sequence, result] of this.results) {
      const byteLength = result.response?.length ?? 0;
      const fits = byteLength <= responseBytesMax;
      if (fits) responseBytes += byteLength;
      writer.varint(this.newest - sequence);
      writeResult(writer, fits ? result : { ...result, response: null }, level);
    }
    return responseBytes;
  }
}

/**
 * Reads `count` results without decoding them. Returns their bytes and the size of their responses.
 */
function scanResults(reader: ByteReader, count: number, level: number): [Uint8Array, number] {
  const start = reader.offset;
  let responseBytes = 0;
  for (let left = count; left > 0; left--) {
    reader.varint();
    responseBytes += skipResult(reader, level);
  }
  const byteLength = reader.offset - start;
  reader.offset = start;
  return [reader.raw(byteLength), responseBytes];
}

/** Results as a snapshot holds them. */
interface Encoded {
  readonly size: number;
  readonly bytes: Uint8Array;
  readonly level: number;
}
