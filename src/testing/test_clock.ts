/** Keeps a `TestCluster` running while a test framework has replaced the global timers. */
// deno-lint-ignore-file kvorum/simulated -- this is a real clock, which no simulator uses
import type { Clock } from "../base/clock.ts";
import { TIMER_MS_MAX } from "../base/limits.ts";
import { PLATFORM_CLOCK } from "../platform/clock.ts";
import { isHidden } from "../platform/page_events.ts";

/**
 * Real time replaces at most this much of a later advance of fake time. A fake clock that advances
 * by itself does so in smaller steps, which therefore do not count twice.
 */
const FAKE_LAG_MS_MAX = 100;

/** A global as it is without fake timers. Those of Vitest and Jest keep the ones they replace. */
function original<K extends keyof typeof globalThis>(name: K): typeof globalThis[K] {
  return Object(setTimeout).clock?.[`_${name}`] ?? globalThis[name];
}

/** Returns a function that reads real time, or fake time while that advances faster. */
function timeWithSkips(): () => number {
  const real = original("performance");
  const realNow = real.now;
  let skippedMs = 0;
  /** The latest fake clock, and the time at which it read zero. */
  let fake = { now: realNow, startMs: 0 };
  return () => {
    const realMs = realNow.call(real);
    const { now } = performance;
    if (now === realNow) return realMs + skippedMs;
    if (now !== fake.now) fake = { now, startMs: realMs + skippedMs };
    skippedMs = Math.max(skippedMs, fake.startMs + performance.now() - realMs);
    const nowMs = realMs + skippedMs;
    fake.startMs = Math.max(fake.startMs, nowMs - performance.now() - FAKE_LAG_MS_MAX);
    return nowMs;
  };
}

function testClock(): Clock {
  const [setReal, clearReal] = [original("setTimeout"), original("clearTimeout")];
  const [repeat, stopRepeating] = [original("setInterval"), original("clearInterval")];
  const defer = original("queueMicrotask");
  return {
    ...PLATFORM_CLOCK,
    defer: (fn) => defer(fn),
    nowMs: timeWithSkips(),
    after(delayMs, fn) {
      const isFaked = setTimeout !== setReal;
      // The platform's clock has a faster way to yield in a hidden page.
      if (!isFaked && isHidden()) return PLATFORM_CLOCK.after(delayMs, fn);
      const clearFake = clearTimeout;
      const stop = () => {
        clearReal(real);
        clearFake(fake);
      };
      const run = () => {
        stop();
        fn();
      };
      const cappedMs = Math.min(delayMs, TIMER_MS_MAX);
      const real = setReal(run, cappedMs);
      const fake = isFaked ? setTimeout(run, cappedMs) : undefined;
      return { stop };
    },
    every(periodMs, fn) {
      const clearFake = clearInterval;
      const cappedMs = Math.min(periodMs, TIMER_MS_MAX);
      // The real interval only stands in for the fake one, so that periods do not count twice.
      let hasFakeRun = false;
      let isDue = false;
      // A synchronous advance counts as one period. Members exchange no messages during it, so a
      // burst of ticks would depose their leader, whose successor restarts every TTL.
      const onFakePeriod = () => {
        hasFakeRun = isDue = true;
        Promise.resolve().then(() => {
          if (!isDue) return;
          isDue = false;
          fn();
        });
      };
      const fake = setInterval === repeat ? undefined : setInterval(onFakePeriod, cappedMs);
      const real = repeat(() => hasFakeRun ? hasFakeRun = false : fn(), cappedMs);
      return {
        stop() {
          isDue = false;
          stopRepeating(real);
          clearFake(fake);
        },
      };
    },
  };
}

/** Follows real time. A test's fake timers can move it ahead, but cannot stop it or set it back. */
export const TEST_CLOCK: Clock = /* @__PURE__ */ testClock();
