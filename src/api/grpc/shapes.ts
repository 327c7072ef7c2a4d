/** Serves each shape of call over gRPC. */
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { sleep } from "../../base/sleep.ts";
import type { GrpcCall, GrpcHandler, GrpcStreamCall } from "../../net/http2/grpc/handler.ts";
import { AUTHENTICATE } from "../../proto/multiplex/numbers.ts";
import type { Reading } from "../../proto/codec.ts";
import type { MessageSchema } from "../../proto/schema.ts";
import { Login } from "../../proto/login.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { WATCH } from "../../proto/watch.ts";
import { type CallContext, withoutLeaderRequirement } from "../call_context.ts";
import { isProxied } from "../auth/client_certificate.ts";
import type { CallerResolver, ServedApi } from "../served_api.ts";
import { requestDecoder } from "../decode_request.ts";
import { ERROR_TABLE } from "../error_table.ts";
import type { Clock } from "../../base/clock.ts";
import { type OnInternalError, reported, toRpcError } from "../errors.ts";
import { type BidiStream, sendResponses, type ServedAs } from "../contract.ts";
import type { MessageWriter } from "./message_writer.ts";
import type { MethodMeter } from "../metrics/grpc_metrics.ts";

/**
 * The context of a call whose waits are all bounded.
 *
 * Why no signal: a proposal cannot be withdrawn, every wait in a backend has a timeout, the
 * response to a cancelled call is dropped anyway, and a signal per call is expensive.
 */
function contextOf(call: GrpcCall, caller: number): CallContext {
  const requireLeader = call.metadata("hasleader") === "true";
  const { remote } = call;
  const isGone = () => call.cancelled !== null;
  return { caller, remote, requireLeader, isGone, acceptsShortPages: true };
}

/**
 * The context of a call that may wait indefinitely. Its signal aborts when the call is cancelled.
 */
function waitingContextOf(call: GrpcCall, caller: number): CallContext {
  const controller = new AbortController();
  call.onCancel((reason) => controller.abort(reason));
  return { ...contextOf(call, caller), signal: controller.signal };
}

/**
 * Resolves the caller's login.
 * @throws {RpcError} if the token is invalid
 */
function callerOf(
  call: GrpcCall,
  logins: CallerResolver,
  acceptsExpired = false,
): number | Promise<number> {
  if (!logins.isAuthEnabled) return Login.Anonymous;
  const token = call.metadata("token") ?? call.metadata("authorization");
  const { remote } = call;
  const has = (name: string) => call.metadata(name) !== undefined;
  // Safety: a gateway presents its own certificate for all clients, and a browser its user's for
  // any page.
  const isDirect = remote.certificateName !== "" && !has("origin") && !isProxied(has);
  const certificateName = isDirect ? remote.certificateName : "";
  return logins.callerOf({ token, certificateName, remote, acceptsExpired: acceptsExpired });
}

/**
 * The context of a bidirectional stream. An invalid token fails each watch instead of the whole
 * stream, because only then does jetcd log in again and resume. Ref: etcd v3rpc/watch.go.
 */
async function bidiContextOf(call: GrpcCall, rpc: Rpc, logins: CallerResolver) {
  try {
    return contextOf(call, await callerOf(call, logins));
  } catch (thrown) {
    if (rpc !== WATCH.Watch || !(thrown instanceof RpcError)) throw thrown;
    return { ...contextOf(call, Login.Anonymous), authError: thrown };
  }
}

/** Decodes a request, with grpc-go's error text. */
export const decodeRequest = requestDecoder(
  GrpcCode.INTERNAL,
  "grpc: error unmarshalling request",
);

/** The code to record for a call. A cancellation takes precedence over the handler's result. */
export function endOf(call: GrpcCall, code: GrpcCode = GrpcCode.OK): GrpcCode {
  return call.cancelled === null ? code : call.cancelled.code;
}

/** The first delay while a stream waits for a leader. It doubles after each attempt. */
const LEADER_POLL_MS = 20;
/** The longest delay. The total stays just below the time that an open stream may lack a leader. */
const LEADER_POLL_MS_MAX = 1_500;

/**
 * Retries `begin` while it fails with "no leader".
 *
 * Why not fail at once: etcd's Go client would end its watches. When a member stops, its clients
 * reach the next one exactly during the election.
 */
async function withLeader<T>(
  begin: () => T | Promise<T>,
  call: GrpcCall,
  clock: Clock,
): Promise<T> {
  for (let pauseMs = LEADER_POLL_MS;; pauseMs *= 2) {
    try {
      return await begin();
    } catch (thrown) {
      const hasNoLeader = toRpcError(thrown).message === ERROR_TABLE["no leader"][1];
      if (!hasNoLeader || pauseMs > LEADER_POLL_MS_MAX || call.cancelled !== null) throw thrown;
    }
    await sleep(clock, pauseMs);
  }
}

/** The next request of a stream, or null once the client has closed its side. */
async function nextRequest<Q extends object>(
  call: GrpcStreamCall,
  schema: MessageSchema<Q>,
  meter: MethodMeter,
): Promise<Q | null> {
  const bytes = await call.receive();
  if (bytes === null) return null;
  meter.received();
  return decodeRequest(schema, bytes);
}

/** Serves a server stream at the pace of the client. */
export async function serveServerStream(
  call: GrpcStreamCall,
  { rpc, serve }: ServedAs<"serverStream">,
  writer: MessageWriter,
  meter: MethodMeter,
  logins: CallerResolver,
): Promise<void> {
  const caller = await callerOf(call, logins);
  const request = await nextRequest(call, rpc.request, meter);
  if (request === null) {
    throw new RpcError(GrpcCode.INTERNAL, "cardinality violation: no request message");
  }
  const context = { ...waitingContextOf(call, caller), isGrpcStream: true };
  for await (const response of serve(request, context)) {
    await writer.send(rpc.response, response, call, meter);
  }
}

