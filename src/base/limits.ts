/**
 * The base module holds what every other module may use: byte strings, checksums, assertions, IDs,
 * the `Clock` and `Prng` interfaces, and the `SliceScheduler` for long-running work.
 *
 * This file has the limits that several modules share; a limit with one user is defined there.
 * Every limit's name ends in `_MAX` and has its reason beside it, so `grep -r _MAX src` finds them
 * all.
 */

/** The default for the largest request: etcd's `--max-request-bytes`. */
export const REQUEST_BYTES_MAX = 1_572_864;
/**
 * The highest value of `--max-request-bytes`. Peers and storage accept this much regardless of the
 * local flag. At twice this size, copying and checksumming a request was measured to block a member
 * for an election timeout.
 */
export const REQUEST_BYTES_LIMIT: number = 32 * 1_048_576;
/** etcd's allowance for a message's framing, on top of the request. */
export const REQUEST_OVERHEAD_BYTES = 524_288;
/** The most operations in one transaction, compares counted separately: etcd's `--max-txn-ops`. */
export const TXN_OPERATIONS_MAX = 128;

/** The highest setting of that limit. Applying a longer transaction would delay heartbeats. */
export const TXN_OPERATIONS_LIMIT = 10_000;
/**
 * Nested messages and strings in one request. Far above real requests; decoding them takes 50 ms.
 */
export const REQUEST_MESSAGES_MAX = 200_000;
/** Fields and values in one JSON message. Parsing them takes up to 100 ms. */
export const JSON_PARTS_MAX = 200_000;
/**
 * Operations in nested transactions, each counted once per enclosing transaction. etcd has no such
 * limit: a request of its maximum size can keep it busy for minutes.
 */
export const TXN_NESTED_OPERATIONS_MAX = 10_000;
/**
 * Units of work in one write: two million keys compared, or a quarter of a million deleted. All
 * members apply it at the same time without yielding, for up to 500 ms, and must not miss
 * heartbeats. etcd has no such limit.
 */
export const WRITE_UNITS_MAX = 2_097_152;
/** Keys from which a lease has an index of its own and is listed in slices. */
export const LARGE_LEASE_KEYS = 1_024;
/** Keys read while a transaction is applied. Larger reads complete afterwards, in slices. */
export const TXN_READ_KEYS_MAX = 256;
/** Keys in one response, however large the heap is: about 200 MB of references. */
export const READ_KEYS_MAX = 4_194_304;
/** Units of work for one read: up to 30 s of CPU time. */
export const READ_UNITS_MAX = 67_108_864;
/** The timeout of sliced work, all of which shares half of the thread. */
export const SLICED_WORK_MS_MAX = 120_000;
/** How long a slow write may wait for admission. Its client has probably timed out by then. */
export const LONG_WRITE_MS_MAX = 5_000;
/**
 * The timeout of a proposal, linearizable read or forwarded call is this plus two election
 * timeouts.
 */
export const REQUEST_TIMEOUT_BASE_MS = 5_000;
/**
 * Added to that timeout per MiB of a proposal, which travels to the leader and on to the followers.
 */
export const REQUEST_TIMEOUT_MS_PER_MIB = 500;
/** Leases live at most this long: etcd's limit, which keeps sums of seconds far from overflow. */
export const LEASE_TTL_SECONDS_MAX = 9_000_000_000;
/**
 * The highest lease clock value: 140,000 years, at which a lease's expiry is still a safe integer.
 */
