/**
 * The import table: which room of the tree may import which, what platform each stands on, and
 * which packages it may use. The tree is the dependency diagram; this file is the diagram as data.
 *
 * Three checks read it: `check_layers.ts` (the arrows), `check_platforms.ts` (the libraries that a
 * room is type-checked against) and `lint/rooms.ts` (names that a room may not say).
 */

/**
 * What a room may take for granted: the ECMAScript library alone, the APIs that browsers and Deno
 * share, or Deno itself.
 */
export type Platform = "ecmascript" | "web" | "deno";

/** One room: a folder of the tree, or a file that stands alone. */
export interface Room {
  /** What lives there, for the table in CONTRIBUTING.md. */
  readonly holds: string;
  readonly platform: Platform;
  /** Rooms, or single files, that code in this room may import. `base` and `version` go unsaid. */
  readonly mayImport: readonly string[];
  /** Bare specifiers, without subpath, that code in this room may import. */
  readonly packages?: readonly string[];
  /** Whether it takes its time and its chance from its caller alone, so that it can be simulated. */
  readonly isSimulated?: boolean;
}

/** Where the platform's time and chance come in, unless a caller brings others. */
const PLATFORM_TIME = ["src/platform/clock.ts", "src/platform/prng.ts"];

/** What the driver may see of the transport: the seam and its messages, none of the adapters. */
const TRANSPORT_SEAM = ["src/transport/peer_transport.ts", "src/transport/peer_message.ts"];

/**
 * The table, each room after those that it imports. A folder below `src/` that is not in it fails the
 * check, and so does an arrow that no import needs. CONTRIBUTING.md shows it: `deno task rooms`.
 */
