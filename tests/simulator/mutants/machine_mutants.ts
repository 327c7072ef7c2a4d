import type { Mutant } from "./mutant_source.ts";

/** Bugs in the state machine, leases and watches. */
export const MACHINE_MUTANTS: readonly Mutant[] = [
  {
    name: "a snapshot understates its feature level",
    file: "core/state_machine/machine_snapshot.ts",
    search: "writer.byte(level);",
    replace: "writer.byte(2);",
    caughtBy: [
      "core/state_machine/machine_snapshot_test.ts",
      "Machine.restore() restores every part of the machine",
    ],
  },
  {
    name: "a renewal does not extend the lease",
    file: "core/lease/lease_table.ts",
    search: "lease.endsMs = this.#endOf(lease.ttlSeconds);",
    replace: "",
    caughtBy: [
      "core/lease/lease_table_test.ts",
      "LeaseTable.renew() counts from the lease clock, which never decreases",
    ],
  },
  {
    name: "an expiry revokes a lease that was renewed",
    file: "core/state_machine/apply_lease.ts",
    search: "state.leases.isExpired(request.id)",
    replace: "state.leases.has(request.id)",
    caughtBy: [
      "core/state_machine/machine_test.ts",
      "Machine.apply() expires no lease before its deadline on the log's clock",
    ],
  },
  {
    name: "the interval tree keeps a stale maximum after a removal",
    file: "core/mvcc/watch/interval_tree.ts",
    search: "left.right = join(left.right, right);\n    updateMaxEnd(left);",
    replace: "updateMaxEnd(left);\n    left.right = join(left.right, right);",
    caughtBy: [
      "core/mvcc/interval_tree_test.ts",
      "IntervalTree finds exactly the intervals that contain a key",
    ],
  },
  {
    name: "watchers miss changes that arrive in a snapshot",
    file: "core/mvcc/watch/watch_hub.ts",
    search: "if (watcher.nextRevision <= this.store.revision) watcher.stream.fallBehind(watcher);",
    replace: "watcher.nextRevision = this.store.revision + 1;",
    caughtBy: [
      "core/mvcc/watch_stream_test.ts",
      "WatchHub delivers the changes that a snapshot brings",
    ],
  },
  {
    name: "a resumed watch skips its first revision",
    file: "core/mvcc/watch/watch_stream.ts",
    search: "const next = behind ? request.startRevision :",
    replace: "const next = behind ? request.startRevision + 1 :",
    caughtBy: [
      "core/mvcc/watch_stream_test.ts",
      "WatchStream supports past and future start revisions, filters and prevKv",
    ],
  },
  {
    name: "a progress notification overtakes events",
    file: "core/mvcc/watch/watch_stream.ts",
    search: "this.#progressRequests.length === 0 || this.#unsynced.size > 0",
    replace: "this.#progressRequests.length === 0",
    caughtBy: [
      "core/mvcc/watch_stream_test.ts",
      "WatchStream.requestProgress() responds only when every watcher is up to date",
    ],
  },
  {
    name: "a batch is applied twice",
    file: "core/state_machine/machine.ts",
    search: "!this.#proposers.admit(origin, incarnation, number);",
    replace: "!(this.#proposers.admit(origin, incarnation, number) || true);",
    caughtBy: [
      "core/state_machine/machine_test.ts",
      "Machine.apply() advances the lease clock for a duplicate batch, and never rewinds it",
    ],
  },
  {
    name: "a request with an identity is applied twice",
    file: "core/state_machine/command_runner.ts",
    search: "const known = this.#identities.find(identity);",
    replace: "const known = [this.#identities.find(identity)].find(() => false) ?? null;",
    caughtBy: [
      "core/state_machine/machine_test.ts",
      "Machine.apply() returns the original result for a retried request",
    ],
  },
  {
    name: "a snapshot omits the proposer table",
    file: "core/state_machine/machine.ts",
    search: "      this.#proposers,\n      this.identities,",
    replace: "      this.identities,",
    caughtBy: [
      "core/state_machine/machine_snapshot_test.ts",
      "Machine.restore() restores every part of the machine",
    ],
  },
  {
    name: "a snapshot loses a lease",
    file: "core/lease/lease_table.ts",
    search: "this.#leases.set(id, leaseWithoutKeys(",
    replace: "if (i > 0) this.#leases.set(id, leaseWithoutKeys(",
    caughtBy: [
      "core/lease/lease_table_test.ts",
      "LeaseTable.restore() preserves the clock, order, TTLs, deadlines and negative IDs",
    ],
  },
  {
    name: "a restore does not reattach keys to leases",
    file: "core/state_machine/machine.ts",
    search: "for (const { key, lease } of pass.leased) machine.leases.attach(lease, key);",
    replace: "",
    caughtBy: [
      "core/state_machine/machine_snapshot_test.ts",
      "Machine.restore() restores every part of the machine",
    ],
  },
  {
    name: "a revoked lease keeps its keys",
    file: "core/state_machine/apply_lease.ts",
    search: "for (const key of keys) {",
    replace: "for (const key of []) {",
    caughtBy: [
      "core/state_machine/machine_test.ts",
      "Machine.apply() of a revocation deletes the lease's keys in order at one revision",
    ],
  },
  {
    name: "an evicted client's results are still counted",
    file: "core/state_machine/identity_table.ts",
    search: "this.#resultCount -= client.count;",
    replace: "",
    caughtBy: [
      "core/state_machine/identity_table_test.ts",
      "IdentityTable stays within its bounds and restores identically under random operations",
    ],
  },
  {
    name: "a restore keeps the previous result count",
    file: "core/state_machine/identity_table.ts",
    search: "this.#resultCount = 0;",
    replace: "",
    caughtBy: [
      "core/state_machine/identity_table_test.ts",
      "IdentityTable stays within its bounds and restores identically under random operations",
    ],
  },
  {
    name: "a restore abandons a running compaction",
    file: "core/mvcc/store.ts",
    search: "tree, header.scrub);",
    replace: "tree, null);",
    caughtBy: ["core/mvcc/snapshot_test.ts", "MvccStore.restore() resumes a pending compaction"],
  },
  {
    name: "the learner limit is off by one",
    file: "core/state_machine/members.ts",
    search: "return learners < change.learnersMax",
    replace: "return learners <= change.learnersMax",
    caughtBy: [
      "core/state_machine/members_test.ts",
      "MembersTable.apply() limits learners with and without peer URLs separately",
    ],
  },
  {
    name: "revoked leases stay in the expiry queue",
    file: "core/lease/lease_order.ts",
    search: "if (this.#heap.size <= 2 * liveCount + REMOVED_KEPT_MAX) return;",
    replace: "if (this.#heap.size >= 0) return;",
    caughtBy: [
      "core/lease/expiry_queue_test.ts",
      "ExpiryQueue stays bounded under grant and revoke churn",
    ],
  },
  {
    name: "alarms are not sorted",
    file: "core/state_machine/alarms.ts",
    search: "this.#active.sort((a, b) => a.alarm - b.alarm || (a.memberId < b.memberId ? -1 : 1));",
    replace: "",
    caughtBy: [
      "core/state_machine/alarms_test.ts",
      "AlarmTable keeps one alarm per member and type, in a canonical order",
    ],
  },
  {
    name: "an existing member is added again",
    file: "core/state_machine/members.ts",
    search: 'if (this.#members.has(change.id)) return "member exists";',
    replace: "",
    caughtBy: [
      "core/state_machine/members_test.ts",
      "MembersTable.apply() rejects an invalid change with its reason and changes nothing",
    ],
  },
  {
    name: "late watchers skip a revision",
    file: "core/mvcc/watch/watch_hub.ts",
    search: "this.#beginMatch(this.#lateRevision);",
    replace: "this.#lateRevision = 0;",
    caughtBy: [
      "core/mvcc/watch_stream_test.ts",
      "WatchHub resumes or cancels late watchers at a compaction, without gaps",
    ],
  },
  {
    name: "a full queue drops all but the last of several late commits",
    file: "core/mvcc/watch/watch_stream.ts",
    search: "watcher.nextRevision = events[0].kv!.modRevision;",
    replace: "watcher.nextRevision = revision;",
    caughtBy: [
      "core/mvcc/watch_stream_test.ts",
      "WatchHub loses none of several late commits to a full queue",
    ],
  },
  {
    name: "a snapshot header's checksum is ignored",
    file: "core/mvcc/snapshot.ts",
    search: 'throw new CorruptedSnapshotError("header", "wrong checksum");',
    replace: "",
    caughtBy: [
      "core/mvcc/snapshot_test.ts",
      "MvccStore.restore() rejects any corrupted byte and keeps its state",
    ],
  },
  {
    name: "a machine snapshot's checksum is ignored",
    file: "core/state_machine/machine_snapshot.ts",
    search: "crc32(header, 0, 0, end) !== new ByteReader(header, end).uint32()",
    replace: "false",
    caughtBy: [
      "core/state_machine/machine_snapshot_test.ts",
      "Machine.restore() rejects a corrupted snapshot and leaves the machine unchanged",
    ],
  },
  {
    name: "a transaction is not validated before it writes",
    file: "core/mvcc/txn.ts",
    search: "checkPath(store, path, leaseExists, new IntervalTree(), budget, extension)",
    replace: "null",
    caughtBy: [
      "core/mvcc/txn_test.ts",
      "executeTxn() writes nothing if any operation on its path is invalid",
    ],
  },
];
