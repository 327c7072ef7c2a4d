import type { Stoppable } from "../../../../base/clock.ts";
import { PLATFORM_CLOCK } from "../../../../platform/clock.ts";
import { openChannel, type TabChannel } from "../../../../platform/page.ts";
import { isHidden, listen } from "../../../../platform/page_events.ts";
import type { TabsTip } from "../../tabs.ts";

/**
 * Opening a channel takes a fifth of the time of a write, so the channel is kept this long for
 * reuse.
 */
const OPEN_MS = 100;

/**
 * Tells the other tabs about new entries.
 *
 * A message to an open channel evicts its page from the back/forward cache. The channel therefore
 * stays open only in a visible page, which can close it when the user leaves.
 */
export class Announcer {
  readonly #name: string;
  #channel: TabChannel | null = null;
  #closers: Stoppable[] = [];

  constructor(name: string) {
    this.#name = name;
  }

  announce(tip: TabsTip): void {
    if (this.#channel === null) {
      this.#channel = openChannel(this.#name);
      const close = () => this.close();
      this.#closers = [PLATFORM_CLOCK.after(OPEN_MS, close), listen("pagehide", close)];
    }
    this.#channel.postMessage(tip);
    if (typeof document === "undefined" || isHidden()) this.close();
  }

  /** Closes the channel until the next announcement. */
  close(): void {
    for (const closer of this.#closers.splice(0)) closer.stop();
    this.#channel?.close();
    this.#channel = null;
  }
}
