/**
 * What a page can lose: its Web Locks, its channels to other tabs, and the time for which the
 * browser suspends it. No other file uses those APIs, which the lint rule `page` checks.
 *
 * Invariant: a page that enters the back/forward cache gives up its locks first, and tells their
 * holders. WebKit would otherwise release them, and report that only after the holders have run
 * again.
 */
import { abortable } from "./abortable.ts";
import { PLATFORM_CLOCK } from "./clock.ts";
import { isCached, listen } from "./page_events.ts";

/** How long a new frame may take to list the locks. */
const PROBE_MS_MAX = 5_000;

/** Why a holder has lost its lock: another tab has stolen it, or the user has left this page. */
export type LockLoss = "stolen" | "suspended";

/** A channel to the other tabs and workers of this origin. */
export type TabChannel = BroadcastChannel | MessagePort;

/** The options of {@linkcode holdLock}. */
interface HoldOptions extends Pick<LockOptions, "mode" | "steal" | "signal"> {
  /** Exempts the lock from the invariant above. Only for a browser that does not release it. */
  readonly keepsInCache?: boolean;
  /**
   * Whether to stop waiting for the lock when the page enters the back/forward cache. The work then
   * starts when the page returns, with the lock already reported as lost.
   */
  readonly givesUpInCache?: boolean;
}

/** A lock that was granted. */
interface Grant {
  readonly lost: AbortSignal;
  release(): void;
}

/** Resolves when the user returns to this page. Null while the page is shown. */
let absence: PromiseWithResolvers<void> | null = null;

/**
 * Runs `work` once with a Web Lock, and releases the lock when it has finished. A wait for the lock
 * continues after a suspension.
 *
 * @param options Its `signal` ends only the wait.
 * @param work Its signal aborts with a {@linkcode LockLoss}, possibly before `work` starts.
 * @throws the signal's reason, or an error for which {@linkcode isStorageBlocked} is true
 */
export async function holdLock<T>(
  name: string,
  options: HoldOptions,
  work: (lost: AbortSignal) => T | Promise<T>,
): Promise<T> {
  // The browser ignores a listener that it already has.
  listen("pagehide", onPageHide);
  listen("pageshow", onPageShow);
  let grant: Grant | null = null;
  while (grant === null) {
    if (absence !== null) {
      await abortable(absence.promise, options.signal);
      if (options.givesUpInCache) return await work(AbortSignal.abort("suspended"));
    }
    options.signal?.throwIfAborted();
    grant = await requestLock(name, options);
  }
  try {
    return await work(grant.lost);
  } finally {
    grant.release();
  }
}

function onPageHide(): void {
  absence ??= Promise.withResolvers();
}

function onPageShow(): void {
  absence?.resolve();
  absence = null;
}

/** Resolves with null if the page is suspended before it gets the lock. */
function requestLock(name: string, holdOptions: HoldOptions): Promise<Grant | null> {
  const { signal, keepsInCache, ...options } = holdOptions;
  return new Promise((resolve, reject) => {
    const lost = new AbortController();
    const released = Promise.withResolvers<void>();
    const release = () => {
      hiding.stop();
      released.resolve();
    };
    const grant = { lost: lost.signal, release };
    const lose = (loss: LockLoss) => {
      lost.abort(loss);
      release();
      // A lock can be stolen before the browser has reported the grant.
      resolve(loss === "stolen" ? grant : null);
    };
    const hiding = listen("pagehide", (event) => isCached(event) && lose("suspended"));
    let isGranted = false;
    const waiting = AbortSignal.any(signal ? [signal, lost.signal] : [lost.signal]);
    navigator.locks.request(name, options.steal ? options : { ...options, signal: waiting }, () => {
      isGranted = true;
      if (keepsInCache) hiding.stop();
      resolve(grant);
      return released.promise;
    }).catch((error) => {
      if (absence !== null || lost.signal.aborted) return lose("suspended");
      if (isGranted || !signal?.aborted && error?.name === "AbortError") return lose("stolen");
      release();
      reject(error);
    });
  });
}

/** The locks that the tabs and workers of this origin hold. */
export async function heldLocks(): Promise<LockInfo[]> {
  return (await navigator.locks.query()).held ?? [];
}

/**
 * Whether this tab's Web Locks are known to be those of every tab that opens from now on.
 *
 * Why: when a site's data is cleared, Chromium leaves a page that has used Web Locks with the old
 * set of locks, while later pages get a new one. Neither sees the other's locks.
 *
 * @param intactSinceMs A time (ms since 1970) since which the site's data has not been cleared.
 */
export async function hasCurrentLocks(intactSinceMs: number = Infinity): Promise<boolean> {
  // An insecure context has no Web Locks.
  if (!("locks" in navigator)) return false;
  // Safety: the second reading is earlier if the clock has been set back since this tab started.
  const startedMs = Math.min(performance.timeOrigin, Date.now() - performance.now());
  if (startedMs > intactSinceMs) return true;
  if (typeof document === "undefined") return false;
  const name = `kvorum-probe:${crypto.randomUUID()}`;
  return await holdLock(name, {}, () => isSeenByNewFrame(name));
}

/** A new frame always gets the current set of locks. */
async function isSeenByNewFrame(name: string): Promise<boolean> {
  const frame = document.createElement("iframe");
  frame.hidden = true;
  document.head.append(frame);
  // A frame that another script removes never responds.
  const silence = Promise.withResolvers<undefined>();
  const giveUp = () => silence.resolve(undefined);
  frame.contentWindow?.addEventListener("pagehide", giveUp);
  const timer = PLATFORM_CLOCK.after(PROBE_MS_MAX, giveUp);
  try {
    const query = frame.contentWindow?.navigator.locks.query();
    const locks = await Promise.race([query, silence.promise]);
    return locks?.held?.some((lock) => lock.name === name) ?? false;
  } finally {
    timer.stop();
    frame.remove();
  }
}

/**
 * Opens a broadcast channel. Firefox blocks those with a site's storage; the result then has no
 * peer.
 */
export function openChannel(name: string): TabChannel {
  try {
    return new BroadcastChannel(name);
  } catch (error) {
    if (!isStorageBlocked(error)) throw error;
    return new MessageChannel().port1;
  }
}

/**
 * Whether an error means that the browser denies this site all storage, which includes Web Locks.
 */
export function isStorageBlocked(error: unknown): boolean {
  // Chromium's IndexedDB reports it as an `UnknownError`.
  return [error, Object(error).cause].map(Object).some(({ name, message }) =>
    name === "SecurityError" || /user denied permission/.test(message)
  );
}
