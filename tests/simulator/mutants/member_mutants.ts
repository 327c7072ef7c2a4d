import type { Mutant } from "./mutant_source.ts";

/** Bugs in a member's loop, feature levels and lease clock. */
export const MEMBER_MUTANTS: readonly Mutant[] = [
  {
    name: "writes are accepted over quota",
    file: "backend/member/maintenance/quota.ts",
    search: "if (costBytes === 0) return true;",
    replace: "return true;",
    caughtBy: [
      "backend/member/quota_test.ts",
      "Quota admits writes below its limit, and free ones always",
    ],
  },
  {
    name: "a diverged member serves clients after a restart",
    file: "backend/member/readiness.ts",
    search: "if (checksDataAtStart === true) await",
    replace: "if (checksDataAtStart === undefined) await",
    caughtBy: [
      "backend/member/hash_check_test.ts",
      "Member stops if the startup check finds that its data differs from the majority's",
    ],
  },
  {
    name: "a member that lost its data is admitted",
    file: "host/membership/admission.ts",
    search: "!equalBytes(known, formerId)) return otherStorage(from);",
    replace: "!equalBytes(known, formerId)) return null;",
    caughtBy: [
      "host/membership/admission_test.ts",
      "Admission admits a member only with its published storage ID",
    ],
  },
  {
    name: "a read is served before its index is applied",
    file: "backend/member/read_barriers.ts",
    search: "if (round.index !== null && round.index <= appliedIndex) {",
    replace: "if (round.index !== null && appliedIndex >= 0) {",
    caughtBy: [
      "backend/member/read_barriers_test.ts",
      "ReadBarriers serves each read as soon as its index is applied",
    ],
  },
  {
    name: "reads use Raft's applied index while a snapshot is installed",
    file: "backend/member/loop.ts",
    search: "barriers.serve(this.#applied.index);",
    replace: "barriers.serve(raft.status().applied);",
    caughtBy: [
      "backend/member/applied_state_test.ts",
      "Member.linearize() waits until a received snapshot is installed",
    ],
  },
  {
    name: "a stale read index response confirms a later read",
    file: "backend/member/read_barriers.ts",
    search:
      "if (this.#pendingRound === null || !this.#pendingRound.contexts.includes(context)) return;",
    replace: "if (this.#pendingRound === null) return;",
    caughtBy: [
      "backend/member/read_barriers_test.ts",
      "ReadBarriers accepts a response that arrives after the request was retried",
    ],
  },
  {
    name: "batches from before a restart are taken for current ones",
    file: "backend/member/proposals.ts",
    search: "origin !== this.#origin || incarnation < this.#incarnation",
    replace: "origin !== this.#origin",
    caughtBy: [
      "backend/member/proposals_test.ts",
      "Proposals settles a batch only from its own entry",
    ],
  },
  {
    name: "a saved snapshot claims one entry too many",
    file: "backend/member/loop.ts",
    search: "this.#keeper.save({ index, term,",
    replace: "this.#keeper.save({ index: Math.min(index + 1, raft.commit), term,",
    caughtBy: [
      "backend/member/applied_state_test.ts",
      "a member labels its snapshot with its applied index, not its commit index",
    ],
  },
  {
    name: "a member serves clients before it has caught up",
    file: "backend/member/readiness.ts",
    search: "return barriers.reach(Math.max(commitIndex, recoveredIndex));",
    replace: "return barriers.reach(Math.min(commitIndex, recoveredIndex, 0));",
    caughtBy: [
      "backend/member/applied_state_test.ts",
      "a restarted member is ready only once it has applied the leader's commits",
    ],
  },
  {
    name: "a finished request's bytes are not released",
    file: "backend/member/proposals.ts",
    search: "for (const command of batch.commands) this.#byteLength -= sizeOf(command);",
    replace: "void batch.commands;",
    caughtBy: ["backend/member/proposals_test.ts", "Proposals counts each failed command once"],
  },
  {
    name: "read contexts repeat after a restart",
    file: "backend/member/read_barriers.ts",
    search: "this.#nextContext = (incarnation % 2 ** 20) * CONTEXTS_PER_INCARNATION + 1;",
    replace: "this.#nextContext = 1 + 0 * incarnation * CONTEXTS_PER_INCARNATION;",
    caughtBy: [
      "backend/member/read_barriers_test.ts",
      "ReadBarriers ignores a response to a request from before a restart",
    ],
  },
  {
    name: "a member is dropped before the joint configuration ends",
    file: "backend/member/membership/member_changes.ts",
    search: "const ids = membersOf(configuration);",
    replace: "const ids = [...configuration.voters, ...configuration.learners];",
    caughtBy: [
      "backend/member/reconfiguration_test.ts",
      "a removed leader is replaced promptly, in both read modes",
    ],
  },
  {
    name: "the feature level rises without every member's support",
    file: "backend/member/membership/levels.ts",
    search: "it.level < level",
    replace: "it.level < 0",
    caughtBy: [
      "backend/member/levels_test.ts",
      "Member.reachLevel() fails while any member is down or outdated",
    ],
  },
  {
    name: "a command is proposed before its feature level is reached",
    file: "backend/member/member.ts",
    search: "if (levelOf(kind) > this.machine.level) {",
    replace: "if (levelOf(kind) > this.machine.level + 1) {",
    caughtBy: [
      "backend/member/levels_test.ts",
      "Member.propose() logs no command of a level that a member does not support",
    ],
  },
  {
    name: "a member accepts entries above its feature level",
    file: "backend/member/validation/entry_check.ts",
    search: "if (level > levelMax) throw",
    replace: "if (level > levelMax + 1) throw",
    caughtBy: [
      "backend/member/levels_test.ts",
      "Member.reachLevel() fails while any member is down or outdated",
    ],
  },
  {
    name: "a renewal is acknowledged before it is applied",
    file: "backend/member/member.ts",
    search:
      "return renewedSeconds(await this.propose(CommandKind.LeaseRenew, leaseRenewal(id), options));",
    replace:
      "this.propose(CommandKind.LeaseRenew, leaseRenewal(id), options).catch(() => renewedSeconds);\n    return await Promise.resolve(this.machine.leases.get(id)?.ttlSeconds ?? 0);",
    caughtBy: [
      "backend/member/applied_state_test.ts",
      "Member.renewLease() fails on a leader that cannot commit the renewal",
    ],
  },
  {
    name: "a new leader starts the lease clock at zero",
    file: "backend/member/leases/lease_clock.ts",
    search: "const readingMs = wasLost",
    replace: "const readingMs = isSuccessor ? 0 : wasLost",
    caughtBy: [
      "backend/member/lease_clock_test.ts",
      "LeaseClock of a new leader continues from its last reading",
    ],
  },
  {
    name: "a new leader starts the lease clock at the last stamp",
    file: "backend/member/leases/lease_clock.ts",
    search: "wasLost ? Math.max(this.#readingMs, lastStampMs()) : this.read(nowMs)",
    replace: "isSuccessor ? lastStampMs() : this.read(nowMs)",
    caughtBy: [
      "backend/member/lease_clock_test.ts",
      "LeaseClock of a new leader continues from its last reading",
    ],
  },
  {
    name: "the leader stamps batches with zero",
    file: "backend/member/forwarding.ts",
    search: "index), this.#stampMs())",
    replace: "index), Math.floor(0 * this.#stampMs()))",
    caughtBy: [
      "backend/member/forwarding_test.ts",
      "Forwarding sends a batch to each new leader, and resends it after a timeout",
    ],
  },
  {
    name: "a follower adopts the lease clock of a leader it does not follow",
    file: "backend/member/leases/lease_clock.ts",
    search: "if (term === this.#followedTerm) this.#accept(",
    replace: "if (term > 0) this.#accept(",
    caughtBy: [
      "backend/member/lease_clock_test.ts",
      "LeaseClock adopts a leader's slower clock once its log is a prefix of that leader's",
    ],
  },
  {
    name: "the leader overlooks a request in an unapplied entry",
    file: "backend/retry_screen.ts",
    search: "if (sequences.has(sequence)) return false;",
    replace: "if (sequences.has(sequence)) sequence = -1;",
    caughtBy: [
      "backend/member/retry_test.ts",
      "Member applies a request once if its retry is appended before it is applied",
    ],
  },
  {
    name: "the leader overlooks an evicted request",
    file: "backend/retry_screen.ts",
    search: "this.#identities.recall(identity) !== null || ",
    replace: "",
    caughtBy: [
      "backend/retry_screen_test.ts",
      "AppendScreen withholds a request that was applied and then evicted",
    ],
  },
  {
    name: "a member forwards an old request before it has caught up",
    file: "backend/member/forwarding.ts",
    search: "commands.some(mayBeInEarlierTerm)",
    replace: "[].some(mayBeInEarlierTerm)",
    caughtBy: [
      "backend/member/retry_test.ts",
      "Member applies a held-back request once if the leader has restarted since",
    ],
  },
  {
    name: "a forgotten request counts as new",
    file: "backend/retry_screen.ts",
    search: "return earliestStampMs <= forgottenThroughMs;",
    replace: "return earliestStampMs === -1;",
    caughtBy: [
      "backend/member/retry_test.ts",
      "Member reports an unknown outcome for a retry that is older than its memory",
    ],
  },
  {
    name: "a read is served without checking who owns the storage",
    file: "backend/member/loop.ts",
    search: "this.#ownership.confirmed(() => {",
    replace: "((run) => run())(() => {",
    caughtBy: [
      "backend/member/ownership_test.ts",
      "Member rejects reads and fails once its storage has another owner",
    ],
  },
  {
    name: "a leader is confirmed without checking who owns the storage",
    file: "backend/member/outbox.ts",
    search: "if (needsOwnership(message))",
    replace: "if (false)",
    caughtBy: [
      "backend/member/ownership_test.ts",
      "Member confirms no leader once its storage has another owner",
    ],
  },
  {
    name: "a request that the leader refused counts as appended",
    file: "backend/member/forwarding.ts",
    search: "appended.dropFrom(index);",
    replace: "",
    caughtBy: [
      "backend/member/retry_test.ts",
      "Member applies a request that the leader refused during a failed transfer",
    ],
  },
  {
    name: "a request that was lost in an earlier term counts as appended",
    file: "backend/member/forwarding.ts",
    search: "appended.dropFrom(0);",
    replace: ";",
    caughtBy: [
      "backend/member/retry_test.ts",
      "Member applies the retry of a request that it appended and lost in an earlier term",
    ],
  },
];
