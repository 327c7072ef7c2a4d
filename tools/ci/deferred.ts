/** The test files that only the full run has. Every other file is in the gate. */

/**
 * Each key is a test in the gate. Its list has costly tests of the same feature, which the gate
 * only imports. Paths omit `tests/` and `_test.ts`.
 */
export const DEFERRED: Readonly<Record<string, readonly string[]>> = {
  "package/npm": [
    "package/command",
    "package/next_js",
    "package/next_js_page",
    "package/package_managers",
    "package/service",
  ],
  "package/deno": ["package/old_deno"],
  "host/cloudflare/object": [
    "host/cloudflare/chaos",
    "host/cloudflare/client/bundlers",
    "host/cloudflare/client/miniflare",
    "host/cloudflare/leaving_deno_deploy",
    "host/cloudflare/oldest_runtime",
    "host/cloudflare/overrides/vitest",
    "host/cloudflare/store/paged",
    "host/cloudflare/wrangler",
  ],
  "docs/pages": ["docs/site", "docs/frameworks", "docs/frameworks_expiry", "docs/postgresql"],
  "demo/page": ["demo/board", "demo/cart", "demo/cluster", "demo/engines"],
  "dashboard/dashboard": [
    "dashboard/data_pages",
    "dashboard/path_prefix",
    "dashboard/replay",
    "dashboard/stories",
    "dashboard/users",
  ],
  "upgrade/upgrade": [
    "backend/serverless/previous_release",
    "upgrade/mixed_tabs",
    "upgrade/peers",
    "upgrade/programs",
    "upgrade/regions",
    "upgrade/working_queues",
  ],
  "e2e/snapshot": ["e2e/operator_procedures", "e2e/recovery_procedures"],
  "etcdctl/etcdctl": [
    "clients/clients",
    "clients/gateway",
    "etcd3/etcd3",
    "etcdctl/migration_behaviour",
  ],
  "backend/serverless/postgres": [
    "backend/serverless/postgres_chaos",
    "backend/serverless/postgres_failover",
  ],
  "host/browser/browser": [
    "host/browser/interruptions",
    "host/browser/page_life",
    "host/browser/prerender",
  ],
  "backend/serverless/indexeddb/indexeddb": ["backend/serverless/indexeddb/engines"],
  "backend/serverless/sqlite/sqlite": ["backend/serverless/command", "backend/serverless/runtimes"],
  "backend/serverless/paged/bounded_work": ["backend/serverless/paged/byte_limit"],
  "backend/serverless/bucket/conditions": [
    "backend/serverless/bucket/command",
    "backend/serverless/bucket/seaweedfs",
  ],
  "host/verify/verify_command": ["e2e/verify"],
  "e2e/calls": ["e2e/health", "e2e/start", "runtimes/mixed_cluster", "runtimes/runtimes"],
  "host/server/container_limit": ["runtimes/heap_limit"],
};

/** Whether the gate leaves out a test file. */
export function isDeferred(file: string): boolean {
  return Object.values(DEFERRED).flat().some((name) => file === `tests/${name}_test.ts`);
}
