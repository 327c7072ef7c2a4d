/**
 * What a Worker and a store's object exchange. Calls are RPC methods, which no HTTP request can
 * reach. Streams need a WebSocket, so that the object can hibernate, and the Worker proves with a
 * ticket from an RPC method that it holds the binding.
 *
 * During a deployment, Workers and objects of different releases call each other: only add to this.
 */
import { StoreDataError } from "../../backend/serverless/errors.ts";
import { messageOf } from "../../base/error_message.ts";
import { GrpcCode } from "../../base/rpc_error.ts";
import { KvorumError } from "../../client/errors.ts";
import { MULTIPLEX_PATH } from "../../proto/multiplex/numbers.ts";

/** The request header that carries a ticket. */
export const TICKET_HEADER = "kvorum-ticket";
export const TICKET_URL = `https://kvorum.invalid${MULTIPLEX_PATH}`;

/**
 * A method's number, the write's sequence number or 0, the encoded request, and a retry's age or 0.
 */
export type BindingCall = readonly [
  method: number,
  sequence: number,
  request: Uint8Array,
  ageMs?: number,
];

/** A gRPC status and its message. */
export interface BindingError {
  readonly code: number;
  readonly message: string;
}

/** An encoded response, which is a stream if it is large, or an error. */
export type BindingResult = Uint8Array | ReadableStream<Uint8Array> | BindingError;

/** The RPC methods of a store's object. Each returns an error if the store cannot be opened. */
export interface BindingMethods {
  kvorumCall(
    client: bigint,
    calls: readonly BindingCall[],
  ): Promise<BindingResult[] | BindingError>;
  kvorumTicket(): Promise<string | BindingError>;
  kvorumRestore(
    backup: ReadableStream<Uint8Array>,
    byteLength: number,
    takenMs?: number,
  ): Promise<null | BindingError>;
  /** Does nothing but renew the object's CPU limit. */
  kvorumPing(): Promise<void>;
  /** Deletes the store. */
  kvorumDelete(): Promise<void>;
}

/** RPC keeps only the message of a thrown error, and a caller would take it for an outage. */
export function bindingErrorOf(error: unknown): BindingError {
  const message = messageOf(error);
  if (error instanceof StoreDataError) return { code: GrpcCode.DATA_LOSS, message };
  if (error instanceof KvorumError && error.code === "RESOURCE_EXHAUSTED") {
    return { code: GrpcCode.RESOURCE_EXHAUSTED, message };
  }
  const isOutage = error instanceof KvorumError && error.retryable;
  return { code: isOutage ? GrpcCode.UNAVAILABLE : GrpcCode.FAILED_PRECONDITION, message };
}
