/** The module `cloudflare:workers`, for code that must also load outside the Workers runtime. */
import { messageOf } from "../../../base/error_message.ts";
import { warnOnce } from "../../../platform/warnings.ts";

/** The variable and the comments in `import()` stop bundlers from resolving or rewriting it. */
const SPECIFIER = "cloudflare:workers";
const IS_ON_WORKERS = "WebSocketPair" in globalThis;

/** The exports that a client uses. Older runtimes lack some. */
interface WorkersModule {
  readonly env?: object;
  readonly exports?: object;
  readonly tracing?: { getActiveSpan?(): object | undefined };
  readonly waitUntil?: (promise: Promise<unknown>) => void;
}

let loaded: WorkersModule | null = IS_ON_WORKERS ? null : {};

/**
 * Loads the module. It has no exports outside the runtime, or if a bundler has broken the import.
 */
export async function workersModule(): Promise<WorkersModule> {
  try {
    // Each request starts an import of its own, since it cannot wait for that of another.
    return loaded ??= await import(/* @vite-ignore */ /* webpackIgnore: true */ SPECIFIER);
  } catch (error) {
    warnOnce(`Cannot import ${SPECIFIER}, which a bundler must leave alone: ${messageOf(error)}`);
    return loaded = {};
  }
}

/**
 * The tracing span, which outside custom spans is one object per request. If there is none, a new
 * object.
 */
export function activeSpan(): object {
  return loaded?.tracing?.getActiveSpan?.() ?? {};
}

/** Keeps the current request alive until `work` has ended, even if its response is sent before. */
export async function keepAliveFor(work: Promise<unknown>): Promise<void> {
  if (!IS_ON_WORKERS) return;
  const ended = endOf(work);
  const { waitUntil } = loaded ?? await workersModule();
  if (waitUntil !== undefined) waitUntil(ended);
  else warnOnce(`Await every write, or it may be lost: ${SPECIFIER} provides no waitUntil`);
}

async function endOf(work: Promise<unknown>): Promise<void> {
  try {
    await work;
  } catch {
    // The caller of the work gets this error. `waitUntil` would log it as uncaught.
  }
}

// An import that began with the first call could end after that request's response.
workersModule();
