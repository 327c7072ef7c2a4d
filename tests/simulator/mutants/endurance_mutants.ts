import type { Mutant } from "./mutant_source.ts";

const SIMULATOR = [
  "simulator/endurance_test.ts",
  "A majority serves crowds, bursts and slow links beside a lasting fault",
] as const;
const HEAP = [
  "endurance/retained_memory_test.ts",
  "stays level over",
] as const;

/** Bugs that need size, time, a slow link or a lasting fault to show. */
export const ENDURANCE_MUTANTS: readonly Mutant[] = [
  {
    name: "a segment refers to the next",
    file: "core/mvcc/revision_log.ts",
    search: "    this.#order.push(segment);\n",
    replace:
      "    Object.assign(this.#order.at(-1) ?? {}, { next: segment });\n    this.#order.push(segment);\n",
    caughtBy: HEAP,
  },
  {
    name: "an idle watch keeps the segment of its last event",
    file: "core/mvcc/watch/response_queue.ts",
    search: "[this.#lastTaken, ...this.#queue",
    replace: "[...this.#queue",
    caughtBy: HEAP,
  },
  {
    name: "unread events keep their segments",
    file: "core/mvcc/watch/watch_stream.ts",
    search: "this.#holdsCompacted = this.#queue.holdsEvents;",
    replace: "",
    caughtBy: [
      "core/mvcc/watch_endurance_test.ts",
      "keeps unread events, but not their compacted segments",
    ],
  },
  {
    name: "each quiet watcher scans the history alone",
    file: "core/mvcc/watch/watch_stream.ts",
    search: "else if (watcher.skipsLeft <= 0) {",
    replace:
      "else if (watcher.skipsLeft <= 0) {\n      watcher.skipsLeft = Infinity;\n    } else if (watcher.skipsLeft < 0) {",
    caughtBy: SIMULATOR,
  },
  {
    name: "watchers read history outside the budget",
    file: "api/services/watch_service.ts",
    search: "this.#sizes, budget",
    replace: "this.#sizes",
    caughtBy: SIMULATOR,
  },
  {
    name: "a watcher joins a scan that has passed its revision",
    file: "core/mvcc/watch/history_scan.ts",
    search: "if (watcher.nextRevision < firstWhole)",
    replace: "if (watcher.nextRevision < 0 * firstWhole)",
    caughtBy: ["core/mvcc/watch_endurance_test.ts", "misses nothing that lies behind a scan"],
  },
  {
    name: "a scan continues behind a compaction",
    file: "core/mvcc/watch/history_scan.ts",
    search: " && this.#main >= this.#store.compactRevision",
    replace: "",
    caughtBy: [
      "core/mvcc/watch_endurance_test.ts",
      "cancels a watch if a compaction overtakes its scan",
    ],
  },
  {
    name: "all watchers share one scan, however far behind",
    file: "core/mvcc/watch/backlog.ts",
    search: "const DISTANCE_FACTOR = 16;",
    replace: "const DISTANCE_FACTOR = Infinity;",
    caughtBy: ["core/mvcc/watch_endurance_test.ts", "does not make a recent watcher wait"],
  },
  {
    name: "a header covers history that is still to come",
    file: "core/mvcc/watch/watch_stream.ts",
    search: "this.#send(watcher, watcher.nextRevision - 1, events)",
    replace: "this.#send(watcher, store.revision, events)",
    caughtBy: [
      "core/mvcc/watch_endurance_test.ts",
      "reports no revision in a header before all its events",
    ],
  },
  {
    name: "a compaction leaves quiet watchers behind",
    file: "core/mvcc/watch/watch_stream.ts",
    search: "watcher.reportedRevision < middle",
    replace: "watcher.reportedRevision < 0 * middle",
    caughtBy: SIMULATOR,
  },
  {
    name: "a late hub answers no progress request",
    file: "core/mvcc/watch/watch_hub.ts",
    search: "return this.isLate ? this.#lateRevision - 1 : this.store.revision;",
    replace: "return this.isLate ? 0 : this.store.revision;",
    caughtBy: [
      "core/mvcc/watch_endurance_test.ts",
      "answers every progress request while it stays late",
    ],
  },
  {
    name: "a stream queues any number of bytes",
    file: "core/mvcc/watch/watch_stream.ts",
    search: "Math.min(WATCH_QUEUE_BYTES_MAX, watchStepBytes)",
    replace: "watchStepBytes",
    caughtBy: ["core/mvcc/watch_endurance_test.ts", "behind a bounded number of bytes"],
  },
  {
    name: "another watch follows a cancelled fragment",
    file: "core/mvcc/watch/response_queue.ts",
    search: "if (at > 0) this.#queue.unshift(...this.#queue.splice(at, 1));",
    replace: "",
    caughtBy: [
      "core/mvcc/watch_endurance_test.ts",
      "follows a fragment with its watch's cancellation",
    ],
  },
  {
    name: "a connection has no window",
    file: "api/websocket/connection.ts",
    search: "if (echoesExactly === true) this.#output.useWindow();",
    replace: "",
    caughtBy: SIMULATOR,
  },
  {
    name: "a large message ignores the window",
    file: "api/websocket/frame_output.ts",
    search: "const PACED_WHOLE_BYTES_MAX = WINDOW_BYTES / 2;",
    replace: "const PACED_WHOLE_BYTES_MAX = WINDOW_BYTES * 8;",
    caughtBy: ["api/websocket/stream_window_test.ts", "bytes share one window, and lose nothing"],
  },
  {
    name: "tiny messages wait behind all events",
    file: "api/websocket/stream_window.ts",
    search: "(isUrgent ? this.#urgent : this.#others).set",
    replace: "this.#others.set",
    caughtBy: ["api/websocket/stream_window_test.ts", "A new watch's response passes the events"],
  },
  {
    name: "a hung disk keeps its watches",
    file: "api/call_context.ts",
    search: " || isDiskHung === true",
    replace: "",
    caughtBy: SIMULATOR,
  },
  {
    name: "a request ends a full stream",
    file: "api/websocket/served_methods.ts",
    search: "if (held.bytesLeft < HELD_REQUEST_BYTES + body.length) {",
    replace: "if (held.bytesLeft < Infinity) {",
    caughtBy: [
      "host/read_replica/split_watch_test.ts",
      "opens a further watch on a stream that is far behind",
    ],
  },
  {
    name: "a read replica awaits the progress of a side without watches",
    file: "host/read_replica/split_watch.ts",
    search: "other !== side && countOf(other) > 0",
    replace: "other !== side && countOf(other) >= 0",
    caughtBy: [
      "host/read_replica/split_watch_test.ts",
      "reports progress after the last watch of one side is cancelled",
    ],
  },
  {
    name: "a read replica mixes other responses among fragments",
    file: "host/read_replica/split_watch.ts",
    search: "this.#fragmented = fragment ? side : null;",
    replace: "",
    caughtBy: [
      "host/read_replica/split_watch_test.ts",
      "sends no other watch's response between two fragments",
    ],
  },
  {
    name: "a read replica reports progress behind its events",
    file: "host/read_replica/split_watch.ts",
    search: "if (isReport(response) && revision < this.#newestRevision) continue;",
    replace: "",
    caughtBy: ["host/read_replica/split_watch_test.ts", "reports no progress behind an event"],
  },
  {
    name: "a read replica's progress overtakes a new watch",
    file: "host/read_replica/split_watch.ts",
    search: "this.#creating.get(other)! + ",
    replace: "",
    caughtBy: ["host/read_replica/split_watch_test.ts", "after the history of a watch"],
  },
  {
    name: "a scan rereads the gap between its watchers",
    file: "core/mvcc/watch/history_scan.ts",
    search: "    this.#skipToOldest();\n",
    replace: "",
    caughtBy: ["core/mvcc/watch_endurance_test.ts", "does not reread the gap"],
  },
  {
    name: "a stream that catches up in a slice wakes no consumer",
    file: "core/mvcc/watch/watch_stream.ts",
    search: "if (wasBehind && this.#unsynced.size === 0) this.#wake();",
    replace: "",
    caughtBy: ["core/mvcc/watch_endurance_test.ts", "wakes its consumer when it catches up"],
  },
  {
    name: "a feed waits behind forwarded watches",
    file: "api/websocket/connection.ts",
    search: '? "in turn" : "urgent"',
    replace: '? "in turn" : "in turn"',
    caughtBy: ["api/websocket/stream_window_test.ts", "A feed passes the events"],
  },
  {
    name: "connections: an idle one keeps its grown buffer",
    file: "api/websocket/connection.ts",
    search: "this.#output.shrink();",
    replace: "",
    caughtBy: ["api/websocket/connection_memory_test.ts", "buffer of a large response"],
  },
  {
    name: "connections: shrinking drops a frame",
    file: "api/websocket/frame_output.ts",
    search: "hasItems(this.#writer) || this.#writer.target",
    replace: "this.#writer.target",
    caughtBy: ["api/websocket/connection_memory_test.ts", "not sent yet"],
  },
  {
    name: "connections: a closed WebSocket stays in memory",
    file: "net/http1/server.ts",
    search: "this.#upgraded.delete(socket);",
    replace: "",
    caughtBy: ["api/websocket/connection_memory_test.ts", "a closed WebSocket"],
  },
  {
    name: "connections: they take the spare descriptors",
    file: "net/sockets/connection_limit.ts",
    search: "this.#count + step",
    replace: "this.#count + wanted",
    caughtBy: ["net/sockets/connection_limit_test.ts", "leaves the spare"],
  },
  {
    name: "connections: small events pass the window without a limit",
    file: "api/websocket/stream_window.ts",
    search: "this.#passedBytes < RESERVE_BYTES",
    replace: "true",
    caughtBy: ["api/websocket/stream_window_test.ts", "up to a limit"],
  },
];
