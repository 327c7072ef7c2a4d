/**
 * The protocol between a trial and its clients: `clients.ts`, or `../../go/faults/`.
 *
 * The process gets a `Load` as its argument, and prints a line when all clients are at work. A byte
 * on its input marks the start of the fault. It then prints a `Report`, and exits.
 */

/** The clients that start on each member. Each has its own connections. */
export interface Load {
  readonly urls: readonly string[];
  /** How long the clients start new calls after the fault begins. */
  readonly durationMs: number;
  readonly callers: readonly Caller[];
  /** One lock holder for each of these. */
  readonly ttlSeconds: readonly number[];
}

/** A client that calls at fixed intervals, whether or not its earlier calls have ended. */
export interface Caller {
  /** The writers put the key of this name. The reader and the watchers use the key "small". */
  readonly kind: "small" | "large" | "read";
  readonly intervalMs: number;
  readonly deadlineMs: number;
  readonly valueBytes: number;
}

/** One call. `member` is the index of the member on which its client started. */
export interface Call {
  readonly kind: Caller["kind"];
  readonly member: number;
  readonly startMs: number;
  readonly endMs: number;
  readonly hasFailed: boolean;
  /** The revision of a successful put; otherwise 0. */
  readonly revision: number;
}

/** A client that only watches. */
export interface Watcher {
  readonly member: number;
  readonly hasAllUrls: boolean;
  /** The time at which each revision's event arrived. */
  readonly arrivalsMs: Record<number, number>;
}

/** What the clients saw. All times are on one clock. */
export interface Report {
  readonly faultMs: number;
  readonly endMs: number;
  readonly calls: readonly Call[];
  readonly watchers: readonly Watcher[];
  /** The TTL of each lost lock. */
  readonly lostTtlSeconds: readonly number[];
}
