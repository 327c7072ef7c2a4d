/** The boundaries of the rules that both transports follow. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { KvorumError, offlineError, OutcomeUnknownError } from "../../src/client/errors.ts";
import { ConnectionStatus } from "../../src/client/transport/connection_status.ts";
import { TokenRejectedError } from "../../src/client/transport/login.ts";
import { RetryPolicy } from "../../src/client/transport/retry_policy.ts";
import { TokenSource } from "../../src/client/transport/token_source.ts";
import { WriteWindow } from "../../src/client/transport/write_window.ts";
import { ManualClock } from "../support/manual_clock.ts";

const unavailable = new KvorumError("UNAVAILABLE", "no leader", { retryable: true });
function requestsOf(token) {
  const source = TokenSource.of({ token }, new ManualClock());
  return () => source.request();
}
const logIn = (source) => source.next(new AbortController().signal, () => false);
const write = (fields) => (
  {
    method: { retry: "identified" },
    deadlineAtMs: 1_000,
    attemptsInDoubt: 1,
    failures: 0,
    ...fields,
  }
);

Deno.test("RetryPolicy fails a write at once while offline, unless an earlier attempt was sent", () => {
  const policy = new RetryPolicy(new ManualClock());
  const offline = offlineError("no network");
  assert(policy.afterFailure(write({}), offline, true) === offline);
  assertEquals(policy.afterFailure(write({ failures: 1 }), offline, true), 40);
  assertEquals(policy.afterFailure(write({ deadlineAtMs: 21 }), unavailable), 20);
  assert(
    policy.afterFailure(write({ deadlineAtMs: 20 }), unavailable) instanceof OutcomeUnknownError,
  );
});

Deno.test("WriteWindow stays within 1,000 writes of the oldest unsettled one", () => {
  const window = new WriteWindow();
  for (let sequence = 1; sequence <= 1_000; sequence++) {
    assertEquals(window.begin(), sequence);
    if (sequence > 2) window.settle(sequence);
  }
  assertEquals(window.begin(), 0);
  window.settle(1);
  assertEquals([window.begin(), window.begin()], [1_001, 0]);
});

Deno.test("only the rejected result of a token function is worth another login", async () => {
  const invalid = new KvorumError("UNAUTHENTICATED", "invalid token");
  const denied = new KvorumError("PERMISSION_DENIED", "denied");
  const results = [() => "token", () => Promise.reject(new Error("signed out"))];
  const [fixed, renewable] = ["token", () => results.shift()()].map((token) =>
    TokenSource.of({ token }, new ManualClock())
  );
  await Promise.all([logIn(fixed), logIn(renewable)]);
  assert(fixed.denialOf(invalid) === invalid && renewable.denialOf(denied) === denied);
  const rejection = renewable.denialOf(invalid);
  assertEquals([rejection instanceof TokenRejectedError, rejection.retryable], [true, true]);
  assert(
    new RetryPolicy(new ManualClock()).afterFailure(
      write({ attemptsInDoubt: 0 }),
      rejection,
      false,
    ) === rejection,
  );
  await assertRejects(() => logIn(renewable));
  assert(renewable.denialOf(invalid) === invalid);
});

Deno.test("overlapping calls of a token function share the first result, and later ones do not", async () => {
  const calls = [];
  const next = requestsOf(() => (calls.push(Promise.withResolvers()), calls.at(-1).promise));
  const overlapping = [next(), next()];
  calls[1].resolve("first");
  assertEquals(await Promise.all(overlapping), ["first", "first"]);
  const later = next();
  calls[0].resolve("outdated");
  calls[2].resolve("fresh");
  assertEquals(await later, "fresh");
});

Deno.test("a failed call of a token function fails no other, and ends the sharing", async () => {
  const calls = [];
  const next = requestsOf(() => (calls.push(Promise.withResolvers()), calls.at(-1).promise));
  const [slow, failing] = [next(), next()];
  calls[1].reject(new Error("A refresh is in progress"));
  await assertRejects(() => failing);
  const later = next();
  calls[0].resolve("outdated");
  calls[2].resolve("fresh");
  assertEquals(await Promise.all([slow, later]), ["outdated", "fresh"]);
});

Deno.test("ConnectionStatus emits replaced only between two known clusters", () => {
  const status = new ConnectionStatus(new ManualClock());
  let events = 0;
  status.addEventListener("replaced", () => events++);
  const after = (clusterId) => (status.servedBy(clusterId), events);
  assertEquals([0n, 1n, 0n, 1n, 0n, 2n, 2n].map(after), [0, 0, 0, 0, 0, 1, 1]);
});

Deno.test("ConnectionStatus diagnoses an address every five seconds, and drops a late result", async () => {
  const clock = new ManualClock();
  const status = new ConnectionStatus(clock);
  await status.diagnose("a", new Error("first"));
  clock.advance(4_999);
  await status.diagnose("a", new Error("too soon"));
  status.recordProblem("a", "is vague");
  assertEquals(status.reason, "a failed: first (for 5 s)");
  clock.advance(1);
  await status.diagnose("a", new Error("second"));
  assertStringIncludes(status.reason, "second");
  const late = status.diagnose("b", new Error("late"));
  status.connected("b");
  await late;
  assertStringIncludes(status.reason, "b is connected");
});

Deno.test("TokenSource gives a later call the result of an earlier, slower one", async () => {
  const requests = [Promise.withResolvers<string>(), Promise.withResolvers<string>()];
  let calls = 0;
  const token = requestsOf(() => requests[calls++]?.promise ?? "third");
  const results = [token(), token()];
  requests[0].resolve("first");
  assertEquals(await Promise.all(results), ["first", "first"]);
  requests[1].reject(new Error("too late to matter"));
  assertEquals(await token(), "third");
});
