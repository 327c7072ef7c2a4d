import type { Clock } from "../../../base/clock.ts";
import type { Prng } from "../../../base/prng.ts";
import type { Engine } from "../engine.ts";
import type { StoreEvent } from "../events.ts";
import type { Freshness } from "./freshness.ts";
import type { GuardedDatabase } from "./guarded_database.ts";
import type { LeaseClock } from "./lease_clock.ts";
import type { LeaseExpiry } from "./lease_expiry.ts";
import type { LogState } from "./log_state.ts";

/** The state of one instance, which all the parts that read and write its log share. */
export interface LogContext {
  readonly database: GuardedDatabase;
  readonly engine: Engine;
  readonly state: LogState;
  readonly leaseClock: LeaseClock;
  readonly leases: LeaseExpiry;
  readonly freshness: Freshness;
  readonly clock: Clock;
  readonly prng: Prng;
  onEvent(event: StoreEvent): void;
  /** Stops the instance. */
  fail(error: unknown): void;
}
