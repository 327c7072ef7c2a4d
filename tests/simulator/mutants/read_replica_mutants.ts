import type { Mutant } from "./mutant_source.ts";

/** Bugs in change feeds and read replicas. */
export const READ_REPLICA_MUTANTS: readonly Mutant[] = [
  {
    name: "a resumed feed skips its first revision",
    file: "core/mvcc/feed/feed_hub.ts",
    search: "isPast ? group.positionAfter(afterRevision) : null",
    replace: "isPast ? group.positionAfter(afterRevision + 1) : null",
    caughtBy: [
      "core/mvcc/feed_hub_test.ts",
      "FeedHub keeps up-to-date and unaffected cursors across a compaction",
    ],
  },
  {
    name: "feeds miss changes that arrive in a snapshot",
    file: "core/mvcc/feed/feed_hub.ts",
    search:
      "for (const group of this.#groups.values()) this.#noteChange(group, revisionBefore + 1);",
    replace: "void revisionBefore;",
    caughtBy: ["core/mvcc/feed_hub_test.ts", "FeedHub reports changes that arrive in a snapshot"],
  },
  {
    name: "a feed continues across compacted history",
    file: "core/mvcc/feed/feed_group.ts",
    search: "return next < this.#store.compactRevision || next <= this.#knownAfter;",
    replace: "return false;",
    caughtBy: ["core/mvcc/feed_hub_test.ts", "FeedHub does not resume from before a compaction"],
  },
  {
    name: "a feed serves history from before the store's first revision",
    file: "core/mvcc/feed/feed_group.ts",
    search: "return next < this.#store.compactRevision || next <= this.#knownAfter;",
    replace: "return next < this.#store.compactRevision;",
    caughtBy: [
      "core/mvcc/feed_hub_test.ts",
      "FeedHub does not resume from before the history that its store knows in full",
    ],
  },
  {
    name: "a confirmation overtakes changes",
    file: "core/mvcc/feed/feed_cursor.ts",
    search: "findLast(({ revision }) => revision <= this.revision)",
    replace: "shift()",
    caughtBy: [
      "core/mvcc/feed_against_model_test.ts",
      "FeedHub delivers the model's state of each replica's keys at every revision",
    ],
  },
  {
    name: "an earlier read confirms a later feed request",
    file: "api/services/feeds.ts",
    search: "for (const [call, id] of waiting) call.confirm(id);",
    replace: "for (const [call, id] of [...waiting, ...this.#waiting]) call.confirm(id);",
    caughtBy: [
      "api/services/feed_service_test.ts",
      "FeedService.follow() confirms a request only by a read barrier that began after it",
    ],
  },
  {
    name: "a read replica confirms feeds without refreshing permissions",
    file: "host/read_replica/downstream_feeds.ts",
    search: "[replicator.confirm(), callers.confirm()]",
    replace: "[replicator.confirm()]",
    caughtBy: [
      "host/read_replica/downstream_feeds_test.ts",
      "DownstreamFeeds confirms a feed only after refreshing permissions",
    ],
  },
  {
    name: "a read replica confirms feeds without its upstream",
    file: "host/read_replica/downstream_feeds.ts",
    search: "if (!isConfirmed || replicator.copy !== copy) throw",
    replace: "if (isConfirmed === null || replicator.copy !== copy) throw",
    caughtBy: [
      "host/read_replica/downstream_feeds_test.ts",
      "DownstreamFeeds does not confirm a feed that its upstream has not confirmed",
    ],
  },
  {
    name: "a read replica resumes wherever its feed begins",
    file: "host/read_replica/replicator.ts",
    search: "isOfThisCluster && copy.revision === revision && !this.#needsReload",
    replace: "isOfThisCluster && !this.#needsReload",
    caughtBy: [
      "host/read_replica/read_replica_test.ts",
      "ReadReplica passes on a deletion made at the revision that it loaded",
    ],
  },
  {
    name: "a read replica loads the newest state instead of its feed's start",
    file: "host/read_replica/state_reader.ts",
    search: "{ ...this.#remaining[0], revision, limit: PAGE_KEYS }",
    replace: "{ ...this.#remaining[0], limit: PAGE_KEYS }",
    caughtBy: [
      "host/read_replica/state_reader_test.ts",
      "StateReader reads every page at the revision where the feed starts",
    ],
  },
  {
    name: "a read joins a confirmation that was already sent",
    file: "host/read_replica/confirmations.ts",
    search: "this.#next = null;\n    this.#sent.push(request);",
    replace: "this.#sent.push(request);",
    caughtBy: [
      "host/read_replica/confirmations_test.ts",
      "Confirmations does not serve a read by a request that was sent before it",
    ],
  },
  {
    name: "a read replica serves linearizable reads from its copy",
    file: "host/read_replica/read_replica_api.ts",
    search: "if (isSerializable && replicator.isFresh) return",
    replace: "if (isSerializable || replicator !== null) return",
    caughtBy: [
      "host/read_replica/read_replica_test.ts",
      "ReadReplica serves selected keys like the cluster, and forwards other reads",
    ],
  },
  {
    name: "a read replica forwards writes without their identity",
    file: "host/read_replica/local_caller.ts",
    search: "requestIdentity && { ...requestIdentity, token: null }",
    replace: "requestIdentity && undefined",
    caughtBy: [
      "host/read_replica/read_replica_test.ts",
      "retries it through another replica",
    ],
  },
  {
    name: "a store reports a lost lock only after its clean-up",
    file: "integrations/stores/lock_store.ts",
    search: "() => set(settled(null, held.signal.reason))",
    replace: "() => {}",
    caughtBy: ["integrations/stores/stores_test.ts", "reports a lost lock at once"],
  },
  {
    name: "clearing localStorage cancels a sign-out",
    file: "host/browser/sign_out.ts",
    search: "queueMicrotask(() => writeSignOutNote(name));",
    replace: "",
    caughtBy: ["host/browser/leaving_test.ts", "pages that leave in Chromium"],
  },
  {
    name: "read replica: a write makes the replica forget its client's earlier keys",
    file: "host/read_replica/missing_writes.ts",
    search: "new KeySet(spans, earlier && [earlier.keys])",
    replace: "new KeySet(spans)",
    caughtBy: ["host/read_replica/lag_test.ts", "its first write after a second"],
  },
];
