import { readdirSync, readFileSync } from "node:fs";
import process from "node:process";
import { EventMetrics } from "../../../api/metrics/event_metrics.ts";
import {
  type Cell,
  counterOf,
  doublings,
  gauge,
  gauges,
  Histogram,
  type Metric,
  Metrics,
} from "../../../api/metrics/metric.ts";
import { memberMetrics } from "../../../api/metrics/member_metrics.ts";
import type { Backend } from "../../../backend/backend.ts";
import { formatId, type MemberId } from "../../../base/ids.ts";
import { getOrInsert } from "../../../base/maps.ts";
import { VERSION } from "../../../version.ts";
import type { ConnectionLimit } from "../../../net/sockets/connection_limit.ts";
import { RUNTIME, RUNTIME_VERSION } from "../../runtime/runtime.ts";
import { isSandboxDenial } from "../../runtime/sandbox.ts";
import { DiskMeter } from "./disk_meter.ts";

/** `deno` and `v8` are empty where they do not apply. */
const BUILD_LABELS = {
  version: VERSION,
  deno: RUNTIME === "deno" ? RUNTIME_VERSION : "",
  v8: RUNTIME === "bun" ? "" : process.versions.v8,
  runtime: RUNTIME,
  runtime_version: RUNTIME_VERSION,
};

/** The metrics of one server process. They exist before its backend opens. */
export class ServerMetrics {
  readonly metrics: Metrics = new Metrics();
  /** Must receive the member's events. */
  readonly events: EventMetrics = new EventMetrics();
  readonly disk: DiskMeter = new DiskMeter();
  readonly #roundTrips = new Histogram(
    "etcd_network_peer_round_trip_time_seconds",
    "Round-trip time to each peer, in seconds.",
    doublings(0.0001, 16),
  );
  readonly #sendFailures = this.metrics.counter(
    "etcd_network_peer_sent_failures_total",
    "Messages to each peer that were dropped because the peer was disconnected or its send " +
      "queue was full.",
  );
  readonly #sent = this.metrics.counter(
    "etcd_network_peer_sent_bytes_total",
    "Bytes sent to each peer.",
  );
  readonly #received = this.metrics.counter(
    "etcd_network_peer_received_bytes_total",
    "Bytes received from each peer.",
  );
  readonly #traffic = new Map<MemberId, { readonly sent: Cell; readonly received: Cell }>();

  /** @param connections Counts the connections of all ports. */
  constructor(connections: ConnectionLimit) {
    this.metrics.add(
      ...this.disk.histograms,
      this.#roundTrips,
      gauge(
        "kvorum_disk_pending_write_seconds",
        "How long the oldest unfinished write to the Raft log has waited for the disk, in seconds.",
        () => this.disk.pendingMs / 1_000,
      ),
      gauges(
        "kvorum_build_info",
        "The versions of Kvorum and its runtime, as labels.",
        () => [[BUILD_LABELS, 1]],
      ),
      gauge(
        "kvorum_client_connections",
        "Open client connections on all ports.",
        () => connections.count,
      ),
      ...processMetrics(),
    );
  }

  /** Counts the bytes sent to and received from a peer. */
  countBytes(peer: MemberId, sentBytes: number, receivedBytes: number): void {
    const cells = getOrInsert(this.#traffic, peer, () => ({
      sent: this.#sent.cell({ To: formatId(peer) }),
      received: this.#received.cell({ From: formatId(peer) }),
    }));
    cells.sent.value += sentBytes;
    cells.received.value += receivedBytes;
  }

  /** Counts messages that could not be sent to a peer. */
  countSendFailures(peer: MemberId, count: number): void {
    this.#sendFailures.cell({ To: formatId(peer) }).value += count;
  }

  /** Records one round trip to a peer. */
  observeRoundTrip(peer: MemberId, seconds: number): void {
    this.#roundTrips.series({ To: formatId(peer) }).observe(seconds);
    // A failure count that starts at zero gives rate() its first increase.
    this.countSendFailures(peer, 0);
  }

  /** Adds the metrics of an open backend. */
  follow(backend: Backend): void {
    const { memberId, machine } = backend;
    this.metrics.add(...memberMetrics(backend), ...this.events.metrics(memberId, machine.members));
  }
}

/** Prometheus's standard process metrics, as far as they are available. */
function processMetrics(): readonly Metric[] {
  const startSeconds = Date.now() / 1_000 - performance.now() / 1_000;
  return [
    gauge(
      "process_start_time_seconds",
      "Process start time in seconds since the Unix epoch.",
      () => startSeconds,
    ),
    gauge(
      "process_resident_memory_bytes",
      "Resident memory in bytes.",
      () => process.memoryUsage().rss,
    ),
    counterOf("process_cpu_seconds_total", "User and system CPU time in seconds.", cpuSeconds),
    ...(canReadProc() ? linuxMetrics() : []),
  ];
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000_000;
}

/** Whether `/proc/self` is readable. Deno allows that only with all permissions. */
function canReadProc(): boolean {
  if (process.platform !== "linux") return false;
  try {
    return read("status") !== "";
  } catch (error) {
    if (isSandboxDenial(error) || Object(error).code === "ENOENT") return false;
    throw error;
  }
}

function linuxMetrics(): readonly Metric[] {
  return [
    gauge(
      "process_virtual_memory_bytes",
      "Virtual memory in bytes.",
      () => Number(/^VmSize:\s+(\d+) kB/m.exec(read("status"))?.[1]) * 1_024,
    ),
    gauge("process_open_fds", "Open file descriptors.", openFiles),
    gauge("process_max_fds", "The limit on open file descriptors.", openFilesMax),
    gauge("os_fd_used", "Open file descriptors; the same as process_open_fds.", openFiles),
    gauge(
      "os_fd_limit",
      "The limit on open file descriptors; the same as process_max_fds.",
      openFilesMax,
    ),
  ];
}

function read(name: string): string {
  return readFileSync(`/proc/self/${name}`, "utf8");
}

function openFiles(): number {
  return readdirSync("/proc/self/fd").length;
}

function openFilesMax(): number {
  const text = /^Max open files\s+(\w+)/m.exec(read("limits"))?.[1];
  return text === "unlimited" ? Infinity : Number(text ?? 0);
}

/** The path at which etcd serves Go's `expvar` variables. */
export const DEBUG_VARS_PATH = "/debug/vars";

/** The memory figures of `expvar`. Its `cmdline` is omitted, because flags may contain secrets. */
export function debugVars(): Response {
  const { rss, heapTotal, heapUsed } = process.memoryUsage();
  return Response.json({
    memstats: { Sys: rss, HeapSys: heapTotal, HeapAlloc: heapUsed },
  });
}
