/** An operational event of a serverless store, for logging. */
export type StoreEvent =
  /** A database call failed. Requests fail with `UNAVAILABLE` until `databaseRecovered`. */
  | { readonly type: "databaseUnavailable"; readonly error: unknown }
  | { readonly type: "databaseRecovered" }
  /**
   * The database rejects calls or is set up in a way that needs an operator's attention, or
   * `rootPassword` was replaced or has no effect.
   */
  | { readonly type: "databaseWarning"; readonly error: unknown }
  /** Change notifications stopped. The instance polls until it has subscribed again. */
  | { readonly type: "notificationsLost"; readonly error: unknown }
  /** This instance wrote a snapshot and trimmed the log. */
  | { readonly type: "snapshotSaved"; readonly index: number; readonly byteLength: number }
  /** A snapshot or its cleanup failed. No data is lost, and the next snapshot repeats the work. */
  | { readonly type: "snapshotFailed"; readonly error: unknown }
  /** The log was trimmed past this instance, so it reloaded the snapshot at `index`. */
  | { readonly type: "snapshotLoaded"; readonly index: number }
  /** A backup for the option `backup` failed, or its destination is unusable. It is retried. */
  | { readonly type: "backupFailed"; readonly error: Error }
  /** A scoped token's write found no space. At most one is reported in 10 s. */
  | { readonly type: "tokenRefused"; readonly error: Error }
  /** A request hit a bug. Its client received "internal error". */
  | { readonly type: "internalError"; readonly error: unknown }
  /** The instance stopped permanently. */
  | { readonly type: "failed"; readonly error: Error };
