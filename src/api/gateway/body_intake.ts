import { ByteBudget } from "../../base/byte_budget.ts";
import type { Clock, Stoppable } from "../../base/clock.ts";
import { REQUEST_BYTES_MAX, REQUEST_OVERHEAD_BYTES } from "../../base/limits.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { rpcError } from "../errors.ts";
import { ByteWriter } from "../../base/byte_writer.ts";

/** The time allowed for receiving one message. */
export const BODY_TIMEOUT_MS = 60_000;
/** The memory for partially received bodies, across all clients. */
const BODIES_BYTES_MAX = 268_435_456;

/** Limits request bodies: the size of each, the time to receive it, and their total memory. */
export class BodyIntake {
  readonly clock: Clock;
  readonly budget: ByteBudget;
  /** The largest message, measured in protobuf. */
  readonly messageBytesMax: number;

  constructor(
    clock: Clock,
    bytesMax: number = BODIES_BYTES_MAX,
    messageBytesMax: number = REQUEST_BYTES_MAX + REQUEST_OVERHEAD_BYTES,
  ) {
    this.clock = clock;
    this.budget = new ByteBudget(bytesMax);
    this.messageBytesMax = messageBytesMax;
  }

  /**
   * The largest message as JSON: twice the size, for base64, field names, quotes and whitespace.
   */
  get jsonBytesMax(): number {
    return 2 * this.messageBytesMax;
  }

  /** The error for an oversized message, worded like etcd's gRPC server. */
  tooLarge(byteLength: number): RpcError {
    return new RpcError(
      GrpcCode.RESOURCE_EXHAUSTED,
      `grpc: received message larger than max (${byteLength} vs. ${this.messageBytesMax})`,
    );
  }

  /** Settles like `body`, or rejects after {@linkcode BODY_TIMEOUT_MS}. */
  withTimeout<T>(body: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.clock.after(BODY_TIMEOUT_MS, () => reject(rpcError("timed out")));
      body.then(resolve, reject).finally(() => timer.stop());
    });
  }
}

/** Reads one body in chunks, within the intake's limits. */
export class BodySource {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array> | null;
  readonly #intake: BodyIntake;
  #timer: Stoppable | null = null;
  #isTimedOut = false;
  #heldBytes = 0;

  constructor(body: ReadableStream<Uint8Array> | null, intake: BodyIntake) {
    this.#reader = body?.getReader() ?? null;
    this.#intake = intake;
  }

  /** Starts the receive timeout, which runs until {@linkcode BodySource.release}. */
  startTimeout(): void {
    this.#timer ??= this.#intake.clock.after(BODY_TIMEOUT_MS, () => {
      this.#isTimedOut = true;
      // This also ends a pending read.
      this.cancel();
    });
  }

  /**
   * The next chunk, or null at the end.
   * @throws {RpcError} if the client disconnects or times out
   */
  async read(): Promise<Uint8Array | null> {
    let part: Uint8Array | undefined;
    try {
      part = (await this.#reader?.read())?.value;
    } catch (error) {
      // A body fails only when its client disconnects.
      throw rpcError("canceled", { cause: error });
    }
    if (this.#isTimedOut) throw rpcError("timed out");
    return part ?? null;
  }

  /**
   * Charges buffered bytes to the shared budget.
   * @throws {RpcError} if the budget is exhausted
   */
  hold(byteCount: number): void {
    const { budget } = this.#intake;
    this.#heldBytes += byteCount;
    budget.take(byteCount);
    if (!budget.isOverdrawn) return;
    this.release();
    throw new RpcError(
      GrpcCode.RESOURCE_EXHAUSTED,
      `kvorum: incomplete request bodies exceed the server's limit of ${budget.totalBytes} bytes; retry later`,
    );
  }

  /** Stops the timeout and returns the held bytes to the budget. */
  release(): void {
    this.#timer?.stop();
    this.#timer = null;
    this.#intake.budget.give(this.#heldBytes);
    this.#heldBytes = 0;
  }

  /** Stops reading and discards the rest of the body. */
  async cancel(): Promise<void> {
    this.release();
    try {
      await this.#reader?.cancel();
    } catch {
      // The body has failed, so there is nothing left to stop.
    }
  }
}

/**
 * This much of an oversized body is read and discarded, so that the client sees the error and can
 * reuse the connection. Beyond it, the connection is closed.
 */
const DISCARDED_BYTES_MAX = 67_108_864;

/**
 * A body with a `content-length` up to this is read by the runtime, which is fastest.
 *
 * Safety: it is not charged to the budget. Over HTTP/1.1 the connection itself costs more; over
 * HTTP/2 such a body is complete before the handler runs (`fetch_exchange.ts`).
 */
const SMALL_BYTES_MAX = 65_535;

/** A request's body as a stream. Firefox has no `Request.body`, and can only read a body whole. */
export function bodyOf(request: Request): ReadableStream<Uint8Array> | null {
  if (request.body !== undefined) return request.body;
  return new ReadableStream({
    async pull(controller) {
      controller.enqueue(await request.bytes());
      controller.close();
    },
  });
}

/**
 * Reads a request's whole body.
 * @throws {RpcError} if it is too large or too slow, the budget is exhausted, or the client
 * disconnects
 */
export async function readBody(request: Request, intake: BodyIntake): Promise<Uint8Array> {
  const length = request.headers.get("content-length");
  if (length === null || Number(length) > SMALL_BYTES_MAX) {
    return await readInParts(new BodySource(bodyOf(request), intake), intake);
  }
  try {
    return await intake.withTimeout(request.bytes());
  } catch (error) {
    if (error instanceof RpcError) throw error;
    // A body fails only when its client disconnects.
    throw rpcError("canceled", { cause: error });
  }
}

async function readInParts(source: BodySource, intake: BodyIntake): Promise<Uint8Array> {
  // Why one buffer: a list of tiny chunks would take a hundred times their size in memory.
  let body = new ByteWriter(4_096);
  let byteLength = 0;
  source.startTimeout();
  try {
    for (let part = await source.read(); part !== null; part = await source.read()) {
      byteLength += part.length;
      if (byteLength > intake.jsonBytesMax + DISCARDED_BYTES_MAX) break;
      if (byteLength > intake.jsonBytesMax) body = new ByteWriter(1);
      else {
        source.hold(part.length);
        body.raw(part);
      }
    }
    if (byteLength > intake.jsonBytesMax) throw intake.tooLarge(byteLength);
    return body.view();
  } catch (error) {
    await source.cancel();
    throw error;
  } finally {
    source.release();
  }
}
