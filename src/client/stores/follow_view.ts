import { pause } from "../../platform/wait.ts";
import type { KvorumClient } from "../client.ts";
import { SESSION_RETRY_MS } from "../limits.ts";
import { type Live, USER_LEAVING_EVENT } from "../recipes/live/live.ts";
import { isTransient } from "../recipes/sessions/hold.ts";
import { aborted } from "../recipes/wait.ts";
import { withSignals } from "../calls/signals.ts";
import { loading, type SetState, settled } from "./live_store.ts";
import { UPSTREAM_EVENT, upstreamOf } from "./upstream.ts";

/** Describes the live view from which a UI store gets its values. */
interface ViewSource<T> {
  /** The store's value while no live view is open. */
  readonly empty: T;
  readonly open: () => Promise<Live<T>>;
  readonly set: SetState<T>;
}

/**
 * Reports a view's values and failures until the signal aborts. A UI component cannot retry, so a
 * failed view is reopened here: shortly after an outage, or, if the server rejected it, after the
 * next reconnection or change of user.
 */
export async function followView<T>(
  client: KvorumClient,
  source: ViewSource<T>,
  signal: AbortSignal,
): Promise<void> {
  const { clock, status } = client;
  while (!signal.aborted) {
    try {
      await reportValues(status, await source.open(), source, signal);
    } catch (error) {
      source.set(settled(source.empty, error as Error));
      if (status.ended.aborted) return;
      await withSignals(
        [signal, status.ended],
        (over) =>
          isTransient(error, over) ? pause(clock, SESSION_RETRY_MS, over) : nextLogin(status, over),
      );
    }
  }
}

/** Reports each value until the signal aborts. Throws if the view ends first. */
async function reportValues<T>(
  status: KvorumClient["status"],
  live: Live<T>,
  { empty, set }: ViewSource<T>,
  signal: AbortSignal,
): Promise<void> {
  const report = () => {
    if (live.hasValue) return set(settled(live.value));
    const refusal = upstreamOf(status)?.refusal;
    set(refusal ? settled(empty, refusal) : loading(empty));
  };
  // If the cluster rejects a browser replica's user, the view just keeps waiting for a worker. The
  // rejection is therefore reported from the worker's connection state.
  const onUpstream = () => upstreamOf(status)?.refusal && report();
  status.addEventListener(UPSTREAM_EVENT, onUpstream);
  const onUserLeaving = () => set(loading(empty), { isSilent: true });
  status.addEventListener(USER_LEAVING_EVENT, onUserLeaving);
  live.subscribe(report);
  report();
  try {
    await withSignals([signal, live.ended], aborted);
    live.ended.throwIfAborted();
  } finally {
    status.removeEventListener(USER_LEAVING_EVENT, onUserLeaving);
    status.removeEventListener(UPSTREAM_EVENT, onUpstream);
    await live.close();
  }
}

/** Resolves when the client has reconnected, its user has changed, or the signal aborts. */
async function nextLogin(status: EventTarget, signal: AbortSignal): Promise<void> {
  const happened = new AbortController();
  for (const type of ["connected", "userchange"]) {
    status.addEventListener(type, () => happened.abort(), { signal: happened.signal });
  }
  await withSignals([signal, happened.signal], aborted);
  happened.abort();
}