/** Requests of one unary stream that are served concurrently. */
const CONCURRENT_REQUESTS_MAX = 256;

/**
 * Serves a stream with one response per request, in order.
 *
 * Requests that have already arrived are served concurrently. etcd's clients renew all their leases
 * on one stream, and each renewal takes a commit: in sequence, the last of a thousand would be too
 * late.
 */
export async function serveUnaryStream(
  call: GrpcStreamCall,
  { rpc, serve }: ServedAs<"unaryStream">,
  writer: MessageWriter,
  meter: MethodMeter,
  { logins, slices }: ServedApi,
): Promise<void> {
  // jetcd renews leases with its first token for the life of the process.
  let context = contextOf(call, await callerOf(call, logins, true));
  for (;;) {
    // Decode the whole batch first: a malformed request ends the stream, which must leave no call
    // running.
    const requests: Parameters<typeof serve>[0][] = [];
    do {
      const request = await nextRequest(call, rpc.request, meter);
      if (request === null) return;
      requests.push(request);
    } while (call.hasNext && requests.length < CONCURRENT_REQUESTS_MAX);
    const responses = requests.map((request) => {
      const requestContext = context;
      context = withoutLeaderRequirement(context);
      const respond = () => serve(request, requestContext);
      return requestContext.requireLeader ? withLeader(respond, call, slices.clock) : respond();
    });
    for (const result of await Promise.allSettled(responses)) {
      if (result.status === "rejected") throw result.reason;
      await writer.send(rpc.response, result.value, call, meter);
    }
  }
}

/**
 * Serves a bidirectional stream until the client cancels it, or the server ends it with an error.
 */
export async function serveBidiStream(
  call: GrpcStreamCall,
  { rpc, serve }: ServedAs<"bidiStream">,
  writer: MessageWriter,
  meter: MethodMeter,
  { logins, slices }: ServedApi,
): Promise<void> {
  const context = { ...await bidiContextOf(call, rpc, logins), isGrpcStream: true };
  const stream = await withLeader(() => serve(context), call, slices.clock);
  call.onCancel(() => stream.end());
  // Not awaited: it ends with the stream and never rejects.
  receiveAll(call, stream, rpc.request, meter);
  try {
    await sendResponses(stream, (response) => writer.send(rpc.response, response, call, meter));
  } finally {
    stream.end();
  }
  if (stream.failure !== null) throw asResumable(stream.failure);
}

/**
 * The errors of a stream whose login became invalid: the password changed, or authentication was
 * enabled.
 */
const STALE_LOGIN_ERRORS: ReadonlySet<string> = new Set([
  ERROR_TABLE["user name empty"][1],
  ERROR_TABLE["old auth revision"][1],
]);

/**
 * etcd's client logs in again and resumes its watches only after Unavailable; any other code ends
 * them. Ref: client/v3/watch.go, isHaltErr.
 */
function asResumable(failure: RpcError): RpcError {
  if (!STALE_LOGIN_ERRORS.has(failure.message)) return failure;
  return new RpcError(GrpcCode.UNAVAILABLE, failure.message, { cause: failure });
}

/** Forwards the client's requests. The stream stays open after the client closes its side. */
async function receiveAll(
  call: GrpcStreamCall,
  stream: BidiStream<object, object>,
  schema: MessageSchema<object>,
  meter: MethodMeter,
): Promise<void> {
  try {
    while (!stream.ended) {
      if (stream.full) await stream.drained();
      const request = await nextRequest(call, schema, meter);
      if (request === null) return;
      stream.send(request);
    }
  } catch (error) {
    stream.end(call.cancelled === null ? toRpcError(error) : null);
  }
}

/**
 * Serves a unary method. The request's bytes are passed along, so that the log can store them
 * without re-encoding. Safety: not if they have unknown fields, which a later release might
 * interpret when it replays the log.
 */
export function unaryHandler(
  { rpc, serve }: ServedAs<"unary">,
  meter: MethodMeter,
  onInternalError: OnInternalError,
  writer: MessageWriter,
  logins: CallerResolver,
): GrpcHandler {
  const toContext = rpc.waits === true ? waitingContextOf : contextOf;
  const isLogin = rpc.number === AUTHENTICATE;
  const reading: Reading = { hasUnknown: false };
  return {
    kind: "unary",
    async handle(bytes, call) {
      meter.started(call);
      meter.received();
      try {
        const request = decodeRequest(rpc.request, bytes, reading);
        const known = reading.hasUnknown ? undefined : bytes;
        // Clients send their last token, even an expired one, when they request a new one.
        const found = isLogin ? Login.Anonymous : callerOf(call, logins);
        const caller = typeof found === "number" ? found : await found;
        const context = toContext(call, caller);
        const sized = isLogin ? { ...context, requestBytes: bytes.length } : context;
        const response = await serve(request, sized, known);
        // Skip the encoding: a client that has disconnected may have requested a thousand large
        // responses.
        if (call.cancelled !== null) throw call.cancelled;
        const made = writer.encodeResponse(rpc.response, response, call);
        const encoded = made instanceof Uint8Array ? made : await made;
        meter.sent();
        meter.ended(endOf(call));
        return encoded;
      } catch (thrown) {
        const error = reported(thrown, call.path, onInternalError);
        meter.ended(endOf(call, error.code));
        throw error;
      }
    },
  };
}
