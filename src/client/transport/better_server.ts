/**
 * When a client leaves a server that is still connected. All transports follow this rule, and
 * tests/client/failover_limits_test.ts checks how its limits relate to those of a member.
 */
import { type Delay, LEAVING_DELAY_MS_MIN, OUTAGE_DELAY_MS } from "../../base/delay.ts";
import { RENEWALS_PER_TTL, SHORT_LEASE_SILENCE_MS } from "../limits.ts";

/** How long a client bears a delay, and how long another server must then stay the better one. */
export interface Tolerance {
  readonly delayMs: number;
  readonly proofMs: number;
}

/** It outlasts an ordinary election, and the moments between the members' recoveries from one. */
export const USUAL_TOLERANCE: Tolerance = { delayMs: 2_000, proofMs: 500 };
/** For a client whose lease would not survive that. */
export const SHORT_LEASE_TOLERANCE: Tolerance = { delayMs: LEAVING_DELAY_MS_MIN, proofMs: 250 };
/** The pause between searches, by the number of rounds that have found no better server. */
export const SEARCH_PAUSE = { minMs: 250, maxMs: 8_000 };
/** The same while a sole URL leads only to the client's own server, which dials would burden. */
export const SOLE_SERVER_PAUSE = { minMs: SEARCH_PAUSE.minMs, maxMs: 240_000 };
/** The longest pause between the dials of a sole URL while a caller waits for a response. */
export const WAITING_PAUSE_MS_MAX = 4_000;
/** Those rounds are forgotten after this long without a search. */
export const SEARCH_MEMORY_MS: number = 2 * SEARCH_PAUSE.maxMs;

/** How many times as long as another server's delay that of the client's own must be. */
const ADVANTAGE = 4;

/**
 * Whether another server is much better than the client's own. When all are slow, none is.
 * @param other Its report. A server without reports is better only than one in an outage.
 */
export function isBetter(other: Delay | undefined, ownDelayMs: number): boolean {
  return ownDelayMs >= (other === undefined ? OUTAGE_DELAY_MS : ADVANTAGE * other.recentMs);
}

/** What a silent server counts as: worse than a member that waits for an election. */
export const SILENT_DELAY_MS: number = ADVANTAGE * USUAL_TOLERANCE.delayMs;

/** The shortest TTL that outlasts a failover. */
const FAILOVER_TTL_SECONDS = 4;

/** How long a short lease's holder waits for a ping's response: as long as its renewal allows. */
export function bearableSilenceMs(ttlSeconds: number): number {
  const spareMs = 1_000 * Math.max(0, ttlSeconds - FAILOVER_TTL_SECONDS);
  return SHORT_LEASE_SILENCE_MS + spareMs * (1 - 1 / RENEWALS_PER_TTL);
}
