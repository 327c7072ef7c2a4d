/** Tells a client's writes that their page is leaving, and will receive no more responses. */
import type { Stoppable } from "../../../base/clock.ts";
import { currentPageEvent, listen } from "../../../platform/page_events.ts";

/** Follows the page from `pagehide` until it returns from the back/forward cache. */
export class Departure implements Stoppable {
  readonly #listeners: readonly Stoppable[];
  #hasBegun = false;

  constructor(onBegin: () => void) {
    this.#listeners = [
      listen("pagehide", () => {
        this.#hasBegun = true;
        onBegin();
      }),
      listen("pageshow", () => this.#hasBegun = false),
    ];
  }

  /** Whether the page is leaving. Its own listener may run before the one of this class. */
  get hasBegun(): boolean {
    return this.#hasBegun || ["pagehide", "unload"].includes(currentPageEvent());
  }

  stop(): void {
    for (const listener of this.#listeners) listener.stop();
  }
}
