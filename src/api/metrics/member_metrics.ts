import { refusedWriteCount } from "../quota/refusal_reports.ts";
import { formatId, NO_MEMBER } from "../../base/ids.ts";
import { LEVEL } from "../../base/level.ts";
import { VERSION } from "../../version.ts";
import { ETCD_CLUSTER_VERSION, ETCD_SERVER_VERSION } from "../etcd_version.ts";
import type { Backend } from "../../backend/backend.ts";
import { counterOf, doublings, gauge, gauges, Histogram, type Metric } from "./metric.ts";
import { alarmName, AlarmType } from "../../proto/maintenance.ts";
import type { OperationCounts } from "../../core/mvcc/store_view.ts";
import { grantedLeaseCount } from "../../core/lease/restore_lease.ts";

/**
 * The metrics that are read from a backend's state, under etcd's names where the meaning is the
 * same.
 */
export function memberMetrics(backend: Backend): readonly Metric[] {
  return [
    ...serverMetrics(backend),
    ...proposalMetrics(backend),
    ...storeMetrics(backend),
    ...watchMetrics(backend),
    ...leaseMetrics(backend),
  ];
}

function serverMetrics(backend: Backend): readonly Metric[] {
  const { memberId } = backend;
  const one = (name: string, help: string, label: string, value: string) =>
    gauges(name, help, () => [[{ [label]: value }, 1]]);
  return [
    gauge(
      "etcd_server_has_leader",
      "1 if this member knows a leader, otherwise 0.",
      () => Number(backend.leader !== NO_MEMBER),
    ),
    gauge(
      "etcd_server_is_leader",
      "1 if this member is the leader, otherwise 0.",
      () => Number(backend.leader === memberId),
    ),
    gauge(
      "etcd_server_is_learner",
      "1 if this member is a learner, otherwise 0.",
      () => Number(backend.isLearner),
    ),
    gauge(
      "etcd_server_quota_backend_bytes",
      "The storage quota in bytes; +Inf if there is none.",
      () => backend.status().quotaBytes,
    ),
    gauges(
      "etcd_debugging_server_alarms",
      "1 for each active alarm.",
      () =>
        backend.machine.alarms.get(AlarmType.NONE).map((raised) => [{
          server_id: formatId(raised.memberId),
          alarm_type: alarmName(raised.alarm),
        }, 1]),
    ),
    gauge(
      "etcd_debugging_auth_revision",
      "A number that rises with each change to users or roles.",
      () => backend.machine.auth.revision,
    ),
    one("etcd_server_id", "This member's ID, as a label.", "server_id", formatId(memberId)),
    one(
      "etcd_server_version",
      "The etcd version that Kvorum reports to clients, as a label.",
      "server_version",
      ETCD_SERVER_VERSION,
    ),
    one(
      "etcd_cluster_version",
      "The etcd cluster version that Kvorum reports to clients, as a label.",
      "cluster_version",
      ETCD_CLUSTER_VERSION.replace(/\.\d+$/, ""),
    ),
    one("kvorum_release", "The Kvorum version, as a label.", "version", VERSION),
    gauge(
      "kvorum_level",
      "The cluster's feature level, which every member must support.",
      () => backend.machine.level,
    ),
    gauge("kvorum_level_max", "The highest feature level that this member supports.", () => LEVEL),
  ];
}

/** The first two are gauges, as in etcd: a log index is not a count kept by this process. */
function proposalMetrics(backend: Backend): readonly Metric[] {
  return [
    gauge(
      "etcd_server_proposals_committed_total",
      "The index of the last committed Raft log entry.",
      () => backend.status().commitIndex,
    ),
    gauge(
      "etcd_server_proposals_applied_total",
      "The index of the last applied Raft log entry.",
      () => backend.status().appliedIndex,
    ),
    gauge(
      "etcd_server_proposals_pending",
      "Client writes waiting to be committed.",
      () => backend.counts().proposalsPending,
    ),
    counterOf(
      "etcd_server_proposals_failed_total",
      "Client writes that timed out or were rejected before being committed.",
      () => backend.counts().proposalsFailed,
    ),
    counterOf(
      "etcd_server_heartbeat_send_failures_total",
      "Heartbeats that the leader sent more than one heartbeat interval late, summed over " +
        "all peers.",
      () => backend.counts().heartbeatsLate ?? 0,
    ),
    counterOf(
      "etcd_server_slow_apply_total",
      "Log entries that took longer than 100 ms to apply.",
      () => backend.counts().appliesSlow ?? 0,
    ),
    counterOf(
      "kvorum_scoped_writes_refused_total",
      "Writes with scoped tokens that exceeded their quotaBytes, or would have used the " +
        "store's reserve.",
      () => refusedWriteCount(backend),
    ),
    counterOf(
      "kvorum_forwards_resent_total",
      "Batches of writes that this member forwarded again, after a lost connection, a leader " +
        "change or a timeout.",
      () => backend.counts().forwardsResent ?? 0,
    ),
    counterOf(
      "etcd_server_slow_read_indexes_total",
      "Requests to confirm a linearizable read (read index) that timed out and were retried.",
      () => backend.counts().readIndexesSlow,
    ),
    counterOf(
      "etcd_server_read_indexes_failed_total",
      "Linearizable reads that failed.",
      () => backend.counts().readIndexesFailed,
    ),
  ];
}

