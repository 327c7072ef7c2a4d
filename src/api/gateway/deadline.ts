import type { Clock, Stoppable } from "../../base/clock.ts";
import { GrpcCode, RpcError } from "../../base/rpc_error.ts";
import { parseTimeoutMs } from "../../net/http2/grpc/timeout.ts";
import type { CallContext } from "../call_context.ts";
import { rpcError, toRpcError } from "../errors.ts";
import { errorLine } from "./responses.ts";

const LINE_END = 0x0a;

/**
 * Serves a call within its `grpc-timeout` header, if it has one. A stream that times out ends with
 * an error line. Ref: grpc-gateway's AnnotateContext.
 * @param onLateError Receives errors that occur after the timeout was reported.
 * @throws {RpcError} if the deadline passes before there is a response
 */
export async function withDeadline(
  request: Request,
  context: CallContext,
  clock: Clock,
  isStream: boolean,
  serve: (context: CallContext) => Promise<Response>,
  onLateError: (error: unknown) => void,
): Promise<Response> {
  const text = request.headers.get("grpc-timeout");
  const timeoutMs = text === null ? 0 : parseTimeoutMs(text);
  if (timeoutMs === null) {
    throw new RpcError(GrpcCode.INVALID_ARGUMENT, `invalid grpc-timeout: ${text}`);
  }
  if (timeoutMs === 0) return await serve(context);
  const deadline = new AbortController();
  const expired = new Promise<never>((_, reject) =>
    deadline.signal.addEventListener("abort", () => reject(deadline.signal.reason), { once: true })
  );
  const timer = clock.after(timeoutMs, () => deadline.abort(rpcError("deadline exceeded")));
  const serving = serve({ ...context, signal: AbortSignal.any([request.signal, deadline.signal]) });
  let lines: Response["body"] = null;
  try {
    const response = await Promise.race([serving, expired]);
    if (isStream) lines = response.body;
    if (lines === null) return response;
    return new Response(untilDeadline(lines, deadline.signal, timer, onLateError), response);
  } catch (error) {
    // Discard a response that arrives after the deadline.
    if (deadline.signal.aborted) serving.then(({ body }) => body?.cancel()).catch(onLateError);
    throw error;
  } finally {
    if (lines === null) timer.stop();
  }
}

/** Passes lines through until the deadline. */
function untilDeadline(
  lines: ReadableStream<Uint8Array>,
  deadline: AbortSignal,
  timer: Stoppable,
  onLateError: (error: unknown) => void,
): ReadableStream<Uint8Array> {
  const reader = lines.getReader();
  let isBetweenLines = true;
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        deadline.addEventListener("abort", () => {
          if (isBetweenLines) {
            controller.enqueue(new TextEncoder().encode(errorLine(toRpcError(deadline.reason))));
            controller.close();
          } else controller.error(deadline.reason);
          reader.cancel().catch(onLateError);
        }, { once: true });
      },
      async pull(controller) {
        try {
          const { done, value } = await reader.read();
          if (deadline.aborted) return;
          if (done) {
            timer.stop();
            controller.close();
          } else {
            isBetweenLines = value.at(-1) === LINE_END;
            controller.enqueue(value);
          }
        } catch (error) {
          timer.stop();
          throw error;
        }
      },
      cancel(reason) {
        timer.stop();
        return reader.cancel(reason);
      },
    },
    { highWaterMark: 0 },
  );
}
