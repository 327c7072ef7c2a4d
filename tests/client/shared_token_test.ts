import { assertEquals } from "@std/assert";
import { KvorumError } from "../../src/client/errors.ts";
import { RetryPolicy } from "../../src/client/transport/retry_policy.ts";
import { SharedToken } from "../../src/client/transport/shared_token.ts";
import { TokenSource } from "../../src/client/transport/token_source.ts";
import { ManualClock } from "../support/manual_clock.ts";

Deno.test("SharedToken backs off after rejected logins", async () => {
  const clock = new ManualClock();
  const loginsMs: number[] = [];
  const authenticate = () => {
    loginsMs.push(clock.nowMs());
    return Promise.reject(new KvorumError("UNAUTHENTICATED", "wrong password"));
  };
  const source = TokenSource.of({ user: "ann" }, clock);
  const token = new SharedToken(clock, new RetryPolicy(clock), source, authenticate);
  for (; clock.nowMs() < 10_000; clock.advance(500)) await token.get().catch(() => "refused");
  assertEquals(loginsMs, [0, 1_000, 3_000, 7_000]);
});

Deno.test("SharedToken replaces a dropped token once, and keeps the next", async () => {
  const clock = new ManualClock();
  const busy = new KvorumError("UNAVAILABLE", "too many requests", { retryable: true });
  const denied = new KvorumError("UNAUTHENTICATED", "wrong password");
  const results = ["1", "2", busy, busy, denied, "3", denied, "4"];
  const authenticate = () => {
    const result = results.shift() as string | KvorumError;
    return typeof result === "string" ? Promise.resolve(result) : Promise.reject(result);
  };
  const source = TokenSource.of({ user: "ann" }, clock);
  const token = new SharedToken(clock, new RetryPolicy(clock), source, authenticate);
  const next = () => token.get().catch((error) => error);

  const first = token.get();
  assertEquals(await first, "1");
  token.drop("1");
  const second = token.get();
  // A second request reports the same rejected token.
  token.drop("1");
  assertEquals(await second, "2");
  clock.advance(60_000);
  assertEquals(await token.get(), "2");
  token.drop("2");
  assertEquals([await next(), await next(), await next()], [busy, busy, denied]);
  clock.advance(1_000);
  assertEquals(await next(), "3");
  token.drop("3");
  assertEquals(await next(), denied);
  clock.advance(1_000);
  assertEquals(await next(), "4");
  clock.advance(60_000);
  assertEquals(await next(), "4");
});

Deno.test("SharedToken does not keep a failed login because an earlier one succeeded", async () => {
  const clock = new ManualClock();
  const slow = Promise.withResolvers<string>();
  const results = [() => slow.promise, () => Promise.reject(new Error("offline")), () => "third"];
  const source = TokenSource.of({ user: "ann" }, clock);
  const token = new SharedToken(clock, new RetryPolicy(clock), source, () => results.shift()());
  const first = token.get();
  clock.advance(10_000);
  assertEquals(await token.get().catch(({ message }) => message), "offline");
  slow.resolve("first");
  assertEquals([await first, await token.get()], ["first", "third"]);
});
