import { ByteWriter } from "../../base/byte_writer.ts";
import type { Clock } from "../../base/clock.ts";
import type { MessageSchema } from "../../proto/schema.ts";
import { WatchResponse } from "../../proto/watch.ts";
import { tryEncode } from "../try_encode.ts";

/**
 * Encodes responses into one reused buffer. The watchers of a key receive equal responses one after
 * another, so it encodes only the first of those.
 */
export class SmallEncoder {
  readonly #clock: Clock;
  readonly #writer: ByteWriter;
  #lastResponse: WatchResponse | null = null;
  #lastBytes: Uint8Array | null = null;
  /** The events of a response keep history in memory, so it is not kept after its turn. */
  readonly #forget = () => this.#lastResponse = null;

  /** @param bytesMax A power of two, from 1,024. */
  constructor(clock: Clock, bytesMax: number) {
    this.#clock = clock;
    this.#writer = new ByteWriter(1_024, bytesMax);
  }

  /** Returns an encoding that is valid until the next call, or null if it exceeds the limit. */
  encode(schema: MessageSchema<object>, message: object): Uint8Array | null {
    const response = schema === WatchResponse ? message as WatchResponse : null;
    const last = this.#lastResponse;
    if (response !== null && last !== null && isSame(response, last)) return this.#lastBytes;
    // Safety: if the encoding throws, the buffer no longer holds the last response.
    this.#lastResponse = null;
    this.#writer.reset();
    this.#lastBytes = tryEncode(schema, message, this.#writer) ? this.#writer.view() : null;
    this.#lastResponse = response;
    if (response !== null && last === null) this.#clock.defer(this.#forget);
    return this.#lastBytes;
  }
}

/** Safety: this compares every field. Watchers share their event objects, which never change. */
function isSame(a: WatchResponse, b: WatchResponse): boolean {
  return a.watchId === b.watchId &&
    a.events.length === b.events.length &&
    a.events.every((event, i) => event === b.events[i]) &&
    a.header?.revision === b.header?.revision &&
    a.header?.raftTerm === b.header?.raftTerm &&
    a.header?.leaderId === b.header?.leaderId &&
    a.header?.memberId === b.header?.memberId &&
    a.header?.clusterId === b.header?.clusterId &&
    a.created === b.created &&
    a.canceled === b.canceled &&
    a.compactRevision === b.compactRevision &&
    a.cancelReason === b.cancelReason &&
    a.fragment === b.fragment &&
    a.history === b.history;
}
