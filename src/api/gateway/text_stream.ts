import type { Clock } from "../../base/clock.ts";
import type { SliceScheduler } from "../../base/slice_scheduler.ts";
import type { JsonPieces } from "../../proto/json.ts";
import { RESPONSE_STALL_MS } from "../../base/limits.ts";
import { rpcError, toRpcError } from "../errors.ts";

const encoder = new TextEncoder();

/** Fails a response body, which the client sees as a broken connection. */
export type AbortStream = (reason: Error) => void;

/**
 * A response body that is generated on demand, one chunk per read.
 *
 * @param make Generates the chunks, as strings or bytes.
 * @param onCancel Wakes the generator if the client disconnects while it waits. Must not reject.
 */
export function textStream(
  make: (abort: AbortStream) => AsyncGenerator<string | Uint8Array, void>,
  onCancel: () => unknown = () => {},
): ReadableStream<Uint8Array> {
  let texts: AsyncGenerator<string | Uint8Array, void>;
  const end = async () => {
    await onCancel();
    await texts.return();
  };
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        texts = make((reason) => {
          controller.error(reason);
          // A stream that has failed never calls `cancel`.
          end();
        });
      },
      async pull(controller) {
        const { done, value } = await texts.next();
        if (done === true) controller.close();
        else controller.enqueue(typeof value === "string" ? encoder.encode(value) : value);
      },
      cancel: end,
    },
    { highWaterMark: 0 },
  );
}

/**
 * Yields all pieces of a large message except the last, which it returns. Each is encoded in its
 * own slice, after the client has read the previous one.
 *
 * A client that stalls is disconnected, because the message pins store data that cannot be freed.
 *
 * @param text The text encoded so far.
 */
export async function* piecesBeforeLast(
  text: string,
  pieces: JsonPieces,
  slices: SliceScheduler,
  abort: AbortStream,
): AsyncGenerator<string, string> {
  while (!pieces.isOver) {
    const stall = slices.clock.after(RESPONSE_STALL_MS, () => abort(rpcError("timed out")));
    try {
      yield text;
    } finally {
      stall.stop();
    }
    try {
      text = await slices.run(() => pieces.next());
    } catch (error) {
      // The server is stopping. An error line after half a message would be unreadable.
      abort(toRpcError(error));
      throw error;
    }
  }
  return text;
}

/** Waits until a stream has a response, and returns whether a heartbeat became due first. */
export function isIdle(
  call: { readable(): Promise<unknown> },
  clock: Clock,
  heartbeatMs: number,
): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const timer = clock.after(heartbeatMs, () => resolve(true));
  return Promise.race([promise, call.readable().then(() => false)]).finally(() => timer.stop());
}
