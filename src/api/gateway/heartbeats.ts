import type { Host } from "../../backend/backend.ts";
import { LEAVING_DELAY_MS_MIN } from "../../base/delay.ts";
import {
  WATCH_DELAY_PARAMETER,
  WATCH_DELAY_REPORT_MS,
  WATCH_HEARTBEAT_MS,
} from "../../proto/watch.ts";

/** The interval of reports while the server is delayed. The client acts only when it gets one. */
const DELAYED_REPORT_MS = 250;

/** The lines that show a stream's client that the server is alive, and how well it can serve. */
export class Heartbeats {
  readonly #host: Host;
  readonly #reportsDelay: boolean;
  readonly #onMayLeave: () => void;
  #dueAtMs: number;

  /** @param onMayLeave Called with each report that may make the client leave. */
  constructor(host: Host, query: URLSearchParams, onMayLeave: () => void) {
    this.#host = host;
    this.#onMayLeave = onMayLeave;
    this.#reportsDelay = query.has(WATCH_DELAY_PARAMETER) && host.delay !== undefined;
    this.#dueAtMs = host.clock.nowMs() + (this.#reportsDelay ? 0 : WATCH_HEARTBEAT_MS);
  }

  /** The time until the next line is due. */
  get leftMs(): number {
    return Math.max(0, Math.ceil(this.#dueAtMs - this.#host.clock.nowMs()));
  }

  /**
   * Returns the lines of responses, which may be none, with a heartbeat or report if one is due.
   */
  addTo(lines: string): string {
    const nowMs = this.#host.clock.nowMs();
    const isDue = nowMs >= this.#dueAtMs;
    if (this.#reportsDelay) return isDue ? lines + this.#report(nowMs) : lines;
    if (lines === "" && !isDue) return "";
    this.#dueAtMs = nowMs + WATCH_HEARTBEAT_MS;
    return lines || "\n";
  }

  #report(nowMs: number): string {
    const { delay } = this.#host;
    this.#dueAtMs = nowMs + (delay?.currentMs ? DELAYED_REPORT_MS : WATCH_DELAY_REPORT_MS);
    if ((delay?.currentMs ?? 0) >= LEAVING_DELAY_MS_MIN) this.#onMayLeave();
    return `${JSON.stringify({ delay })}\n`;
  }
}
