import type { Mutant } from "./mutant_source.ts";

const TABLE = "client/situations/situations_test.ts";
const KILLED = "backend/serverless/killed_waiters_test.ts";

/** Bugs in the rules that all transports share, and in the locks that rely on them. */
export const TRANSPORT_MUTANTS: readonly Mutant[] = [
  {
    name: "transports: a rejected retry leaves no doubt about the first attempt",
    file: "client/transport/retry_policy.ts",
    search: "call.attemptsInDoubt--",
    replace: "call.attemptsInDoubt = 0",
    caughtBy: ["client/write_window_test.ts", "shuts out an earlier attempt"],
  },
  {
    name: "transports: one overdue holder empties the queue of a semaphore",
    file: "client/recipes/locks/overdue_queue.ts",
    search: "queue.expiry?.count ?? 0",
    replace: "queue.expiry ? Infinity : 0",
    caughtBy: [KILLED, "callers keep their places"],
  },
  {
    name: "transports: a restore counts only the results that remain",
    file: "core/state_machine/identity_table.ts",
    search: "count + expiredCount",
    replace: "count",
    caughtBy: [
      "core/state_machine/evicted_results_test.ts",
      "after which every client has skipped",
    ],
  },
  {
    name: "transports: a gateway's code counts as the store's",
    file: "client/transport/json_response.ts",
    search: "(error === message || STORE_MESSAGE.test(message))",
    replace: "true",
    caughtBy: [TABLE, "a gateway refuses a request"],
  },
  {
    name: "transports: a gateway's success acknowledges a write",
    file: "client/transport/json_response.ts",
    search: "isResult(result, path)",
    replace: "true",
    caughtBy: [TABLE, "sends its own success"],
  },
  {
    name: "transports: every response is a refusal",
    file: "client/transport/retry_policy.ts",
    search: "isResponse && isRefusal(error)",
    replace: "isResponse",
    caughtBy: [TABLE, "after it has applied a write"],
  },
  {
    name: "transports: a transaction that only reads has an identity",
    file: "client/transport/write_outcome.ts",
    search: "method.onlyReads?.(request)",
    replace: "false",
    caughtBy: [TABLE, "beside a transaction that only reads"],
  },
  {
    name: "transports: fetch retries a write as the next bearer",
    file: "client/transport/fetch_transport.ts",
    search: "token?.bearer !== request.bearer",
    replace: "false",
    caughtBy: [TABLE, "the next token is another user's"],
  },
  {
    name: "transports: a failing token function gets no backoff",
    file: "client/transport/token_source.ts",
    search: "pauseMs > 0",
    replace: "false",
    caughtBy: [TABLE, "while many calls wait"],
  },
  {
    name: "transports: a retry of authEnable leaves no identity",
    file: "api/services/auth_service.ts",
    search: "context.requestIdentity !== undefined && ",
    replace: "false && ",
    caughtBy: ["client/late_writes_test.ts", "a late authEnable() does not"],
  },
  {
    name: "transports: a freeze dates no lock",
    file: "backend/serverless/log/lock_leases.ts",
    search: "this.#dateAfterFreeze();",
    replace: "",
    caughtBy: [KILLED, "a frozen instance applies"],
  },
  {
    name: "transports: a step of the clock dates locks without a stated margin",
    file: "backend/serverless/log/lock_leases.ts",
    search: "{ clock, lockClockErrorMs }",
    replace: "{ clock, lockClockErrorMs = 0 }",
    caughtBy: [KILLED, "without lockClockErrorMs"],
  },
  {
    name: "transports: a response ends a call that is not in flight",
    file: "client/transport/multiplex_transport.ts",
    search: "if (call.byteLength === 0) {",
    replace: "if (false) {",
    caughtBy: ["client/write_window_test.ts", "not in flight"],
  },
  {
    name: "transports: a lock's signal ignores a rollback",
    file: "client/recipes/locks/key_queue.ts",
    search: "if (undone === undefined) return",
    replace: "if (true) return",
    caughtBy: [
      "integrations/cloudflare/store/same_store_test.ts",
      "a transaction uses the same store",
    ],
  },
  {
    name: "transports: fetch keeps the write of an ended request",
    file: "client/transport/fetch_transport.ts",
    search: "spansRequests: true",
    replace: "spansRequests: false",
    caughtBy: ["integrations/cloudflare/client/ended_requests_test.ts", "ends in mid-call"],
  },
  {
    name: "transports: fetch sends a call to an unverified endpoint",
    file: "client/transport/fetch_transport.ts",
    search: "this.#choice.needsVerification && !request.isLocalRead",
    replace: "false",
    caughtBy: ["client/fetch_cluster_test.ts", "sends no call to an endpoint"],
  },
  {
    name: "transports: fetch tries a gateway that hides its cluster before other endpoints",
    file: "client/transport/fetch_transport.ts",
    search: " && !this.#choice.hasUntried) return;",
    replace: ") return;",
    caughtBy: ["client/fetch_cluster_test.ts", "prefers an endpoint that shows its cluster"],
  },
  {
    name: "transports: fetch keeps a replacement that cannot connect",
    file: "platform/fetch_connections.ts",
    search: "if (error instanceof TypeError) this.#forget(origin, route);",
    replace: "",
    caughtBy: ["platform/fetch_connections_test.ts", "gives up a replacement"],
  },
  {
    name: "transports: fetch accepts the response of another cluster",
    file: "client/transport/fetch_transport.ts",
    search: "this.#endpoints.requireOwnCluster(base, clusterIdOf(request.result));",
    replace:
      "if (!this.#choice.clusterId) this.#endpoints.requireOwnCluster(base, clusterIdOf(request.result));",
    caughtBy: ["client/fetch_cluster_test.ts", "has changed hands"],
  },
  {
    name: "transports: fetch learns a plain URL although a given one has TLS",
    file: "client/transport/fetch_endpoints.ts",
    search: "configured.every(",
    replace: "configured.some(",
    caughtBy: ["client/endpoint_sync_test.ts", "dials no plain URL if any given URL"],
  },
  {
    name: "transports: misses at one server count for the others",
    file: "client/transport/cluster_identity.ts",
    search: "this.#missed.has(other)",
    replace: "this.#missed.size > 0",
    caughtBy: ["client/fetch_cluster_test.ts", "concurrent responses from one address"],
  },
];