export const LEASE_CLOCK_MS_MAX = 2 ** 52;
/** The memory of a lease. It counts against the quota, which is the only limit on their number. */
export const LEASE_BYTES = 160;
/** The size of a log entry's batch, unless a single request is larger. */
export const ENTRY_BYTES_MAX = 1_048_576;
/** The entries in one append message, so that heartbeats never wait long behind it. */
export const APPEND_MESSAGE_BYTES_MAX = 1_048_576;
/** Uncommitted proposals. Beyond this, new ones fail with "too many requests". */
export const UNCOMMITTED_BYTES_MAX = 64 * 1_048_576;
/** The largest frame from a peer; larger messages are sent in parts. */
export const PEER_FRAME_BYTES_MAX = 8 * 1_048_576;
/** The largest reassembled peer message: an entry with one request of the maximum size. */
export const PEER_MESSAGE_BYTES_MAX: number = REQUEST_BYTES_LIMIT + 2 * 1_048_576;
/** Bytes queued for a slow peer. Beyond this, messages are dropped and Raft resends them. */
export const PEER_QUEUE_BYTES_MAX = 16 * 1_048_576;
/** Entries applied before the next snapshot is taken: etcd's `--snapshot-count`. */
export const SNAPSHOT_ENTRIES = 10_000;
/** Entries kept behind a snapshot, for followers that lag only slightly. */
export const SNAPSHOT_CATCH_UP_ENTRIES = 5_000;
/** A segment of the revision log is sealed at this size: the unit of snapshots and transfers. */
export const SEGMENT_BYTES = 1_048_576;
/** It is also sealed at this many records, because compacting or restoring it is one step. */
export const SEGMENT_RECORDS_MAX = 3_072;
/**
 * Large JSON messages are encoded in pieces of about this size, 1 to 2 ms each, so that heartbeats
 * continue.
 */
export const JSON_PIECE_BYTES = 262_144;
/** The same for protobuf, which encodes more than twice as fast. */
export const MESSAGE_PIECE_BYTES = 524_288;
/** The largest message that is encoded in one step, such as one batch of a watch's history. */
export const WHOLE_MESSAGE_BYTES_MAX: number = 3 * MESSAGE_PIECE_BYTES;
/**
 * Smaller responses are always encoded at once; larger ones only while the scheduler's budget
 * allows.
 */
export const SMALL_RESPONSE_BYTES_MAX = 65_536;
/**
 * How long a client may stop reading a large message. The message pins store segments, which
 * compaction cannot free until it is sent.
 */
export const RESPONSE_STALL_MS = 60_000;
/**
 * Password hashes that may be queued: enough for a fleet of distinct users that restarts at once.
 */
export const PASSWORDS_WAITING_MAX = 4_096;
/**
 * Watchers that a commit notifies before its response is sent; the others are notified afterwards.
 */
export const WATCHERS_AT_ONCE_MAX = 200;
/**
 * Watches on one stream. The Kubernetes API server has one per resource type, plus one per client
 * of an uncached resource; etcd's proxy has one per watched key.
 */
export const WATCHES_PER_STREAM_MAX = 50_000;
/** Watches on all streams of a member. Each takes 650 bytes, plus its unread events. */
export const WATCHES_MAX = 200_000;
/**
 * The total size of the keys in a member's watches, and separately in its feeds. Each key may be as
 * long as a request.
 */
export const WATCHED_KEYS_BYTES_MAX = 134_217_728;
/** Feeds (read replicas) of one member. Each takes some kilobytes and a file descriptor. */
export const FEEDS_MAX = 50_000;
/** Key ranges that one feed may select. */
export const FEED_INTERVALS_MAX = 1_000;
/** Key ranges of all feeds, where identical selections count once. Each takes 300 bytes. */
export const FEED_INTERVALS_TOTAL_MAX = 200_000;
/** Responses waiting for one watch stream's reader before its watchers fall back to history. */
export const WATCH_QUEUE_RESPONSES_MAX = 128;
/** The same for the size of their events, behind which a new watch's first response waits. */
export const WATCH_QUEUE_BYTES_MAX = 4_194_304;
/** The longest delay that timers support, 24 days. A longer one would fire at once. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** The used share of a quota or a memory limit from which `kvorum doctor` warns. */
export const QUOTA_WARNING_SHARE = 0.8;
/** A storage write that is still pending after this long counts as hung. */
export const HUNG_FSYNC_MS = 5_000;
