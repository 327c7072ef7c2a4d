import type { Mutant } from "./mutant_source.ts";

/** Bugs in sockets and peer connections. */
export const NET_MUTANTS: readonly Mutant[] = [
  {
    name: "a Node.js socket never pauses reading",
    file: "net/sockets/node_socket.ts",
    search: "this.#socket.pause();",
    replace: "",
    caughtBy: ["net/sockets/network_test.ts", "NODE_NETWORK"],
  },
  {
    name: "a Node.js socket never resumes reading",
    file: "net/sockets/node_socket.ts",
    search: "this.#socket.resume();",
    replace: "",
    caughtBy: ["net/sockets/network_test.ts", "NODE_NETWORK"],
  },
  {
    name: "a Node.js socket reports a partial write as complete",
    file: "net/sockets/node_socket.ts",
    search: "resolve(part.length)",
    replace: "resolve(bytes.length)",
    caughtBy: ["net/sockets/network_test.ts", "NODE_NETWORK"],
  },
  {
    name: "a Node.js socket ignores a failed write",
    file: "net/sockets/node_socket.ts",
    search: "error ? reject(error) : ",
    replace: "",
    caughtBy: ["net/sockets/network_test.ts", "NODE_NETWORK"],
  },
  {
    name: "a Node.js socket drops the rest of a chunk",
    file: "net/sockets/node_socket.ts",
    search: "else unread[0] = chunk.subarray(count);",
    replace: "else unread[0] = chunk.subarray(count - 1);",
    caughtBy: ["net/sockets/network_test.ts", "NODE_NETWORK"],
  },
  {
    name: "a Node.js socket reports a reset as the end of the stream",
    file: "net/sockets/node_socket.ts",
    search: "if (this.#failure !== null) throw this.#failure;",
    replace: "",
    caughtBy: [
      "net/sockets/network_test.ts",
      "NodeSocket reports a failure after the unread bytes, not the end of the stream",
    ],
  },
  {
    name: "a Node.js socket closes when its peer stops sending",
    file: "net/sockets/node_network.ts",
    search: "allowHalfOpen: true",
    replace: "allowHalfOpen: false",
    caughtBy: ["net/sockets/network_test.ts", "NODE_NETWORK"],
  },
  {
    name: "writeAll() stops after the first part",
    file: "net/sockets/socket.ts",
    search: "while (sent < bytes.length)",
    replace: "if (sent === 0)",
    caughtBy: ["net/sockets/network_test.ts", "DENO_NETWORK"],
  },
  {
    name: "a silent peer stays connected",
    file: "net/peer/peer_connection.ts",
    search: "#excusedUntilMs >= timing.silenceTimeoutMs",
    replace: "#excusedUntilMs >= Infinity",
    caughtBy: ["net/peer/websocket_test.ts", "times out a connected peer that goes silent"],
  },
  {
    name: "a copy overwrites a waiting large frame",
    file: "net/peer/peer_connection.ts",
    search: "this.#frameOf(this.#writer, messages)",
    replace: "this.#frameOf(this.#queueWriter, messages)",
    caughtBy: ["net/peer/peer_mesh_test.ts", "keeps a waiting large frame intact"],
  },
  {
    name: "the pause after a large frame excuses silence",
    file: "net/peer/peer_connection.ts",
    search: "frame === null ? nowMs : null",
    replace: "nowMs",
    caughtBy: ["net/peer/peer_mesh_test.ts", "beside large frames that arrive promptly"],
  },
  {
    name: "a reassembled frame's checksum is ignored",
    file: "net/peer/peer_connection.ts",
    search: "openFrame(bytes, this.#owner.checksum)",
    replace: "openFrame(bytes, () => new DataView(bytes.buffer).getUint32(0, true))",
    caughtBy: ["net/peer/peer_mesh_test.ts", "of which a part is corrupted or lost"],
  },
  {
    name: "a peer frame's checksum is ignored",
    file: "net/peer/frame.ts",
    search: "checksum(bytes.subarray(4)) !== sum",
    replace: "false",
    caughtBy: [
      "net/peer/peer_codec_test.ts",
      "decodeMessagesFrame() detects a flipped bit, and a truncated or extended frame",
    ],
  },
];
