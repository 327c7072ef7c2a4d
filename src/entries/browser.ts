/**
 * A read replica in the browser. It runs in a worker, stores its copy in IndexedDB, and serves
 * reads and watches to all tabs of one user, also offline.
 *
 * `BrowserReplica` is a tab's handle. A `TabElection` picks the tab that runs the `ReplicaWorker`,
 * and the other tabs reach that worker over broadcast channels.
 *
 * @module
 */
export * from "./client.ts";
export * from "../host/browser/mod.ts";
