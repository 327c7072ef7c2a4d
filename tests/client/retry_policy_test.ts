import { assertEquals, assertInstanceOf } from "@std/assert";
import { errorFromStatus, OutcomeUnknownError } from "../../src/client/errors.ts";
import { RetryPolicy } from "../../src/client/transport/retry_policy.ts";
import { ManualClock } from "../support/manual_clock.ts";

const UNAVAILABLE = 14;

function afterFailure(retry, message) {
  const call = { method: { retry }, deadlineAtMs: 1_000, attemptsInDoubt: 1, failures: 0 };
  return new RetryPolicy(new ManualClock()).afterFailure(
    call,
    errorFromStatus(UNAVAILABLE, message),
    true,
  );
}

Deno.test("RetryPolicy retries reads and identified writes, and nothing else", () => {
  assertEquals(afterFailure("always", "etcdserver: request timed out"), 20);
  assertEquals(afterFailure("identified", "etcdserver: request timed out"), 20);
  assertInstanceOf(afterFailure("never", "etcdserver: request timed out"), OutcomeUnknownError);
});

Deno.test("RetryPolicy reports a rejected membership change as a definite failure", () => {
  const { name, message } = afterFailure("never", "etcdserver: unhealthy cluster");
  assertEquals([name, message], ["KvorumError", "etcdserver: unhealthy cluster"]);
});