export const ROOMS: Readonly<Record<string, Room>> = {
  "src/version.ts": {
    holds: "the version",
    platform: "ecmascript",
    mayImport: [],
  },
  "src/base": {
    holds: "byte strings, varints, checksums, assertions, ids, limits",
    platform: "ecmascript",
    mayImport: [],
  },
  "src/raft": {
    holds: "consensus as a pure state machine",
    platform: "ecmascript",
    mayImport: [],
  },
  "src/proto": {
    holds: "the messages of etcd's API, of peers and of log entries",
    platform: "ecmascript",
    mayImport: [],
  },
  "src/mvcc": {
    holds: "revisions, key index, ranges, compaction, the watch hub",
    platform: "ecmascript",
    mayImport: ["src/proto"],
  },
  "src/lease": {
    holds: "leases as state",
    platform: "ecmascript",
    mayImport: [],
  },
  "src/platform": {
    holds: "the platform's clock and randomness",
    platform: "web",
    mayImport: [],
  },
  "src/channel": {
    holds: "message channels: WebSockets, message ports, memory",
    platform: "web",
    mayImport: [],
    isSimulated: true,
  },
  "src/http2": {
    holds: "HTTP/2 and gRPC framing over byte streams",
    platform: "web",
    mayImport: [],
    isSimulated: true,
  },
  "src/machine": {
    holds: "the replicated state machine",
    platform: "ecmascript",
    mayImport: ["src/mvcc", "src/lease", "src/proto"],
  },
  "src/storage": {
    holds: "the durable log: a journal over a storage medium",
    platform: "web",
    mayImport: ["src/raft", ...PLATFORM_TIME],
  },
  "src/storage/conformance": {
    holds: "the conformance suite for storage adapters",
    platform: "web",
    mayImport: ["src/storage", "src/raft"],
  },
  "src/storage/memory": {
    holds: "in-memory files with fault injection",
    platform: "web",
    mayImport: ["src/storage"],
  },
  "src/storage/indexeddb": {
    holds: "the IndexedDB adapter",
    platform: "web",
    mayImport: ["src/storage"],
    packages: ["idb-keyval"],
  },
  "src/storage/file": {
    holds: "the file log adapter, also for Node and Bun",
    platform: "deno",
    mayImport: ["src/storage"],
  },
  "src/storage/deno_kv": {
    holds: "the Deno KV adapter",
    platform: "deno",
    mayImport: [
      "src/storage",
      "src/storage/file",
    ],
  },
  "src/transport": {
    holds: "the peer protocol",
    platform: "web",
    mayImport: [
      "src/proto/multiplex/numbers.ts",
      "src/proto/multiplex/parts.ts",
      "src/channel",
      "src/raft",
    ],
    isSimulated: true,
  },
  "src/replica": {
    holds: "a Raft member: drives consensus, storage and the state machine",
    platform: "web",
    mayImport: [
      "src/raft",
      "src/mvcc",
      "src/lease",
      "src/proto",
      "src/machine",
      "src/storage",
      ...TRANSPORT_SEAM,
    ],
    isSimulated: true,
  },
  "src/api": {
    holds: "etcd's services: JSON over fetch, WebSocket, gRPC",
    platform: "web",
    mayImport: ["src/channel", "src/replica", "src/machine", "src/mvcc", "src/proto", "src/http2"],
    packages: ["@std/http"],
    isSimulated: true,
  },
  "src/client": {
    holds: "the client and its recipes",
    platform: "web",
    mayImport: ["src/channel", "src/proto", ...PLATFORM_TIME],
    packages: ["npm:croner@11.0.0"],
    isSimulated: true,
  },
  "src/read_replica": {
    holds: "read replicas: live copies of selected keys",
    platform: "web",
    mayImport: [
      "src/platform/web_socket_upgrade.ts",
      "src/channel",
      "src/proto",
      "src/mvcc",
      "src/lease",
      "src/machine",
      "src/raft",
      "src/storage",
      "src/api",
      "src/client",
    ],
    isSimulated: true,
  },
  "src/embedded": {
    holds: "a member embedded in an application",
    platform: "web",
    mayImport: [
      "src/platform/web_socket_upgrade.ts",
      "src/channel",
      "src/raft",
      "src/machine",
      "src/storage",
      "src/transport",
      "src/replica",
      "src/proto",
      "src/api",
      "src/client",
      ...PLATFORM_TIME,
    ],
    isSimulated: true,
  },
  "src/serverless": {
    holds: "a store whose log is a shared database, and its Deno KV adapter",
    platform: "web",
    mayImport: [
      "src/raft/configuration.ts",
      "src/proto",
      "src/mvcc",
      "src/lease",
      "src/machine",
      "src/storage/sqlite_retry.ts",
      "src/replica",
      "src/api",
      "src/client",
      "src/platform",
    ],
    isSimulated: true,
  },
  "src/x509": {
    holds: "X.509 parsing and chain verification",
    platform: "deno",
    mayImport: [],
  },
  "src/serverless/postgres": {
    holds: "the PostgreSQL adapter of a serverless store",
    platform: "deno",
    mayImport: ["src/serverless/database.ts", "src/x509"],
    packages: ["pg"],
  },
  "src/simulator": {
    holds: "deterministic simulation of whole clusters",
    platform: "web",
    mayImport: [
      "src/raft",
      "src/lease",
      "src/mvcc",
      "src/proto",
      "src/machine",
      "src/storage",
      "src/storage/memory",
      "src/transport",
      "src/replica",
      "src/channel",
      "src/api",
      "src/client",
      "src/read_replica",
      "src/embedded/admission.ts",
    ],
  },
  "src/testing": {
    holds: "in-memory and simulated clusters for users' tests",
    platform: "web",
    mayImport: [
      "src/channel",
      "src/api",
      "src/embedded",
      "src/storage/memory",
      "src/transport",
      "src/proto",
      "src/client",
      "src/platform",
      "src/simulator",
    ],
    isSimulated: true,
  },
  "src/server/installation.ts": {
    holds: "the location of the installed files",
    platform: "deno",
    mayImport: [],
  },
  "src/server/flags": {
    holds: "flags, environment variables and configuration files",
    platform: "deno",
    // Flags say how others are set up, and start none of them.
    mayImport: [
      "src/server/installation.ts",
      "src/http2/limits.ts",
      "src/raft/options.ts",
      "src/replica",
      "src/api/signed_tokens.ts",
      "src/api/services/kv_service.ts",
      "src/api/services/watch_service.ts",
    ],
    packages: ["yaml"],
  },
  "src/server/sockets": {
    holds: "sockets and connection limits",
    platform: "deno",
    mayImport: [
      "src/x509/ip_address.ts",
      "src/http2/byte_pipe.ts",
      "src/storage/file/private_files.ts",
    ],
  },
  "src/server/tls": {
    holds: "TLS: certificate files, dialling and listeners",
    platform: "deno",
    mayImport: [
      "src/x509",
      "src/server/flags",
      "src/server/sockets",
      "src/storage/file/durable_files.ts",
    ],
  },
  "src/server/websocket": {
    holds: "WebSocket client and server",
    platform: "deno",
    mayImport: ["src/channel", "src/server/sockets"],
  },
  "src/server/http1": {
    holds: "HTTP/1.1",
    platform: "deno",
    mayImport: [
      "src/server/sockets",
      "src/server/websocket",
      "src/http2/output_buffer.ts",
      "src/api/pages/page_guard.ts",
    ],
  },
  "src/server/monitoring": {
    holds: "logging and metrics",
    platform: "deno",
    mayImport: [
      "src/server/flags",
      "src/server/sockets",
      "src/server/tls",
      "src/storage",
      "src/storage/file/private_files.ts",
      "src/http2",
      "src/replica",
      "src/proto",
      "src/api",
    ],
  },
  "src/server/peers": {
    holds: "peer connections and joining a cluster",
    platform: "deno",
    mayImport: [
      "src/channel",
      "src/server/flags",
      "src/server/sockets",
      "src/server/tls",
      "src/server/websocket",
      "src/server/monitoring",
      "src/machine",
      "src/transport",
      "src/replica",
      "src/api",
      "src/embedded",
    ],
  },
  "src/server/secure": {
    holds: "secure bootstrap and invitations",
    platform: "deno",
    mayImport: [
      "src/x509",
      "src/server/flags",
      "src/server/tls",
      "src/server/monitoring",
      "src/storage/file/durable_files.ts",
      "src/proto",
      "src/replica",
      "src/api",
    ],
  },
  "src/server/ports": {
    holds: "client listeners and their access rules",
    platform: "deno",
    mayImport: [
      "src/server/installation.ts",
      "src/server/flags",
      "src/server/sockets",
      "src/server/tls",
      "src/server/websocket",
      "src/server/http1",
      "src/server/monitoring",
      "src/server/secure",
      "src/proto",
      "src/http2",
      "src/machine",
      "src/replica",
      "src/api",
      "src/platform/clock.ts",
    ],
    packages: ["@std/http", "bcryptjs", "jose"],
  },
  "src/server/data": {
    holds: "data directories and snapshot files",
    platform: "deno",
    mayImport: [
      "src/server/flags",
      "src/raft",
      "src/proto",
      "src/machine",
      "src/storage",
      "src/storage/memory",
      "src/storage/deno_kv",
      "src/storage/file",
      "src/replica",
      "src/client",
      "src/serverless",
      "src/serverless/postgres",
    ],
  },
  "src/server/commands": {
    holds: "the client and maintenance commands of `kvorum`",
    platform: "deno",
    mayImport: [
      "src/server/flags",
      "src/server/sockets",
      "src/server/tls",
      "src/server/websocket",
      "src/server/data",
      "src/server/secure",
      "src/platform/clock.ts",
      "src/proto",
      "src/raft",
      "src/machine",
      "src/storage",
      "src/replica",
      "src/client",
      "src/serverless/backup.ts",
    ],
  },
  "src/server": {
    holds: "the server process; `main.ts` is its entry point",
    platform: "deno",
    mayImport: [
      "src/server/installation.ts",
      "src/server/flags",
      "src/server/sockets",
      "src/server/tls",
      "src/server/monitoring",
      "src/server/peers",
      "src/server/secure",
      "src/server/ports",
      "src/server/data",
      "src/server/commands",
      "src/storage",
      "src/storage/file/durable_files.ts",
      "src/replica",
      "src/api",
      "src/client",
      "src/read_replica",
      ...PLATFORM_TIME,
      "src/serverless",
      "src/machine/own_commands.ts",
      "src/proto/login.ts",
    ],
  },
  "src/browser": {
    holds: "a read replica in a worker, for the tabs of a site",
    platform: "web",
    mayImport: [
      "src/channel",
      "src/platform",
      "src/raft/snapshot.ts",
      "src/mvcc",
      "src/api",
      "src/client",
      "src/read_replica",
      "src/proto",
      "src/storage",
      "src/storage/indexeddb",
    ],
    packages: ["comlink", "idb-keyval"],
  },
  "src/dashboard": {
    holds: "the dashboard and simulation replays",
    platform: "web",
    mayImport: [
      "src/client",
      "src/proto/cluster.ts",
      "src/proto/kv_connect.ts",
      "src/machine/databases/layout.ts",
      "src/browser",
      "src/simulator",
      "src/testing",
      "src/replica",
      "src/transport",
    ],
    packages: ["preact", "uplot"],
  },
  "mod.ts": {
    holds: "the package's main export: the client",
    platform: "web",
    mayImport: [
      "src/client",
    ],
  },
};

/** Every room may import these. */
const SHARED: readonly string[] = ["src/base", "src/version.ts"];

/** These folders see Kvorum as a stranger does: only through the `exports` of `deno.json`. */
export const STRANGERS: readonly string[] = ["demo"];

/** The room that `path` (relative to the root, with slashes) belongs to: the longest that fits. */
export function roomOf(path: string): string | undefined {
  let found: string | undefined;
  for (const room of Object.keys(ROOMS)) {
    const inside = path === room || path.startsWith(`${room}/`);
    if (inside && (found === undefined || room.length > found.length)) found = room;
  }
  return found;
}

/** Whether code in `room` may import the file `target`, which lives in `targetRoom`. */
export function mayImport(room: string, target: string, targetRoom: string): boolean {
  if (room === targetRoom) return true;
  if (SHARED.includes(targetRoom)) return !SHARED.includes(room);
  const allowed = ROOMS[room].mayImport;
  return allowed.includes(targetRoom) || allowed.includes(target);
}
