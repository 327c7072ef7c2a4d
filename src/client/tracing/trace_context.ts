/**
 * OpenTelemetry's active context, if the program or its runtime has registered one. The API is read
 * from the global that `@opentelemetry/api` defines, so the client does not depend on that package.
 */
import { warnOnce } from "../../platform/warnings.ts";

const API = /* @__PURE__ */ Symbol.for("opentelemetry.js.api.1");
/** The context value that names the spans of a recipe's requests. */
export const OPERATION: symbol = /* @__PURE__ */ Symbol.for("kvorum.operation");

/** An immutable set of values that follows asynchronous calls. */
export interface Context {
  getValue(key: symbol): unknown;
  setValue(key: symbol, value: unknown): Context;
}

/** The part of a span that the client uses. */
export interface Span {
  setAttributes(attributes: Readonly<Record<string, string | number>>): void;
  setStatus(status: { readonly code: number; readonly message: string }): void;
  end(): void;
}

/** The part of OpenTelemetry's API that the client uses. Each member is registered separately. */
export interface OpenTelemetry {
  readonly trace?: {
    getTracer(name: string): { startSpan(name: string, options: object, parent?: Context): Span };
  };
  readonly context?: { active(): Context; with<R>(context: Context, run: () => R): R };
  readonly propagation?: {
    inject(context: Context, carrier: object, setter: object): void;
    extract(context: Context, carrier: object, getter: object): Context;
  };
}

/** The registered API. It has no members if there is none. */
export function openTelemetry(): OpenTelemetry {
  return Reflect.get(globalThis, API) ?? {};
}

/** Calls the tracer, which must never fail a call or a job. Returns undefined if it throws. */
export function tryTracing<R>(use: () => R): R | undefined {
  try {
    return use();
  } catch (error) {
    warnOnce(`Tracing failed: ${error}`);
  }
}

/** Names the spans of the requests that `run` makes. It must not call the user's functions. */
export function asOperation<R>(name: string, run: () => R): R {
  const { context } = openTelemetry();
  const named = tryTracing(() => context?.active().setValue(OPERATION, name));
  return context && named ? context.with(named, run) : run();
}
