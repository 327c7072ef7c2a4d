import type { KvorumClient } from "../../../client/client.ts";
import { runWhileHeld } from "../../../client/recipes/sessions/hold.ts";
import { HoldOffError } from "../../../client/recipes/sessions/hold_off.ts";
import { isAtFront, type QueueEntry } from "../../../client/recipes/locks/queue_wait.ts";
import type { Run, ScheduleOptions } from "../../../extras/schedules/schedule.ts";
import type { Session } from "../../../client/recipes/sessions/session.ts";
import { checkScheduleOptions, Timetable } from "../../../extras/schedules/timetable.ts";
import { linkSignals } from "../../../client/calls/signals.ts";
import { type Budget, HANDLER_MS_MAX, unlessHung } from "./budget.ts";
import type { DeclaredTask } from "./object_tasks.ts";

/**
 * A schedule that runs from the alarm. It shares its lock and its key with the client's `schedule`.
 */
export class ScheduleTask implements DeclaredTask {
  readonly name: string;
  readonly runsHandlers = true;
  readonly awaitsExpiry = false;
  dueMs = Infinity;
  readonly #key: string;
  readonly #options: Omit<ScheduleOptions, "signal">;
  readonly #handler: (run: Run) => void | Promise<void>;

  /** @throws {TypeError} if an option is invalid */
  constructor(
    name: string,
    options: Omit<ScheduleOptions, "signal">,
    handler: (run: Run) => void | Promise<void>,
  ) {
    checkScheduleOptions(name, options);
    this.name = `schedule ${name}`;
    this.#key = name;
    this.#options = options;
    this.#handler = handler;
  }

  /** Only a run changes the time, and a run by another process only postpones it. */
  async refresh(client: KvorumClient): Promise<void> {
    const { dueMs, nowMs } = await new Timetable(client, this.#key, this.#options).read({});
    this.dueMs = dueMs ?? nowMs;
  }

  async run(client: KvorumClient, budget: Budget): Promise<boolean> {
    const { clock } = client;
    const { ttlSeconds } = this.#options;
    const timetable = new Timetable(client, this.#key, this.#options);
    const handler = (run: Run) => {
      budget.spend();
      return unlessHung(clock, () => this.#handler(run));
    };
    let holder: Session | null = null;
    const acquire = async (session: Session, entry: QueueEntry, signal: AbortSignal) => {
      if (await isAtFront(session, entry, signal)) holder = session;
    };
    const options = ttlSeconds === undefined ? {} : { ttlSeconds };
    await runWhileHeld(client, this.#key, options, { waits: false, acquire }, async (held) => {
      while (holder !== null) {
        const limited = linkSignals(held.signal);
        const timer = clock.after(HANDLER_MS_MAX, () => limited.abort());
        try {
          const own = { ...held, signal: limited.signal };
          if (await timetable.runNext(holder, own, handler) > 0) return;
        } finally {
          timer.stop();
          limited.release();
        }
      }
    }).catch((error) => {
      if (!(error instanceof HoldOffError)) throw error;
    });
    await this.refresh(client);
    // Otherwise another process holds the lock, or did before it crashed.
    return holder !== null || this.dueMs > clock.wallMs();
  }
}
