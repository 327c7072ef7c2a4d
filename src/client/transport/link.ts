import type { Stoppable } from "../../base/clock.ts";
import type { KvorumError } from "../errors.ts";
import type { Connection } from "./connection.ts";

/**
 * The state of a `MultiplexTransport`. It goes from "dialling" through "logging in" to "ready".
 * After a loss it is "backing off", or "denied" and then "resting" if it was rejected.
 */
export type Link =
  | { readonly is: "dialling"; readonly connection: Connection }
  | LoggingIn
  | { readonly is: "ready"; readonly connection: Connection; hasExpired: boolean }
  /** The timer dials. */
  | { readonly is: "backing off"; readonly timer: Stoppable }
  /** Calls fail at once until the timer ends. */
  | { readonly is: "denied"; readonly timer: Stoppable; readonly denial: KvorumError }
  /** The next call dials. */
  | { readonly is: "resting" }
  | { readonly is: "closed"; readonly denial: KvorumError };

/** Calls wait, because the server treats the connection as anonymous. */
export interface LoggingIn {
  readonly is: "logging in";
  readonly connection: Connection;
  readonly login: AbortController;
  /** Set if the server rejects the login, just before the connection is closed. */
  rejection?: KvorumError;
}
