/**
 * Compares `/metrics` with a real etcd's. The metrics that dashboards use must have the same types,
 * and the same values after the same workload.
 */
import { assertEquals } from "@std/assert";
import { LocalCluster } from "../support/local_cluster.ts";
import { lacks } from "../support/programs.ts";

/** Metrics that both must export with the same type. */
const NAMES: readonly string[] = [
  "etcd_cluster_version",
  "etcd_debugging_auth_revision",
  "etcd_debugging_lease_granted_total",
  "etcd_debugging_lease_renewed_total",
  "etcd_debugging_lease_revoked_total",
  "etcd_debugging_mvcc_compact_revision",
  "etcd_debugging_mvcc_current_revision",
  "etcd_debugging_mvcc_db_total_size_in_bytes",
  "etcd_debugging_mvcc_delete_total",
  "etcd_debugging_mvcc_events_total",
  "etcd_debugging_mvcc_keys_total",
  "etcd_debugging_mvcc_pending_events_total",
  "etcd_debugging_mvcc_put_total",
  "etcd_debugging_mvcc_range_total",
  "etcd_debugging_mvcc_slow_watcher_total",
  "etcd_debugging_mvcc_total_put_size_in_bytes",
  "etcd_debugging_mvcc_txn_total",
  "etcd_debugging_mvcc_watch_stream_total",
  "etcd_debugging_mvcc_watcher_total",
  "etcd_debugging_server_lease_expired_total",
  "etcd_disk_wal_fsync_duration_seconds",
  "etcd_mvcc_db_total_size_in_bytes",
  "etcd_mvcc_db_total_size_in_use_in_bytes",
  "etcd_mvcc_delete_total",
  "etcd_mvcc_put_total",
  "etcd_mvcc_range_total",
  "etcd_mvcc_txn_total",
  "etcd_network_client_grpc_received_bytes_total",
  "etcd_network_client_grpc_sent_bytes_total",
  "etcd_server_client_requests_total",
  "etcd_server_has_leader",
  "etcd_server_health_failures",
  "etcd_server_health_success",
  "etcd_server_id",
  "etcd_server_is_leader",
  "etcd_server_is_learner",
  "etcd_server_leader_changes_seen_total",
  "etcd_server_proposals_applied_total",
  "etcd_server_proposals_committed_total",
  "etcd_server_proposals_failed_total",
  "etcd_server_proposals_pending",
  "etcd_server_quota_backend_bytes",
  "etcd_server_read_indexes_failed_total",
  "etcd_server_slow_read_indexes_total",
  "etcd_server_version",
  "grpc_server_handled_total",
  "grpc_server_msg_received_total",
  "grpc_server_msg_sent_total",
  "grpc_server_started_total",
  "process_cpu_seconds_total",
  "etcd_server_heartbeat_send_failures_total",
  "etcd_server_slow_apply_total",
  "os_fd_limit",
  "os_fd_used",
  "process_max_fds",
  "process_open_fds",
  "process_resident_memory_bytes",
  "process_start_time_seconds",
  "process_virtual_memory_bytes",
];

/** Metrics that must grow equally under the same workload. */
const COUNTS: readonly string[] = [
  "etcd_debugging_lease_granted_total",
  "etcd_debugging_lease_renewed_total",
  "etcd_debugging_lease_revoked_total",
  "etcd_debugging_mvcc_delete_total",
  "etcd_debugging_mvcc_events_total",
  "etcd_debugging_mvcc_keys_total",
  "etcd_debugging_mvcc_pending_events_total",
  "etcd_debugging_mvcc_put_total",
  "etcd_debugging_mvcc_range_total",
  "etcd_debugging_mvcc_txn_total",
  "etcd_debugging_mvcc_watch_stream_total",
  "etcd_debugging_mvcc_watcher_total",
  "etcd_mvcc_delete_total",
  "etcd_mvcc_put_total",
  "etcd_mvcc_range_total",
  "etcd_mvcc_txn_total",
  "etcd_server_proposals_failed_total",
  "etcd_server_proposals_pending",
];

const KEY = '"key":"YQ=="';
const REQUESTS: readonly (readonly [path: string, body: string])[] = [
  ["kv/put", `{${KEY},"value":"YQ=="}`],
  ["kv/put", `{"key":"Yg==","prev_kv":true}`],
  ["kv/range", `{${KEY}}`],
  ["kv/range", `{"key":"AA==","range_end":"AA==","serializable":true}`],
  ["kv/deleterange", `{"key":"bm9uZQ=="}`],
  [
    "kv/txn",
    `{"success":[{"request_put":{${KEY}}},{"request_put":{"key":"Yw=="}},` +
    `{"request_range":{${KEY}}},{"request_delete_range":{"key":"Yg=="}}]}`,
  ],
  ["lease/grant", `{"TTL":"100","ID":"7"}`],
  ["lease/grant", `{"TTL":"100","ID":"8"}`],
  ["lease/keepalive", `{"ID":"7"}`],
  ["kv/put", `{"key":"bA==","lease":"7"}`],
  ["lease/revoke", `{"ID":"7"}`],
];

/** Fetches the metrics as text, and their types by name. */
async function metricsOf(url: string): Promise<{ types: Map<string, string>; text: string }> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const types = text.matchAll(/^# TYPE (\S+) (\S+)$/gm);
  return { types: new Map(Array.from(types, ([, name, type]) => [name, type])), text };
}

function countsOf(text: string): number[] {
  return COUNTS.map((name) => Number(new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1]));
}

/** Runs the workload and returns the growth of each counter. */
async function growth(url: string): Promise<[name: string, by: number][]> {
  const before = countsOf((await metricsOf(url)).text);
  const create = '{"create_request":{"key":"AA==","range_end":"AA=="}}';
  const watch = await fetch(`${url}/v3/watch`, { method: "POST", body: create });
  const lines = watch.body!.pipeThrough(new TextDecoderStream()).getReader();
  let received = "";
  const readUntil = async (text: string) => {
    while (!received.includes(text)) received += (await lines.read()).value ?? "";
  };
  await readUntil('"created":true');
  for (const [path, body] of REQUESTS) {
    const response = await fetch(`${url}/v3/${path}`, { method: "POST", body });
    assertEquals([path, response.status], [path, 200]);
    await response.body?.cancel();
  }
  // The last event comes from the revoked lease.
  await readUntil('"type":"DELETE","kv":{"key":"bA=="');
  const after = countsOf((await metricsOf(url)).text);
  await lines.cancel();
  return COUNTS.map((name, i) => [name, after[i] - before[i]]);
}

Deno.test({
  name: "/metrics has etcd's names and types, and counts as etcd does",
  ignore: lacks("etcd"),
  async fn() {
    await using etcd = await LocalCluster.startEtcd();
    await using cluster = new LocalCluster(1, [
      "--storage",
      "memory",
      "--heartbeat-interval",
      "10",
      "--election-timeout",
      "50",
    ]);
    await cluster.start();
    const ours = cluster.members[0].clientUrl;
    const theirs = etcd.clientUrl;
    assertEquals(await growth(ours), await growth(theirs));
    const typesOf = async (url: string) => {
      const { types } = await metricsOf(url);
      return NAMES.map((name) => [name, types.get(name)]);
    };
    assertEquals(await typesOf(ours), await typesOf(theirs));
  },
});
