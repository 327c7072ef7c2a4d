/** The runs of the contract suite. Each is a job of its own. */

/** The file that defines one test per run. */
export const CONTRACT_TEST = "tests/chaos/contract_test.ts";

/** Each host, with any flags. */
export const CONTRACT_RUNS: readonly string[] = [
  "raft-file",
  "raft-deno-kv",
  "read-replica",
  "embedded-deno-kv",
  "embedded-file",
  "postgres",
  "deno-kv",
  "deno-kv-remote",
  "sqlite",
  "sqlite-paged",
  "bucket",
  "durable-object",
  "indexeddb-chromium",
  "indexeddb-firefox",
  "indexeddb-webkit",
  "replica-chromium",
  "replica-firefox",
  "replica-webkit",
];
