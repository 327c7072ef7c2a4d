import type { SliceScheduler } from "../base/slice_scheduler.ts";
import type { Served } from "./contract.ts";
import type { OnInternalError } from "./errors.ts";
import type { BodyIntake } from "./gateway/body_intake.ts";
import type { Logins } from "./auth/logins.ts";
import type { Metrics } from "./metrics/metric.ts";
import type { Health } from "./probes.ts";
import type { Host } from "../backend/backend.ts";

/** The part of `Logins` that protocols use. */
export type CallerResolver = Pick<Logins, "isAuthEnabled" | "callerOf" | "requireAuthenticated">;

/** What every protocol needs from the member or read replica that it serves. */
export interface ServedApi {
  /** All calls and their methods. */
  readonly served: readonly Served[];
  /** Runs work that takes more than a few milliseconds. */
  readonly slices: SliceScheduler;
  readonly logins: CallerResolver;
}

/** The services that a `ServingStack` serves: a member's or a read replica's. */
export interface ServiceSet extends ServedApi {
  readonly host: Host;
  readonly onInternalError: OnInternalError;
  /** Ends all streams and rejects new ones. */
  close(): void;
}

/** Services that also support the HTTP protocols. */
export interface HttpServiceSet extends ServiceSet {
  readonly intake: BodyIntake;
  readonly health: Health;
  readonly metrics: Metrics;
  readonly kvConnect: { route(path: string, request: Request): Promise<Response> };
}
