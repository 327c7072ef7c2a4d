import type { Mutant } from "./mutant_source.ts";

const LINKS = "simulator/bad_links_test.ts";
const SEARCH = "simulator/server_search_test.ts";

/** Bugs in the replacement of a badly connected leader, and in the moves of clients. */
export const FAULTY_MEMBER_MUTANTS: readonly Mutant[] = [
  {
    name: "faulty member: followers vote during a slow leader's lease",
    file: "backend/member/links/slow_leader.ts",
    search: "if (!this.#trips.mayHaveLease) raft.reportGone",
    replace: "raft.reportGone",
    caughtBy: [LINKS, "Followers without lease reads also wait"],
  },
  {
    name: "faulty member: an old report still makes a follower leave its leader",
    file: "backend/member/links/slow_leader.ts",
    search: " && this.#context.nowMs() < this.#reported.untilMs",
    replace: "",
    caughtBy: [LINKS, "long after its report"],
  },
  {
    name: "faulty member: a delayed read replica sends no progress",
    file: "host/read_replica/split_watch.ts",
    search: "this.#local?.notifyProgress?.();",
    replace: "",
    caughtBy: [SEARCH, "A quiet watch leaves a read replica"],
  },
  {
    name: "faulty member: followers vote during the lease of a leader that seems gone",
    file: "core/raft/node.ts",
    search: 'if (this.#state.settings.readMode !== "lease") scheduleFastFailover',
    replace: "scheduleFastFailover",
    caughtBy: ["core/raft/election_test.ts", "ignores reportGone() with lease reads"],
  },
  {
    name: "faulty member: simultaneous campaigns split the vote",
    file: "core/raft/election.ts",
    search: "givesWayTo(state, from)",
    replace: "false",
    caughtBy: ["core/raft/election_test.ts", "splits no vote"],
  },
  {
    name: "faulty member: a new leader inherits the last one's lack of a lease",
    file: "backend/member/links/leader_trips.ts",
    search: "this.mayHaveLease = true;",
    replace: "",
    caughtBy: [LINKS, "the lease of a new leader"],
  },
  {
    name: "faulty member: a member's delay ignores its leader's commit index",
    file: "backend/member/loop.ts",
    search: "Math.max(raft.lastIndex, this.#inbox.leaderCommit)",
    replace: "raft.lastIndex",
    caughtBy: [LINKS, "has yet to receive"],
  },
  {
    name: "faulty member: a member's delay omits its queue",
    file: "backend/member/loop.ts",
    search: "oldest.queuedMs ?? ",
    replace: "",
    caughtBy: ["simulator/faulty_member_test.ts", "Clients stay within their bounds"],
  },
  {
    name: "faulty member: a pause counts as a bad link",
    file: "backend/member/links/leader_trips.ts",
    search: "if (this.silentMs >= this.#timeoutMs / 2) return;",
    replace: "",
    caughtBy: [LINKS, "A pause of the leader"],
  },
  {
    name: "faulty member: an idle follower pings",
    file: "backend/member/links/leader_trips.ts",
    search: "if (this.#isDataOutstanding)",
    replace: "if (true)",
    caughtBy: [LINKS, "Idle members"],
  },
  {
    name: "faulty member: copies of heartbeats are no sign of a backlog",
    file: "net/peer/peer_mesh.ts",
    search: "known.inflow.backlogSigns++;",
    replace: ";",
    caughtBy: [LINKS, "Idle followers"],
  },
  {
    name: "faulty member: a leader is replaced without a probe",
    file: "backend/member/links/slow_leader.ts",
    search: "[32_768, 524_288]",
    replace: "[0]",
    caughtBy: ["simulator/regions_test.ts", "A backlog of 12 s"],
  },
  {
    name: "faulty member: a reset resends nothing",
    file: "backend/member/loop.ts",
    search: "this.forwarding.onRerouted(peer, this.#parts.options.clock.nowMs());",
    replace: "",
    caughtBy: [LINKS, "connection is reset"],
  },
  {
    name: "faulty member: a silent connection takes new messages",
    file: "net/peer/peer_mesh.ts",
    search: "avoidsAccepted ? dialled :",
    replace: "",
    caughtBy: [LINKS, "stops sending on a dead"],
  },
  {
    name: "faulty member: a client moves to any server",
    file: "client/transport/better_server.ts",
    search: "ADVANTAGE * other.recentMs",
    replace: "0",
    caughtBy: [SEARCH, "no member has a quorum"],
  },
  {
    name: "faulty member: a client moves to another cluster",
    file: "client/transport/server_search.ts",
    search: "isSameCluster && ",
    replace: "",
    caughtBy: [SEARCH, "another cluster"],
  },
  {
    name: "faulty member: a move abandons any call",
    file: "client/transport/server_search.ts",
    search: " || !mayMove()",
    replace: "",
    caughtBy: [SEARCH, "cannot retry"],
  },
  {
    name: "faulty member: a late error is ignored",
    file: "client/transport/multiplex_transport.ts",
    search: "this.#search.onLateError();",
    replace: ";",
    caughtBy: [SEARCH, "after the deadline"],
  },
];
