/** The gateway's HTTP responses, in etcd's format. */
import { STATUS_CODE } from "@std/http/status";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { MessageFault } from "./message_fault.ts";
import { notFound, TEXT_HEADERS } from "./not_found.ts";
import { httpStatus, httpStatusText } from "./status.ts";

export { notFound };

const JSON_HEADERS = { "content-type": "application/json" };

/** Tells nginx to pass a stream on as it arrives; by default it holds the first kilobytes back. */
export const UNBUFFERED = { "x-accel-buffering": "no" } as const;

/** A response with already encoded JSON. */
export function jsonResponse(text: string): Response {
  return new Response(text, { headers: JSON_HEADERS });
}

/** An error response. The text appears twice: old clients read `error`, new ones `message`. */
export function errorResponse(error: RpcError): Response {
  const text = JSON.stringify(error.message);
  return new Response(`{"error":${text},"message":${text},"code":${error.code}}`, {
    status: httpStatus(error.code),
    headers: JSON_HEADERS,
  });
}

/** A response of newline-delimited JSON. */
export function lineStreamResponse(lines: ReadableStream<Uint8Array>): Response {
  return new Response(lines, { headers: { ...JSON_HEADERS, ...UNBUFFERED } });
}

/**
 * The error for a stream's first message. A malformed one gets the code Unknown, because etcd's
 * gateway passes on its decoder's error without a status.
 */
export function streamFault(thrown: unknown): unknown {
  return thrown instanceof MessageFault ? new RpcError(GrpcCode.UNKNOWN, thrown.message) : thrown;
}

/** An error as the last line of a stream. */
export function errorLine(error: RpcError): string {
  const text = JSON.stringify(error.message);
  const status = httpStatus(error.code);
  return `{"error":{"grpc_code":${error.code},"http_code":${status},"message":${text},` +
    `"http_status":"${httpStatusText(error.code)}","code":${error.code}}}\n`;
}

/** A 405 for a known path. */
export function methodNotAllowed(allow?: string): Response {
  return new Response("Method Not Allowed\n", {
    status: STATUS_CODE.MethodNotAllowed,
    headers: allow === undefined ? TEXT_HEADERS : { ...TEXT_HEADERS, allow },
  });
}
