/**
 * Rare combinations of events in which bugs are likely. Runs count those that they reach, and the
 * coverage-guided search selects seeds by them.
 */
export const SITUATIONS = [
  "a read index request is retried",
  "a read index response arrives after the retry",
  "a read index response reaches the next process",
  "a partitioned leader receives a read",
  "two members lead at once",
  "a follower leaves a badly connected leader",
  "leadership is transferred",
  "leadership is transferred twice in quick succession",
  "a leader is elected in a joint configuration",
  "a log is truncated",
  "a snapshot is sent in a joint configuration",
  "a snapshot is installed after the members have changed",
  "a snapshot comes in many pieces",
  "a snapshot's sender changes on the way",
  "a process ends while it fetches a snapshot",
  "a watch begins where the past is compacted",
  "a retried write gets its stored result",
  "a key leaves a lease right before its end",
] as const;
/** One of {@linkcode SITUATIONS}. */
export type Situation = typeof SITUATIONS[number];
