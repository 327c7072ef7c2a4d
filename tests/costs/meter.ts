import type { KvorumClient } from "../../src/client/mod.ts";
import { Segment } from "../../src/core/mvcc/segment.ts";
import { encodeToBytes } from "../../src/proto/codec.ts";

/** The columns of the table of costs. */
export const COLUMNS = ["requests", "keys", "bytes", "streams", "open", "records", "trips"];

/** Counts what clients send and receive, and how many records the stores examine for them. */
export class Meter implements Disposable {
  #counts: Record<string, number> = {};
  readonly #open = new Set();
  readonly #createRevision = Segment.prototype.createRevision;

  constructor() {
    const [original, count] = [this.#createRevision, () => this.add("records")];
    Segment.prototype.createRevision = function (offset) {
      count();
      return original.call(this, offset);
    };
  }

  [Symbol.dispose](): void {
    Segment.prototype.createRevision = this.#createRevision;
  }

  /** Returns the counts since the previous call. */
  take(): Record<string, number> {
    const counts = this.#counts;
    this.#counts = { open: this.#open.size };
    return counts;
  }

  add(column: string, count = 1): void {
    this.#counts[column] = (this.#counts[column] ?? 0) + count;
  }

  /** Includes a client's traffic from now on. */
  attach({ transport }: KvorumClient): void {
    const { call, open } = transport;
    transport.call = (method, request, toResult, options) => {
      this.add("requests");
      this.#carry(method.request, request);
      const counted = (response) => toResult(this.#carry(method.response, response));
      return call.call(transport, method, request, counted, options);
    };
    transport.open = (method, request, ...rest) => {
      const stream = open.call(transport, method, this.#carry(method.request, request), ...rest);
      this.add("streams");
      this.#counts.open = Math.max(this.#counts.open ?? 0, this.#open.add(stream).size);
      return {
        send: (further) => stream.send(this.#carry(method.request, further)),
        next: async () => {
          let response = null;
          try {
            response = await stream.next();
            return response && this.#carry(method.response, response);
          } finally {
            if (response === null) this.#open.delete(stream);
          }
        },
        cancel: () => {
          this.#open.delete(stream);
          stream.cancel();
        },
      };
    };
  }

  #carry(schema, message) {
    this.add("bytes", encodeToBytes(schema, message).length);
    this.add("keys", keysIn(message));
    return message;
  }
}

/** The stored keys that a message carries, at any depth. */
function keysIn(value): number {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return 0;
  if ("modRevision" in value && "version" in value && !("target" in value)) return 1;
  return Object.values(value).reduce((sum, part) => sum + keysIn(part), 0);
}
