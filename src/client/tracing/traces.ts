/**
 * OpenTelemetry spans, following the conventions for database clients.
 *
 * Ref: https://opentelemetry.io/docs/specs/semconv/db/database-spans/
 */
import type { Rpc } from "../../proto/rpc.ts";
import { openTelemetry, OPERATION, tryTracing } from "./trace_context.ts";
import type { ConnectionStatus } from "../transport/connection_status.ts";

/** `SpanKind.CLIENT` and `SpanStatusCode.ERROR`. */
const CLIENT = 2;
const ERROR = 2;

/** Makes a call, inside a span if tracing is enabled. The span contains no keys or values. */
export function traced<R>(
  { name }: Pick<Rpc, "name">,
  status: ConnectionStatus,
  call: () => Promise<R>,
): Promise<R> {
  const { trace, context } = openTelemetry();
  if (trace === undefined) return call();
  const span = tryTracing(() => {
    const operation = String(context?.active().getValue(OPERATION) ?? name.replace(/.*\//, ""));
    return trace.getTracer("@kvorum/kvorum").startSpan(operation, {
      kind: CLIENT,
      attributes: { "db.system.name": "kvorum", "db.operation.name": operation },
    });
  });
  if (span === undefined) return call();
  return call().catch((error) => {
    tryTracing(() => {
      const { code, name, message } = Object(error);
      span.setAttributes({ "error.type": String(code ?? name) });
      span.setStatus({ code: ERROR, message: String(message) });
    });
    throw error;
  }).finally(() =>
    tryTracing(() => {
      const [, host, port] = /\/\/(.*?)(?::(\d+))?$/.exec(status.address) ?? [];
      if (host) span.setAttributes({ "server.address": host });
      if (port) span.setAttributes({ "server.port": Number(port) });
      span.end();
    })
  );
}
