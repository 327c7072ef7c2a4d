/**
 * Kvorum is a replicated, linearizable key-value store with etcd's API, built on Web standards.
 * This module exports the client; the server and storage adapters have their own entry points.
 *
 * @example Write and read a key on an in-memory cluster
 * ```ts
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start();
 * const { client } = cluster; // with a server: connect("http://127.0.0.1:2379")
 * await client.put("greeting", "hello");
 * console.log((await client.get("greeting"))?.text());
 * ```
 *
 * @module
 */
export * from "./src/entries/client.ts";
export { VERSION } from "./src/version.ts";
