import { assertEquals } from "@std/assert";
import { KvorumError } from "../../src/client/errors.ts";
import { RetryPolicy } from "../../src/client/transport/retry_policy.ts";
import { SharedToken } from "../../src/client/transport/shared_token.ts";
import { ManualClock } from "../support/manual_clock.ts";

Deno.test("SharedToken backs off after rejected logins", async () => {
  const clock = new ManualClock();
  const loginsMs: number[] = [];
  const authenticate = () => {
    loginsMs.push(clock.nowMs());
    return Promise.reject(new KvorumError("UNAUTHENTICATED", "wrong password"));
  };
  const login = () => Promise.resolve({ name: "ann", password: "", token: "" });
  const token = new SharedToken(clock, new RetryPolicy(clock, 1), login, authenticate);
  for (; clock.nowMs() < 10_000; clock.advance(500)) await token.get().catch(() => "refused");
  assertEquals(loginsMs, [0, 1_000, 3_000, 7_000]);
});

Deno.test("SharedToken replaces a dropped token once, and needs none while authentication is disabled", async () => {
  const clock = new ManualClock();
  const busy = new KvorumError("UNAVAILABLE", "too many requests", { retryable: true });
  const denied = new KvorumError("UNAUTHENTICATED", "wrong password");
  const off = new KvorumError("FAILED_PRECONDITION", "etcdserver: authentication is not enabled");
  const results = ["1", "2", busy, busy, denied, "3", denied, off];
  const authenticate = () => {
    const result = results.shift() as string | KvorumError;
    return typeof result === "string" ? Promise.resolve(result) : Promise.reject(result);
  };
  const login = () => Promise.resolve({ name: "ann", password: "", token: "" });
  const token = new SharedToken(clock, new RetryPolicy(clock, 1), login, authenticate);
  const next = () => token.get().catch((error) => error);

  const first = token.get();
  assertEquals(await first, "1");
  token.drop(first);
  const second = token.get();
  // A second request reports the same rejected token.
  token.drop(first);
  assertEquals(await second, "2");
  clock.advance(60_000);
  assertEquals(token.get() === second, true);
  token.drop(second);
  assertEquals([await next(), await next(), await next()], [busy, busy, denied]);
  clock.advance(1_000);
  assertEquals(await next(), "3");
  token.drop(token.get());
  assertEquals(await next(), denied);
  clock.advance(1_000);
  assertEquals(await next(), "none");
  clock.advance(60_000);
  assertEquals(await next(), "none");
});

Deno.test("SharedToken does not keep a failed login because an earlier one succeeded", async () => {
  const clock = new ManualClock();
  const slow = Promise.withResolvers<string>();
  const results = [() => slow.promise, () => Promise.reject(new Error("offline")), () => "third"];
  const login = () => Promise.resolve({ name: "ann", password: "", token: "" });
  const token = new SharedToken(clock, new RetryPolicy(clock, 1), login, () => results.shift()());
  const first = token.get();
  clock.advance(10_000);
  assertEquals(await token.get().catch(({ message }) => message), "offline");
  slow.resolve("first");
  assertEquals([await first, await token.get()], ["first", "third"]);
});