/** The store's size and activity. etcd has some of these under two names. */
function storeMetrics({ machine }: Backend): readonly Metric[] {
  // Read through `machine` each time: installing a snapshot may replace its parts.
  const operations = (name: string, help: string, key: keyof OperationCounts) =>
    both(name, (full) => counterOf(full, help, () => machine.store.counts[key]));
  return [
    ...both(
      "mvcc_db_total_size_in_bytes",
      (name) =>
        gauge(
          name,
          "Store size in bytes, including history; counts toward the quota.",
          () => machine.bytesTotal,
        ),
    ),
    gauge(
      "etcd_mvcc_db_total_size_in_use_in_bytes",
      "Store size in bytes, without history that is compacted but not yet freed.",
      () => machine.bytesInUse,
    ),
    gauge(
      "etcd_debugging_mvcc_keys_total",
      "Keys in the store.",
      () => machine.store.keyCount,
    ),
    gauge(
      "etcd_debugging_mvcc_current_revision",
      "The store's revision.",
      () => machine.store.revision,
    ),
    gauge(
      "etcd_debugging_mvcc_compact_revision",
      "The revision of the last compaction.",
      () => machine.store.compactRevision,
    ),
    gauge(
      "etcd_debugging_mvcc_total_put_size_in_bytes",
      "Key and value bytes written by puts.",
      () => machine.store.counts.putBytes,
    ),
    ...operations("mvcc_range_total", "Range reads served by this member.", "ranges"),
    ...operations("mvcc_put_total", "Puts applied by this member.", "puts"),
    ...operations("mvcc_delete_total", "Deletes applied by this member.", "deletes"),
    ...operations("mvcc_txn_total", "Transactions applied by this member.", "txns"),
  ];
}

function watchMetrics({ machine }: Backend): readonly Metric[] {
  return [
    gauge(
      "etcd_debugging_mvcc_watch_stream_total",
      "Open watch streams.",
      () => machine.watches.streamCount,
    ),
    gauge(
      "etcd_debugging_mvcc_watcher_total",
      "Active watchers.",
      () => machine.watches.watcherCount,
    ),
    gauge(
      "etcd_debugging_mvcc_slow_watcher_total",
      "Watchers still catching up from history.",
      () => machine.watches.unsyncedCount,
    ),
    counterOf(
      "etcd_debugging_mvcc_events_total",
      "Events sent to watchers.",
      () => machine.watches.takenEventCount,
    ),
    gauge(
      "etcd_debugging_mvcc_pending_events_total",
      "Events waiting to be sent to watchers.",
      () => machine.watches.pendingEventCount,
    ),
  ];
}

/** Lease counts, as applied by this member. */
function leaseMetrics({ machine }: Backend): readonly Metric[] {
  const { counts } = machine.leases;
  return [
    counterOf(
      "etcd_debugging_lease_granted_total",
      "Leases granted.",
      () => counts.granted,
    ),
    counterOf(
      "etcd_debugging_lease_renewed_total",
      "Lease renewals.",
      () => counts.renewed,
    ),
    counterOf(
      "etcd_debugging_lease_revoked_total",
      "Leases revoked or expired.",
      () => counts.revoked,
    ),
    counterOf(
      "etcd_debugging_server_lease_expired_total",
      "Leases expired.",
      () => counts.expired,
    ),
    gauge("kvorum_leases", "Active leases.", () => grantedLeaseCount(machine.leases)),
    gauge(
      "kvorum_journal_bytes",
      "The size of all journals of changes, in bytes.",
      () => machine.journals.usedBytes,
    ),
  ];
}

/** A metric under etcd's current name and its name before 3.4. */
function both(name: string, make: (name: string) => Metric): readonly Metric[] {
  return [make(`etcd_${name}`), make(`etcd_debugging_${name}`)];
}

/** From 0.1 ms to 6.5 s, in doublings: in-memory storage is faster than any disk. */
const BOUNDS_SECONDS: readonly number[] = doublings(0.0001, 17);

/** The histogram of write latency on this member. */
export function writeDurations(): Histogram {
  return new Histogram(
    "kvorum_write_duration_seconds",
    "Time to commit and apply a client write, in seconds.",
    BOUNDS_SECONDS,
  );
}
