import type { Mutant } from "./mutant_source.ts";

/** Bugs in serverless stores and their database adapters. */
export const SERVERLESS_MUTANTS: readonly Mutant[] = [
  {
    name: "mail is applied twice",
    file: "backend/serverless/log/log_state.ts",
    search: "if (this.#recent.has(id)) return true;",
    replace: "",
    caughtBy: ["backend/serverless/shared_log_test.ts", "applies a write once after"],
  },
  {
    name: "mail from before a snapshot is applied again",
    file: "backend/serverless/log/log_state.ts",
    search: "baseIndex >= this.#recentFrom ? false : null",
    replace: "false",
    caughtBy: [
      "backend/serverless/limits_test.ts",
      "LogState never reports a batch that it has forgotten as absent",
    ],
  },
  {
    name: "forgotten batches count as not applied",
    file: "backend/serverless/log/log_state.ts",
    search: "this.#recentFrom = oldIndex;",
    replace: "",
    caughtBy: [
      "backend/serverless/limits_test.ts",
      "LogState never reports a batch that it has forgotten as absent",
    ],
  },
  {
    name: "a dead instance's mail is applied at any age",
    file: "backend/serverless/log/mailbox.ts",
    search: "> ageMsMax",
    replace: "> Infinity",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "discards the mail of a dead instance once it has expired",
    ],
  },
  {
    name: "an entry of another history is applied",
    file: "backend/serverless/log/log_state.ts",
    search: "entry.previousId !== this.#entryId",
    replace: "false",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "stops when the database goes back to an older state",
    ],
  },
  {
    name: "the tip of another history is accepted",
    file: "backend/serverless/log/log_state.ts",
    search: "!this.#isLast(tip)",
    replace: "false",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "stops when the database goes back to an older state",
    ],
  },
  {
    name: "a shorter log is accepted",
    file: "backend/serverless/log/log_reader.ts",
    search: "tip.index < knownIndex",
    replace: "false",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "stops when the database goes back to an older state",
    ],
  },
  {
    name: "an entry's checksum is not verified",
    file: "backend/serverless/entry.ts",
    search: 'throw new MalformedBytesError("checksum mismatch");',
    replace: "",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "refuses corrupt or missing data and a newer feature level",
    ],
  },
  {
    name: "a batch is sent again after a trim",
    file: "backend/serverless/shared_log.ts",
    search: "this.#writer.queue.abandon(this.machine, timedOut());",
    replace: "",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "resumes after a pause across a trim, and its watch skips nothing",
    ],
  },
  {
    name: "a write in doubt is reported as rejected",
    file: "backend/serverless/log/log_writer.ts",
    search: "this.#inDoubt = this.queue.batch;",
    replace: "",
    caughtBy: [
      "backend/serverless/sleeping_test.ts",
      "a write that may still commit is not reported as rejected",
    ],
  },
  {
    name: "writes overtake a backlog of expiries",
    file: "backend/serverless/log/log_writer.ts",
    search: "takenMail } = mayWrite",
    replace: "takenMail } = true",
    caughtBy: ["backend/serverless/sleeping_test.ts", "leases that expired during sleep"],
  },
  {
    name: "a write to a paged store overtakes expiries that it can see",
    file: "backend/serverless/paged/expiry_slices.ts",
    search: "seen.every((id) => slice.has(id))",
    replace: "true",
    caughtBy: ["backend/serverless/expiry_backlog_test.ts", "all the leases that it can see"],
  },
  {
    name: "a read of many keys overtakes a backlog of expiries",
    file: "backend/serverless/log/lease_expiry.ts",
    search: "ids === undefined || ids.length > 0",
    replace: "ids !== undefined && ids.length > 0",
    caughtBy: ["backend/serverless/expiry_backlog_test.ts", "a read of too many ranges"],
  },
  {
    name: "a read sees a due lease while commits fail",
    file: "backend/serverless/memory_engine.ts",
    search: "...keys.map(({ lease }) => lease)",
    replace: "",
    caughtBy: ["backend/serverless/failed_commits_test.ts", "only a read that can see a due lease"],
  },
  {
    name: "a linearizable read skips the database",
    file: "backend/serverless/log/read_barrier.ts",
    search: "await reader.catchUp();",
    replace: "",
    caughtBy: [
      "backend/serverless/sleeping_test.ts",
      "a serializable read lags by at most five poll intervals",
    ],
  },
  {
    name: "a read sees a lease that is due",
    file: "backend/serverless/log/read_barrier.ts",
    search: "await this.#expireLeases(footprint, startedMs + expiryMsMax);",
    replace: "",
    caughtBy: [
      "backend/serverless/sleeping_test.ts",
      "an instance also sleeps during an outage, and then waits for the database",
    ],
  },
  {
    name: "a frozen instance serves an old copy",
    file: "backend/serverless/log/freshness.ts",
    search: "this.#clock.wallMs() - wallMs",
    replace: "0",
    caughtBy: [
      "backend/serverless/sleeping_test.ts",
      "a freeze that stops the monotonic clock still makes the copy stale",
    ],
  },
  {
    name: "an instance that slept serves reads during an outage",
    file: "backend/serverless/log/freshness.ts",
    search: "if (this.isBestEffort) this.#attempted",
    replace: "this.#attempted",
    caughtBy: [
      "backend/serverless/sleeping_test.ts",
      "serializable reads continue through an outage, but not after sleeping",
    ],
  },
  {
    name: "a lease expires without the allowance for clock skew",
    file: "backend/serverless/log/lease_clock.ts",
    search: "? this.#delayMs : 0",
    replace: "? 0 : 0",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "does not expire a lease early with clocks that differ by the allowance",
    ],
  },
  {
    name: "a wrong clock stops lease expiry",
    file: "backend/serverless/log/lease_clock.ts",
    search: "return offsetMs + behindMs;",
    replace: "return offsetMs;",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "expires leases after an instance with a clock off by",
    ],
  },
  {
    name: "a sooner lease does not move the alarm",
    file: "backend/serverless/log/lease_expiry.ts",
    search: "this.#nextEndMs >= this.#reportedMs",
    replace: "this.#reportedMs !== Infinity",
    caughtBy: [
      "backend/serverless/sleeping_test.ts",
      "the only owner of a database expires leases by alarm and never polls",
    ],
  },
  {
    name: "a cleanup deletes the objects of a later snapshot",
    file: "backend/serverless/snapshots/snapshots.ts",
    search: "deleteObjects(unused,",
    replace: "deleteObjects((await database.listObjects()).filter((name) => !kept.has(name)),",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "survives a cleanup that is delayed past later snapshots",
    ],
  },
  {
    name: "the log is trimmed past the snapshot",
    file: "backend/serverless/snapshots/snapshots.ts",
    search: "database.trim(oldest.pointer.index,",
    replace: "database.trim(current.pointer.index + 1,",
    caughtBy: [
      "backend/serverless/sleeping_test.ts",
      "earlySnapshotMs shortens the log that an idle instance leaves",
    ],
  },
  {
    name: "the write queue has no limit",
    file: "backend/serverless/log/write_queue.ts",
    search: "this.byteLength >= UNCOMMITTED_BYTES_MAX",
    replace: "false",
    caughtBy: [
      "backend/serverless/limits_test.ts",
      "SharedLog rejects writes beyond its queue's limit while the database hangs",
    ],
  },
  {
    name: "a request may exceed the feature level",
    file: "backend/serverless/shared_log.ts",
    search: "level > featureLevel",
    replace: "false",
    caughtBy: [
      "backend/serverless/limits_test.ts",
      "no request raises a store above its instance's pin",
    ],
  },
  {
    name: "a full store compacts history that the user retains",
    file: "backend/serverless/log/store_space.ts",
    search: "retainedRevisions === undefined && ",
    replace: "",
    caughtBy: [
      "backend/serverless/limits_test.ts",
      "a full store drops history only if retainedRevisions is unset",
    ],
  },
  {
    name: "a sleeping instance serves an anonymous client with full access",
    file: "api/auth/closed_access.ts",
    search: "Promise.reject(status.refusal())",
    replace: "one.serve(request, context, encoded)",
    caughtBy: [
      "backend/serverless/sleeping_test.ts",
      "an instance that has slept applies changes to authentication first",
    ],
  },
  {
    name: "connections stay open when authentication is disabled",
    file: "host/serverless/outside_access.ts",
    search: "clock.defer(() => this.stack.sockets.disconnect());",
    replace: ";",
    caughtBy: [
      "backend/serverless/store_test.ts",
      "Store.fetch() enforces users and roles on every instance",
    ],
  },
  {
    name: "a store serves foreign origins",
    file: "host/serverless/outside_access.ts",
    search: "guardOrigins(this.stack.fetch, cors)",
    replace: "this.stack.fetch",
    caughtBy: [
      "backend/serverless/store_test.ts",
      "Store.fetch() serves nothing without authentication or the opt-out",
    ],
  },
  {
    name: "SQLite does not sync",
    file: "backend/serverless/adapters/sqlite/file_driver.ts",
    search: "synchronous = FULL",
    replace: "synchronous = OFF",
    caughtBy: [
      "backend/serverless/sqlite/file_driver_test.ts",
      "FileDriver commits with a synced rollback journal, in a private file",
    ],
  },
  {
    name: "SQLite keeps no journal",
    file: "backend/serverless/adapters/sqlite/file_driver.ts",
    search: "journal_mode = TRUNCATE",
    replace: "journal_mode = MEMORY",
    caughtBy: [
      "backend/serverless/sqlite/file_driver_test.ts",
      "FileDriver commits with a synced rollback journal, in a private file",
    ],
  },
  {
    name: "a replaced SQLite file goes unnoticed",
    file: "backend/serverless/adapters/sqlite/file_driver.ts",
    search: "inodeOf(this.path) !== this.#inode",
    replace: "false",
    caughtBy: [
      "backend/serverless/sqlite/sqlite_test.ts",
      "a store stops when its SQLite file is replaced",
    ],
  },
  {
    name: "a switch to WAL mode goes unnoticed",
    file: "backend/serverless/adapters/sqlite/file_driver.ts",
    search: 'rejectWalMode(this.#query("PRAGMA journal_mode"));',
    replace: "",
    caughtBy: [
      "backend/serverless/sqlite/sqlite_test.ts",
      "a store rejects writes while another program has its file in WAL mode",
    ],
  },
  {
    name: "the head row's checksum is not verified",
    file: "backend/serverless/adapters/sql_database.ts",
    search: "crc32(encodeUtf8(row.json)) !== row.checksum",
    replace: "false",
    caughtBy: [
      "backend/serverless/sqlite/sqlite_test.ts",
      "a changed head row is reported",
    ],
  },
  {
    name: "an append to SQLite ignores the ID of the tip",
    file: "backend/serverless/adapters/sql_database.ts",
    search: " || head.entryId !== after.entryId",
    replace: "",
    caughtBy: ["backend/serverless/sqlite/sqlite_test.ts", "sqliteDatabase() keeps the contract"],
  },
  {
    name: "a snapshot generation is published twice",
    file: "backend/serverless/adapters/sql_database.ts",
    search: "!== generation - 1",
    replace: "> generation",
    caughtBy: ["backend/serverless/sqlite/sqlite_test.ts", "sqliteDatabase() keeps the contract"],
  },
  {
    name: "watchers are not polled for",
    file: "backend/serverless/log/change_poller.ts",
    search: ">= this.#intervalMs(nowMs)",
    replace: ">= Infinity",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "polls for watchers when notifications are lost",
    ],
  },
  {
    name: "a notification triggers no read",
    file: "backend/serverless/log/change_poller.ts",
    search:
      "if (index > state.index || hadLeases || state.machine.leases.size > 0) reader.refresh();",
    replace: "",
    caughtBy: [
      "backend/serverless/notifications_test.ts",
      "a notification delivers a write to watchers before the next poll",
    ],
  },
  {
    name: "a lost subscription is not renewed",
    file: "backend/serverless/log/change_poller.ts",
    search: "this.#subscribeAtMs = clock.nowMs() + backoffMs",
    replace: "this.#subscribeAtMs = Infinity + backoffMs",
    caughtBy: [
      "backend/serverless/notifications_test.ts",
      "an instance reports lost notifications once, and subscribes again",
    ],
  },
  {
    name: "a database call has no timeout",
    file: "backend/serverless/log/guarded_database.ts",
    search: "abort(new Error(`no response within ${timeoutMs} ms`));",
    replace: "",
    caughtBy: [
      "backend/serverless/sleeping_test.ts",
      "openStore() waits for a database that wakes, until its timeout or signal",
    ],
  },
  {
    name: "calls to a hanging database pile up",
    file: "backend/serverless/log/guarded_database.ts",
    search: ">= ABANDONED_CALLS_MAX",
    replace: ">= Infinity",
    caughtBy: [
      "backend/serverless/shared_log_test.ts",
      "fails fast while the database hangs, limits its calls and recovers",
    ],
  },
  {
    name: "a store is created over a log without a snapshot",
    file: "backend/serverless/snapshots/bootstrap.ts",
    search: "tip?.index !== 0",
    replace: "false",
    caughtBy: [
      "host/serverless/guarantees_test.ts",
      "openStore() creates no new store over a log whose snapshot is missing",
    ],
  },
  {
    name: "restored leases lose their remaining time",
    file: "backend/serverless/snapshots/bootstrap.ts",
    search: "machine.leases.clockMs - nowMs",
    replace: "0",
    caughtBy: [
      "host/serverless/guarantees_test.ts",
      "restoreStore() keeps the time left on leases, and refuses an existing store",
    ],
  },
  {
    name: "a client with empty credentials has full access",
    file: "api/auth/in_process_caller.ts",
    search: "some((name) => name in options)",
    replace: "some((name) => options[name])",
    caughtBy: [
      "backend/serverless/store_test.ts",
      "Store.connect() never gives full access to a client with credentials",
    ],
  },
  {
    name: "failed logins are not throttled by address",
    file: "host/serverless/store.ts",
    search: "if (address !== undefined) setRemote",
    replace: "if (false) setRemote",
    caughtBy: [
      "backend/serverless/store_test.ts",
      "Store.fetch() throttles failed logins by the client's address",
    ],
  },
  {
    name: "a restore into an existing store reports success",
    file: "host/serverless/backup.ts",
    search: "const result = pointer === null ?",
    replace: "if (pointer !== null) return 0;\n    const result = pointer === null ?",
    caughtBy: [
      "host/serverless/guarantees_test.ts",
      "restoreStore() keeps the time left on leases, and refuses an existing store",
    ],
  },
  {
    name: "an append to Deno KV is unconditional",
    file: "backend/serverless/adapters/deno_kv_database.ts",
    search: ".check({ key, versionstamp: after.version })",
    replace: "",
    caughtBy: [
      "backend/serverless/deno_kv_test.ts",
      "DenoKvDatabase keeps the contract on a local file",
    ],
  },
  {
    name: "Deno KV publishes a snapshot generation twice",
    file: "backend/serverless/adapters/deno_kv_database.ts",
    search: ".check({ key, versionstamp })",
    replace: "",
    caughtBy: [
      "backend/serverless/deno_kv_test.ts",
      "DenoKvDatabase keeps the contract on a local file",
    ],
  },
  {
    name: "PostgreSQL commits asynchronously if the server does",
    file: "backend/serverless/adapters/postgres/statements.ts",
    search: "WHEN 'off'",
    replace: "WHEN 'never'",
    caughtBy: ["backend/serverless/postgres_test.ts", "postgresDatabase()"],
  },
  {
    name: "an append to PostgreSQL ignores the ID of the tip",
    file: "backend/serverless/adapters/postgres/statements.ts",
    search: "AND tip_id = $3\n",
    replace: "AND $3 = $3::text\n",
    caughtBy: ["backend/serverless/postgres_test.ts", "postgresDatabase()"],
  },
  {
    name: "a PostgreSQL standby serves reads",
    file: "backend/serverless/adapters/postgres/statements.ts",
    search: "WHEN pg_is_in_recovery() THEN",
    replace: "WHEN false THEN",
    caughtBy: ["backend/serverless/postgres_test.ts", "postgresDatabase()"],
  },
  {
    name: "IndexedDB does not sync",
    file: "backend/serverless/adapters/indexeddb/connection.ts",
    search: 'durability: "strict"',
    replace: 'durability: "relaxed"',
    caughtBy: ["backend/serverless/indexeddb/indexeddb_test.ts", "indexedDbDatabase() in Chromium"],
  },
  {
    name: "a new SQLite file is readable by others",
    file: "backend/serverless/adapters/sqlite/files.ts",
    search: 'openSync(path, "wx", 0o600)',
    replace: 'openSync(path, "wx", 0o644)',
    caughtBy: [
      "backend/serverless/sqlite/file_driver_test.ts",
      "FileDriver commits with a synced rollback journal, in a private file",
    ],
  },
  {
    name: "a checkpoint is published after its log was undone",
    file: "backend/serverless/adapters/sql_database.ts",
    search: "index > head.index) throw undoneError",
    replace: "false) throw undoneError",
    caughtBy: [
      "backend/serverless/paged/undone_writes_test.ts",
      "a log entry that was rolled back",
    ],
  },
  {
    name: "a checkpoint is published after its pages were undone",
    file: "backend/serverless/adapters/sql_pages.ts",
    search: "new Set([this.#lastWrite, this.#lastChange])",
    replace: "[]",
    caughtBy: ["backend/serverless/paged/simulation_test.ts", "after its host has undone writes"],
  },
  {
    name: "a replay fails while the storage refuses its pages",
    file: "core/mvcc/paged/pager.ts",
    search: "this.#unwrittenBytes = this.#dirtyBytes;",
    replace: "if ((this.#unwrittenBytes = this.#dirtyBytes) > 2 * this.#cacheBytes) throw error;",
    caughtBy: ["backend/serverless/paged/simulation_test.ts", "at a row limit"],
  },
  {
    name: "a delete is committed although its pages do not fit",
    file: "backend/serverless/paged/paged_engine.ts",
    search: "return this.#space.admit(commands);",
    replace: "return commands.length;",
    caughtBy: ["backend/serverless/paged/simulation_test.ts", "on full storage, and can shrink"],
  },
  {
    name: "compaction stops the store at a lost page",
    file: "core/mvcc/paged/paged_scrub.ts",
    search:
      "unlessCorrupted(() => this.#advance(compactRevision), (error) => this.blockedBy = error);",
    replace: "this.#advance(compactRevision);",
    caughtBy: ["backend/serverless/paged/salvage_test.ts", "has lost only an overwritten value"],
  },
  {
    name: "a put enters the log although no page can be added",
    file: "core/state_machine/paged/entry_cost.ts",
    search: "log.requireAppendable();",
    replace: "",
    caughtBy: [
      "backend/serverless/paged/salvage_test.ts",
      "stops no store, whichever page is lost",
    ],
  },
  {
    name: "a page that a write leaves unchanged hides a rollback",
    file: "backend/serverless/adapters/sql_pages.ts",
    search: "written.findLast((page) => !this.#isStored(query, page))",
    replace: "written.at(-1)",
    caughtBy: [
      "backend/serverless/paged/sql_pages_test.ts",
      "notices a rollback although its last pages were stored before",
    ],
  },
  {
    name: "a tab takes an announced entry of another store for its own",
    file: "backend/serverless/log/change_poller.ts",
    search: "previousId !== state.entryId || ",
    replace: "",
    caughtBy: ["backend/serverless/notifications_test.ts", "no announced entry of another store"],
  },
];
