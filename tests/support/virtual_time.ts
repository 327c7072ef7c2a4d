import { nextTick } from "node:process";
import type { Stoppable } from "../../src/base/clock.ts";
import { ManualClock } from "./manual_clock.ts";

/** Waits until no microtask is left, however long the chains of promises are. No timer fires. */
export function settle(): Promise<void> {
  // A tick that a microtask requests runs after all other microtasks.
  return new Promise((resolve) => queueMicrotask(() => nextTick(resolve)));
}

/** Follows a promise, so that a test can assert that it is still pending. */
export function track(promise: Promise<unknown> | null): { state: string; value: unknown } {
  const outcome = { state: "pending", value: undefined as unknown };
  Promise.resolve(promise).then(
    (value) => Object.assign(outcome, { state: "resolved", value }),
    (value) => Object.assign(outcome, { state: "rejected", value }),
  );
  return outcome;
}

/** A manual clock that lets promises run before and after each advance. */
export class VirtualTime extends ManualClock {
  async pass(ms: number): Promise<void> {
    await settle();
    this.advance(ms);
    await settle();
  }
}

/** Puts the global timers and clocks on virtual time, until the result is disposed. */
export function replaceTimers(): VirtualTime & Disposable {
  const clock = new VirtualTime();
  const real = { setTimeout, clearTimeout };
  const { now } = Date;
  Object.assign(globalThis, {
    setTimeout: (fn: () => void, ms: number) => clock.after(ms, fn),
    clearTimeout: (timer?: Stoppable | number) =>
      typeof timer === "object" && timer?.stop ? timer.stop() : real.clearTimeout(timer as number),
  });
  Date.now = () => clock.wallMs();
  performance.now = () => clock.nowMs();
  return Object.assign(clock, {
    [Symbol.dispose]() {
      Object.assign(globalThis, real);
      Date.now = now;
      Reflect.deleteProperty(performance, "now");
    },
  });
}
