import { clearImmediate, setImmediate } from "node:timers";
import type { Clock } from "../../base/clock.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { RUNTIME } from "../runtime/runtime.ts";

/**
 * The event loop turns after which all sockets have been polled. While it is busy, Deno polls them
 * only on every 61st turn.
 */
const TURNS_PER_POLL = RUNTIME === "deno" ? 64 : 1;

/** The platform's clock, with an `afterOthers` that first lets pending socket events run. */
export const SERVER_CLOCK: Clock = {
  ...PLATFORM_CLOCK,
  afterOthers(fn) {
    let turns = 0;
    const turn = () => turns++ === TURNS_PER_POLL ? fn() : immediate = setImmediate(turn);
    let immediate = setImmediate(turn);
    return { stop: () => clearImmediate(immediate) };
  },
};
