/** Keeps a `TestCluster` running while a test framework has replaced the global timers. */
// deno-lint-ignore-file kvorum/simulated -- this is a real clock, which no simulator uses
import type { Clock } from "../base/clock.ts";
import { TIMER_MS_MAX } from "../base/limits.ts";
import { PLATFORM_CLOCK } from "../platform/clock.ts";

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
    return realMs + skippedMs;
  };
}

function testClock(): Clock {
  const [setReal, clearReal] = [original("setTimeout"), original("clearTimeout")];
  const [repeat, stopRepeating] = [original("setInterval"), original("clearInterval")];
  return {
    ...PLATFORM_CLOCK,
    nowMs: timeWithSkips(),
    after(delayMs, fn) {
      if (setTimeout === setReal) return PLATFORM_CLOCK.after(delayMs, fn);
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
      const [real, fake] = [setReal(run, cappedMs), setTimeout(run, cappedMs)];
      return { stop };
    },
    every(periodMs, fn) {
      const timer = repeat(fn, Math.min(periodMs, TIMER_MS_MAX));
      return { stop: () => stopRepeating(timer) };
    },
  };
}

/** Follows real time. A test's fake timers can move it ahead, but cannot stop it or set it back. */
export const TEST_CLOCK: Clock = /* @__PURE__ */ testClock();
