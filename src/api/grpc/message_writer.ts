import { ByteWriter } from "../../base/byte_writer.ts";
import { SMALL_RESPONSE_BYTES_MAX, WHOLE_MESSAGE_BYTES_MAX } from "../../base/limits.ts";
import type { SliceScheduler } from "../../base/slice_scheduler.ts";
import type { GrpcCall, GrpcStreamCall, LargeMessage } from "../../net/http2/grpc/handler.ts";
import { MessagePieces } from "../../proto/message_pieces.ts";
import type { MessageSchema } from "../../proto/schema.ts";
import { rpcError } from "../errors.ts";
import type { MethodMeter } from "../metrics/grpc_metrics.ts";
import { tryEncode } from "../try_encode.ts";

/** The largest length that every gRPC implementation can read. */
const GRPC_MESSAGE_BYTES_MAX = 2 ** 31 - 1;

/** Encodes gRPC responses. Small ones share a buffer; large ones are encoded in slices. */
export class MessageWriter {
  readonly #slices: SliceScheduler;
  readonly #writer = new ByteWriter(1_024, SMALL_RESPONSE_BYTES_MAX);

  constructor(slices: SliceScheduler) {
    this.#slices = slices;
  }

  /** Encodes the response of a unary call. */
  encodeResponse<T extends object>(
    schema: MessageSchema<T>,
    message: T,
    call: GrpcCall,
  ): Uint8Array | Promise<LargeMessage> {
    if (this.#writeSmall(schema, message)) return this.#writer.copy();
    return this.#encodeWhole(schema, message) ?? this.#measure(schema, message, call);
  }

  /**
   * Sends a message on a stream. Returns a promise if the caller must wait before it sends more.
   */
  send<T extends object>(
    schema: MessageSchema<T>,
    message: T,
    call: GrpcStreamCall,
    meter: MethodMeter,
  ): Promise<void> | null {
    const bytes = this.#writeSmall(schema, message)
      ? this.#writer.view()
      : this.#encodeWhole(schema, message);
    if (bytes === null) {
      return this.#measure(schema, message, call).then((large) => {
        meter.sent();
        return call.sendLarge(large);
      });
    }
    meter.sent();
    return call.send(bytes) ? null : call.drained();
  }

  /** Replaces the content of the shared buffer with a message. Returns false if it does not fit. */
  #writeSmall<T extends object>(schema: MessageSchema<T>, message: T): boolean {
    this.#writer.reset();
    return tryEncode(schema, message, this.#writer);
  }

  /** Encodes a medium-sized message in one step, or returns null if it must be sliced. */
  #encodeWhole<T extends object>(schema: MessageSchema<T>, message: T): Uint8Array | null {
    if (!this.#slices.mayWrite) return null;
    const writer = new ByteWriter(4 * SMALL_RESPONSE_BYTES_MAX, WHOLE_MESSAGE_BYTES_MAX);
    const isWhole = tryEncode(schema, message, writer);
    this.#slices.noteWritten(writer.length);
    return isWhole ? writer.view() : null;
  }

  async #measure<T extends object>(
    schema: MessageSchema<T>,
    message: T,
    call: GrpcCall,
  ): Promise<LargeMessage> {
    const slices = this.#slices;
    const pieces = new MessagePieces(schema, message);
    const signal = {
      throwIfAborted() {
        if (call.cancelled !== null) throw call.cancelled;
      },
    };
    const byteLength = pieces.measure() ?? await slices.run(() => pieces.measure(), signal);
    if (byteLength > GRPC_MESSAGE_BYTES_MAX) throw rpcError("read too large");
    return {
      byteLength,
      next: async () => pieces.isOver ? null : await slices.run(() => pieces.next(), signal),
    };
  }
}
