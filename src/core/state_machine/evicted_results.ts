import { ByteReader } from "../../base/byte_reader.ts";
import { ByteWriter } from "../../base/byte_writer.ts";
import { LEVEL } from "../../base/level.ts";
import type { RequestIdentity } from "../../proto/command.ts";
import { ClientResults, IDENTITY_WINDOW } from "./client_results.ts";
import type { StoredResult } from "./stored_result.ts";

/** At 1,000 new clients a second, this is three times a client's default deadline. About 2 MB. */
const EVICTED_CLIENTS_MAX = 32_768;
/** About 250,000 results without a response, or 15,000 with the largest one. */
const EVICTED_BYTES_MAX = 8 * 1_048_576;
/**
 * A larger response is dropped, so that large responses do not shorten the memory of the others.
 */
const EVICTED_RESPONSE_BYTES_MAX = 512;
/** Records are dropped in chunks of about this size. */
const CHUNK_BYTES = 32_768;
const NO_POSITION = 0;

/** Records in the order of their eviction. */
interface Chunk {
  readonly writer: ByteWriter;
  /** The client of each record. */
  readonly clients: bigint[];
  /** The latest `activeMs` of these clients. */
  activeMs: number;
}

/**
 * The results that this process has seen the retry table evict. They are not replicated, so they
 * never decide whether a command is applied: a backend consults them before it appends one.
 *
 * Each eviction appends a record: the position of the client's previous record, the client's
 * highest sequence number in any record, and the results. A position is a chunk's number and an
 * offset.
 */
export class EvictedResults {
  /** A request that is missing here was evicted at or before this lease clock reading, or never. */
  forgottenThroughMs = -Infinity;
  readonly #chunks: Chunk[] = [];
  /** The number of `#chunks[0]`. Numbers start at 1, so that no record has `NO_POSITION`. */
  #firstNumber = 1;
  #byteLength = 0;
  /** The position of each client's last record. */
  readonly #positions = new Map<bigint, number>();

  /** Keeps the results of a client that the table has evicted. */
  add(id: bigint, client: ClientResults): void {
    const previous = this.#positions.get(id) ?? NO_POSITION;
    const newest = Math.max(client.newest, this.#recordAt(previous)?.newest ?? 0);
    const chunk = this.#openChunk();
    const { writer } = chunk;
    const offset = writer.length;
    writer.varint(previous);
    writer.varint(newest);
    client.write(writer, LEVEL, EVICTED_RESPONSE_BYTES_MAX);
    chunk.clients.push(id);
    chunk.activeMs = Math.max(chunk.activeMs, client.activeMs);
    this.#byteLength += writer.length - offset;
    this.#positions.set(id, (this.#firstNumber + this.#chunks.length - 1) * CHUNK_BYTES + offset);
    while (this.#positions.size > EVICTED_CLIENTS_MAX || this.#byteLength > EVICTED_BYTES_MAX) {
      this.#dropOldest();
    }
  }

  /**
   * Returns the earliest result of a request, null if none is known, or "expired" if the request is
   * older than its client's window.
   */
  find({ client: id, sequence }: RequestIdentity): StoredResult | "expired" | null {
    let record = this.#recordAt(this.#positions.get(id) ?? NO_POSITION);
    if (record !== null && sequence <= record.newest - IDENTITY_WINDOW) return "expired";
    let earliest: StoredResult | "expired" | null = null;
    while (record !== null && sequence <= record.newest) {
      earliest = ClientResults.read(record.results, LEVEL).find(sequence) ?? earliest;
      record = this.#recordAt(record.previous);
    }
    return earliest;
  }

  /** The record at a position, or null if it has been dropped. */
  #recordAt(position: number): { previous: number; newest: number; results: ByteReader } | null {
    const at = Math.floor(position / CHUNK_BYTES) - this.#firstNumber;
    if (at < 0) return null;
    const reader = new ByteReader(this.#chunks[at].writer.view(), position % CHUNK_BYTES);
    return { previous: reader.varint(), newest: reader.varint(), results: reader };
  }

  #openChunk(): Chunk {
    const last = this.#chunks.at(-1);
    if (last !== undefined && last.writer.length < CHUNK_BYTES) return last;
    // The spare room lets a usual last record fit without doubling the buffer.
    const chunk = { writer: new ByteWriter(CHUNK_BYTES + 1_024), clients: [], activeMs: -Infinity };
    this.#chunks.push(chunk);
    return chunk;
  }

  #dropOldest(): void {
    const { writer, clients, activeMs } = this.#chunks.shift()!;
    const end = ++this.#firstNumber * CHUNK_BYTES;
    for (const id of clients) {
      if ((this.#positions.get(id) ?? end) < end) this.#positions.delete(id);
    }
    this.#byteLength -= writer.length;
    this.forgottenThroughMs = Math.max(this.forgottenThroughMs, activeMs);
  }
}
