import type { Mutant } from "./mutant_source.ts";

const FAILOVER_TEST = "backend/serverless/failover_wait_test.ts";
const WATCH_TEST = "backend/serverless/failover_watch_test.ts";
const LOST_DATA_TEST = "host/backups/lost_data_test.ts";

/** Bugs with which a store that has lost its past passes for whole. */
export const LOST_PAST_MUTANTS: readonly Mutant[] = [
  {
    name: "a lost past: an append reaches a new primary that no read has seen",
    file: "backend/serverless/log/failover_wait.ts",
    search: "state.timeline = timeline?.current;",
    replace: "",
    caughtBy: [FAILOVER_TEST, "tryAcquire() fails in a session that was already open"],
  },
  {
    name: "a lost past: a failover is recorded without a restart of the wait",
    file: "backend/serverless/log/failover_wait.ts",
    search: "await this.#renewLeases();",
    replace: "{}",
    caughtBy: [FAILOVER_TEST, "an instance that opens after another has recorded it waits too"],
  },
  {
    name: "a lost past: a lock expires by the renewals that a failover has left",
    file: "backend/serverless/log/failover_wait.ts",
    search: "leases.locks.restartAll();",
    replace: "{}",
    caughtBy: [FAILOVER_TEST, "a lock whose renewals were lost stays held for a whole TTL"],
  },
  {
    name: "a lost past: a watch resumes on an instance that has skipped across a failover",
    file: "backend/serverless/shared_log.ts",
    search: "this.#replayId = null;",
    replace: "",
    caughtBy: [WATCH_TEST, "ends if its instance skips to a snapshot across a failover"],
  },
  {
    name: "a lost past: an open watch outlasts a skip across a failover",
    file: "api/services/watch_service.ts",
    search: 'this.#endAll("leader changed")',
    replace: "{}",
    caughtBy: [WATCH_TEST, "ends if its instance skips to a snapshot across a failover"],
  },
  {
    name: "a lost past: an open feed outlasts a skip across a failover",
    file: "api/services/feed_service.ts",
    search: 'this.#feeds.endAll(rpcError("leader changed"))',
    replace: "{}",
    caughtBy: [WATCH_TEST, "a read replica reloads if its instance skips"],
  },
  {
    name: "a lost past: a watch of KV Connect outlasts a skip across a failover",
    file: "api/kv_connect/entry_watch.ts",
    search: "backend.replayId !== this.#replayId",
    replace: "false",
    caughtBy: [WATCH_TEST, "a watch of KV Connect ends if its instance skips across a failover"],
  },
  {
    name: "a lost past: a snapshot counts as part of the last read's timeline",
    file: "backend/serverless/log/log_reader.ts",
    search: "await this.#context.beforeRestore?.();",
    replace: "",
    caughtBy: [WATCH_TEST, "a watch ends if a failover falls between a read and the snapshot"],
  },
  {
    name: "a lost past: a worker starts a job whose claim found a failover",
    file: "extras/jobs/worker/worker.ts",
    search: "this.#slots.free > 0 && this.#session.holdOffMs === 0",
    replace: "this.#slots.free > 0",
    caughtBy: [FAILOVER_TEST, "a busy worker waits for its next job"],
  },
  {
    name: "a lost past: a leasing write is applied beside a forgotten owner",
    file: "api/services/hold_off.ts",
    search: "const compare = mustWait ?",
    replace: "const compare = false ?",
    caughtBy: ["host/restored_locks_test.ts", "a leasing write that times out is not applied"],
  },
  {
    name: "a lost past: peers form a cluster beside their backups",
    file: "host/membership/peers/entrance.ts",
    search: "!await this.#mayPropose()",
    replace: "false",
    caughtBy: ["host/embedded/emptied_group_test.ts", "form no cluster beside their backups"],
  },
  {
    name: "a lost past: an instance is refused for the backups of the store that it would open",
    file: "backend/serverless/snapshots/bootstrap.ts",
    search: "if (await database.readSnapshot() === null) throw objection;",
    replace: "throw objection;",
    caughtBy: [LOST_DATA_TEST, "another creates and backs up the store during its listing"],
  },
  {
    name: "a lost past: a backup's lease clock stands at the store's last entry",
    file: "host/backups/backup_attempts.ts",
    search: "await this.#advanceLeaseClock();",
    replace: "",
    caughtBy: [LOST_DATA_TEST, "a restore revives no expired key"],
  },
];
