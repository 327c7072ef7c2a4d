// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/** Helpers for the tests of stores. */
import { withClient as withManualClock } from "../recipes/fixture.ts";

/** Runs a test on a manual clock whose timers without a delay fire automatically. */
export const withClient = (run) =>
  withManualClock(async (fixture) => {
    const ticks = setInterval(() => fixture.client.clock.advance(0));
    await run(fixture).finally(() => clearInterval(ticks));
  });

/** Subscribes as a component does, which sees a state only when it is notified. */
export function mount(store) {
  const shown = { ...store.getSnapshot(), renders: 0, history: [] };
  const unmount = store.subscribe(() => {
    Object.assign(shown, store.getSnapshot()).renders++;
    if (shown.history.at(-1) !== shown.value) shown.history.push(shown.value);
  });
  return Object.assign(shown, { unmount, [Symbol.dispose]: unmount });
}

export const valuesOf = (list) => list.value.map(({ value }) => value);
