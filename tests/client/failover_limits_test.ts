/** The limits that decide failover belong to several layers. These are their relations. */
import { assertLess, assertLessOrEqual } from "@std/assert";
import { UPLOAD_EXCUSE_MS_MAX } from "../../src/backend/member/delay_meter.ts";
import { DEFAULT_TIMING, requestTimeoutMs } from "../../src/backend/member/options.ts";
import { DELAY_CHECK_MS, delayOf } from "../../src/base/delay.ts";
import * as limits from "../../src/client/limits.ts";
import {
  SHORT_LEASE_TOLERANCE,
  USUAL_TOLERANCE,
} from "../../src/client/transport/better_server.ts";

/** The longest wait of docs/operate/guarantees.md. */
const PROMISED_MS = 5_000;
const ELECTION_MS_MAX = 2 * DEFAULT_TIMING.electionTimeoutMs;

/** The time from the start of a renewal until its holder gives up the lock. */
const renewalMs = (ttlSeconds: number) => 1_000 * ttlSeconds * (1 - 1 / limits.RENEWALS_PER_TTL);
const moveMs = ({ delayMs, proofMs }) =>
  delayMs + DELAY_CHECK_MS + 2 * limits.IDLE_CHECK_MS + proofMs;
const SILENT_FAILOVER_MS = limits.PING_MS + limits.RESPONSE_TIMEOUT_MS + 3 * limits.IDLE_CHECK_MS;

Deno.test("A client leaves a silent or delayed server within the promised time", () => {
  assertLess(SILENT_FAILOVER_MS, PROMISED_MS);
  assertLess(UPLOAD_EXCUSE_MS_MAX + moveMs(USUAL_TOLERANCE), PROMISED_MS);
});

Deno.test("The promised time fails no call and loses no lease that is not short", () => {
  assertLess(PROMISED_MS, requestTimeoutMs(DEFAULT_TIMING, 0));
  assertLess(PROMISED_MS, limits.DEADLINE_MS);
  assertLess(PROMISED_MS, renewalMs(limits.SHORT_LEASE_SECONDS_MAX + 1));
  assertLess(limits.SHORT_LEASE_SECONDS_MAX, limits.TTL_SECONDS);
});

Deno.test("A TTL of 4 s outlasts an election and a move", () => {
  const silenceMs = limits.PING_MS + limits.SHORT_LEASE_SILENCE_MS;
  assertLess(moveMs({ ...SHORT_LEASE_TOLERANCE, delayMs: silenceMs }), renewalMs(4));
  assertLess(moveMs(SHORT_LEASE_TOLERANCE), renewalMs(4));
  assertLess(ELECTION_MS_MAX + DELAY_CHECK_MS + SHORT_LEASE_TOLERANCE.proofMs, renewalMs(4));
});

Deno.test("An ordinary election starts no search, and rounding delays none", () => {
  assertLessOrEqual(ELECTION_MS_MAX, USUAL_TOLERANCE.delayMs);
  for (const { delayMs } of [USUAL_TOLERANCE, SHORT_LEASE_TOLERANCE]) {
    assertLessOrEqual(delayMs, delayOf(delayMs, 0).currentMs);
  }
});
