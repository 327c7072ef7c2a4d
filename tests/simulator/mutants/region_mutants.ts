import type { Mutant } from "./mutant_source.ts";

const READS = "core/raft/read_index_test.ts";
const MESH = "net/peer/peer_mesh_test.ts";
const LINKS = "simulator/regions_test.ts";

/** Bugs in the mechanisms that serve distant members. */
export const REGION_MUTANTS: readonly Mutant[] = [
  {
    name: "a read request counts a learner",
    file: "core/raft/read_index.ts",
    search: "(id) => id === state.id || id === reader)",
    replace: "(id) => id === state.id || id === reader || " +
      "state.configuration.learners.includes(reader))",
    caughtBy: [READS, "but not for a learner"],
  },
  {
    name: "a read request ignores the outgoing voters",
    file: "core/raft/read_index.ts",
    search: "voteResult(state.configuration,",
    replace: "voteResult({ ...state.configuration, outgoing: [] },",
    caughtBy: [READS, "only with both majorities"],
  },
  {
    name: "a read request counts in any term",
    file: "core/raft/step.ts",
    search: "if (term < state.term) stepOutdated",
    replace: 'if (message.type === "readIndex") dispatch(state, message);\n' +
      "else if (term < state.term) stepOutdated",
    caughtBy: [READS, "a request of another term"],
  },
  {
    name: "a read request confirms the open round",
    file: "core/raft/read_index.ts",
    search: "state.reads.gather({ from, context });",
    replace: "state.reads.gather({ from, context });\n" +
      "state.reads.acknowledge(from, state.reads.openRound);",
    caughtBy: [READS, "lets a request confirm no other read"],
  },
  {
    name: "a read request confirms the other reads of its turn",
    file: "core/raft/read_index.ts",
    search: "for (const read of reads.takeGathered()) {\n    if (needsNoRound ||",
    replace: "const all = reads.takeGathered();\nfor (const read of all) {\n" +
      "if (needsNoRound || all.some(({ from }) => isQuorumWith(state, from)) ||",
    caughtBy: [READS, "lets a request confirm no other read"],
  },
  {
    name: "an expired batch stays in the window of proposals",
    file: "backend/member/proposals.ts",
    search: "if (batch.lastDeadlineAtMs <= nowMs) this.#forget(batch);",
    replace: "if (batch.lastDeadlineAtMs <= nowMs) " +
      "this.#forget(batch), this.#inflightBytes += batch.bytes.length;",
    caughtBy: ["backend/member/proposals_test.ts", "counts each failed command once"],
  },
  {
    name: "a slow link gets a large probe again and again",
    file: "core/raft/replication.ts",
    search: " && !progress.hasLargeProbe",
    replace: "",
    caughtBy: [LINKS, "catches up at the speed of its link"],
  },
  {
    name: "a slow link's data is no sign of life",
    file: "net/peer/peer_connection.ts",
    search: "if (bytes.length >= BULK_FRAME_BYTES_MIN) this.#onBulk();",
    replace: "",
    caughtBy: [LINKS, "succeed under one leader"],
  },
  {
    name: "a connection whose pings wait behind the other one's data is closed",
    file: "net/peer/peer_mesh.ts",
    search: "?.excuseSilence(durationMs)",
    replace: "?.excuseSilence(0)",
    caughtBy: [LINKS, "fill a tunnel in both directions"],
  },
  {
    name: "a slow link's sign of life confirms a read round",
    file: "net/peer/signs_of_life.ts",
    search: "to, term, readContext: 0 }",
    replace: "to, term, readContext: 1 }",
    caughtBy: [MESH, "commits and confirms nothing"],
  },
  {
    name: "a slow link delays reads behind its data",
    file: "net/peer/peer_connection.ts",
    search: "this.#copies.onQueued(messages, this.#queue.bytes);",
    replace: "",
    caughtBy: [LINKS, "delays no read and ends no session"],
  },
  {
    name: "a slow link's whole backlog enters the log",
    file: "backend/member/loop.ts",
    search: "() => machine.leases.size > 0",
    replace: "() => false",
    caughtBy: [LINKS, "delays no read and ends no session"],
  },
  {
    name: "a slow link's renewals are abandoned after one interval",
    file: "client/recipes/sessions/session.ts",
    search: "(RENEWALS_PER_TTL - 1) * intervalMs",
    replace: "intervalMs",
    caughtBy: ["client/recipes/sessions/session_test.ts", "take longer than their interval"],
  },
];
