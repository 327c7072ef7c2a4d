import type { Clock } from "../../base/clock.ts";
import { getOrInsert } from "../../base/maps.ts";
import { markRequest } from "../../platform/workers.ts";
import type { KvorumClient } from "../client.ts";

/** Testing another request costs an exception, so an older one gets new scopes if it is idle. */
const RECENT_REQUESTS_MAX = 8;

/** A call that later calls of its scope must not overtake. */
interface OrderedCall {
  readonly deadlineAtMs: number;
}

/** The pending calls of each request, by its scopes. */
const orderedCalls = /* @__PURE__ */ new WeakMap<object, Set<OrderedCall>>();

/**
 * Returns an object that identifies the calls that may share a request or wait for each other.
 * Normally all calls of a client have one scope. On Cloudflare, each request of a Worker and each
 * storage transaction of a Durable Object has its own.
 *
 * @param owner The object whose calls are grouped. Defaults to the client.
 */
export function scopeOf(client: KvorumClient, owner: object = client): object {
  const scopes = client.host.scopes?.();
  if (!scopes) return owner;
  return getOrInsert(scopes, owner, () => ({}));
}

/**
 * Keeps the current scope until the returned function is called. The call's deadline ends that too,
 * because a request that has ended calls nothing.
 */
export function retainScope(client: KvorumClient, call: OrderedCall): (() => void) | null {
  const scopes = client.host.scopes?.();
  if (!scopes) return null;
  const calls = orderedCalls.get(scopes) ?? new Set();
  orderedCalls.set(scopes, calls.add(call));
  return () => calls.delete(call);
}

function isRetained(scopes: object, nowMs: number): boolean {
  for (const call of orderedCalls.get(scopes) ?? []) if (call.deadlineAtMs > nowMs) return true;
  return false;
}

/**
 * Implements `ClientHost.scopes` for a transport that the requests of a Worker may share. A call
 * must not wait for one of another request, which can end at any time.
 */
export function scopesByRequest(clock: Clock): () => WeakMap<object, object> | null {
  let requests: { isCurrent(): boolean; readonly scopes: WeakMap<object, object> }[] = [];
  return () => {
    const known = requests.find(({ isCurrent }) => isCurrent());
    if (known !== undefined) return known.scopes;
    const isCurrent = markRequest();
    if (isCurrent === null) return null;
    requests.unshift({ isCurrent, scopes: new WeakMap() });
    requests = requests.filter(({ scopes }, at) =>
      at < RECENT_REQUESTS_MAX || isRetained(scopes, clock.nowMs())
    );
    return requests[0].scopes;
  };
}
