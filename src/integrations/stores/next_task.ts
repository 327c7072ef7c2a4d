import type { Stoppable } from "../../base/clock.ts";
import type { KvorumClient } from "../../client/client.ts";

/** The functions that wait for one timer. */
interface Batch {
  readonly due: Set<() => void>;
  readonly timer: Stoppable;
}

/** By the client's status, which its wrappers share. */
const batches = /* @__PURE__ */ new WeakMap<object, Batch>();

/**
 * Calls a function in the next task, together with the others of the same client.
 *
 * Why: a framework renders between two timers, and would then show half of a transaction.
 */
export function inNextTask({ status, clock }: KvorumClient, run: () => void): Stoppable {
  const batch: Batch = batches.get(status) ?? {
    due: new Set(),
    timer: clock.after(0, () => {
      batches.delete(status);
      for (const each of batch.due) each();
    }),
  };
  batches.set(status, batch);
  batch.due.add(run);
  return {
    stop() {
      batch.due.delete(run);
      if (batch.due.size > 0 || batches.get(status) !== batch) return;
      batch.timer.stop();
      batches.delete(status);
    },
  };
}
