import { pause } from "../../platform/wait.ts";
import type { KvorumClient } from "../../client/client.ts";
import { SESSION_RETRY_MS } from "../../client/limits.ts";
import { type Live, nextEvent, USER_LEAVING_EVENT } from "../../client/recipes/live/live.ts";
import { pauseAfterRefusal } from "../../client/recipes/live/refusal_pause.ts";
import { isTransient } from "../../client/recipes/sessions/hold.ts";
import { withSignals } from "../../client/calls/signals.ts";
import { REFUSAL_EVENT } from "../../client/transport/connection_status.ts";
import { type LiveState, loading, type SetState, settled } from "./live_store.ts";

/** The events after which a store's error may no longer apply. */
const USER_EVENTS = ["userchange", REFUSAL_EVENT];

/** Describes the live view from which a UI store gets its values. */
interface ViewSource<T> {
  /** The store's value while no live view is open. */
  readonly empty: T;
  readonly open: () => Promise<Live<T>>;
  readonly set: SetState<T>;
}

/**
 * Reports a view's values and failures until the signal aborts. A UI component cannot retry, so a
 * view that fails to open is reopened here: shortly after an outage, or, if the server rejected it,
 * with backoff.
 */
export async function followView<T>(
  client: KvorumClient,
  source: ViewSource<T>,
  signal: AbortSignal,
): Promise<void> {
  const { clock, status } = client;
  const { empty } = source;
  let hasValue = false;
  const set: SetState<T> = (state, options) => {
    hasValue = !state.isLoading && state.error === null;
    source.set(state, options);
  };
  const replaceError = () => {
    if (!hasValue) set(stateWithoutValue(status, empty));
  };
  for (const type of USER_EVENTS) status.listeners.add(type, replaceError);
  for (let failures = 0; !signal.aborted; failures++) {
    try {
      await reportValues(status, await source.open(), { ...source, set }, signal);
    } catch (error) {
      set(settled(empty, error as Error));
      if (status.ended.aborted) break;
      await withSignals(
        [signal, status.ended],
        (over) =>
          isTransient(error, over)
            ? pause(clock, SESSION_RETRY_MS, over)
            : pauseAfterRefusal(client, failures, over),
      );
    }
  }
  for (const type of USER_EVENTS) status.listeners.remove(type, replaceError);
}

/** An open view retries a refusal without an error, so the store itself reports it. */
function stateWithoutValue<T>({ refusal }: KvorumClient["status"], empty: T): LiveState<T> {
  return refusal ? settled(empty, refusal) : loading(empty);
}

/** Reports each value until the signal aborts. Throws if the view ends first. */
async function reportValues<T>(
  status: KvorumClient["status"],
  live: Live<T>,
  { empty, set }: ViewSource<T>,
  signal: AbortSignal,
): Promise<void> {
  const report = () => {
    if (live.refusal !== null) set(settled(empty, live.refusal));
    else set(live.hasValue ? settled(live.value) : stateWithoutValue(status, empty));
  };
  const onUserLeaving = () => set(loading(empty), { isSilent: true });
  status.listeners.add(USER_LEAVING_EVENT, onUserLeaving);
  live.subscribe(report);
  live.addEventListener(REFUSAL_EVENT, (event) => {
    event.preventDefault();
    report();
  });
  report();
  try {
    const isOver = signal.aborted || live.ended.aborted;
    if (!isOver) await nextEvent([[signal, "abort"], [live.ended, "abort"]]);
    live.ended.throwIfAborted();
  } finally {
    status.listeners.remove(USER_LEAVING_EVENT, onUserLeaving);
    await live.close();
  }
}
