import type { Channel } from "../net/channel/channel.ts";
import { DelayLine } from "./delay_line.ts";
import { onCall } from "./fake_intervals.ts";
import { TEST_CLOCK } from "./test_clock.ts";

/** One heartbeat of a test's members, in which they commit what their late tick has proposed. */
const CATCH_UP_MS = 20;

/**
 * Wraps a client's channel. The first request after fake time has skipped ticks waits for the
 * members to catch up, so that it finds no key that should have expired.
 */
export function withCatchUp(channel: Channel): Channel {
  const line = new DelayLine(TEST_CLOCK);
  return {
    get bufferedBytes() {
      return channel.bufferedBytes;
    },
    start: (handler) => channel.start(handler),
    send(bytes) {
      const copy = bytes.slice();
      line.push(line.arrivalMs(onCall() ? CATCH_UP_MS : 0), () => channel.send(copy));
    },
    close: (code, reason) => line.push(line.arrivalMs(0), () => channel.close(code, reason)),
  };
}
