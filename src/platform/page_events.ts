/** The part of `page.ts` that needs no browser, so that the client can use it on any runtime. */
import type { Stoppable } from "../base/clock.ts";

/** The globals that only a page has. */
interface PageGlobals {
  readonly document?: {
    readonly defaultView: EventTarget & { readonly event?: Event | undefined } | null;
    readonly visibilityState: string;
    readonly prerendering?: boolean;
  };
}

/** Whether this code runs in a page, and not in a worker or on a server. */
export function isPage(): boolean {
  return (globalThis as PageGlobals).document !== undefined;
}

/** Whether this is a page in a hidden tab. */
export function isHidden(): boolean {
  return (globalThis as PageGlobals).document?.visibilityState === "hidden";
}

/**
 * Whether the browser is loading this page ahead of a visit. Its Web Locks calls wait until then.
 */
export function isPrerendering(): boolean {
  return (globalThis as PageGlobals).document?.prerendering === true;
}

/**
 * Calls `listener` when this page returns from the back/forward cache or thaws, before its timers
 * run. Those may not have counted the time in between. It also does so when a prerendered page is
 * shown. Outside a page it does nothing.
 */
export function onResume(listener: () => void): Stoppable {
  const showing = listen("pageshow", (event) => isCached(event) && listener());
  const thawing = listen("resume", () => listener());
  const activating = listen("prerenderingchange", () => listener());
  return { stop: () => [showing, thawing, activating].forEach((it) => it.stop()) };
}

/**
 * Calls `listener` when this page unloads for good, after the page's own `pagehide` listeners. No
 * later task runs, but microtasks do. Outside a page it does nothing.
 */
export function onUnload(listener: () => void): Stoppable {
  // An `unload` listener that is added earlier would keep the page out of the back/forward cache.
  const listeners = [listen("pagehide", (event) => {
    if (!isCached(event)) listeners.push(listen("unload", () => listener()));
  })];
  return { stop: () => listeners.forEach((it) => it.stop()) };
}

/** The type of the event whose listener is running in this page, or "". */
export function currentPageEvent(): string {
  return (globalThis as PageGlobals).document?.defaultView?.event?.type ?? "";
}

/** Whether a `pagehide` or `pageshow` event concerns the back/forward cache. */
export function isCached(event: Event): boolean {
  return "persisted" in event && event.persisted === true;
}

/** Listens in the capturing phase, which precedes the page's own listeners. */
export function listen(type: string, listener: (event: Event) => void): Stoppable {
  const view = (globalThis as PageGlobals).document?.defaultView;
  view?.addEventListener(type, listener, true);
  return { stop: () => view?.removeEventListener(type, listener, true) };
}
