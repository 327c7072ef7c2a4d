/**
 * Read replicas: a live local copy of selected keys, in any JavaScript runtime.
 *
 * `ReadReplica` is the public class. Inside, a `Replicator` keeps a `Copy` current from the
 * cluster's feed, a `CopyPersister` stores it, and `ReadReplicaApi` serves calls from it or
 * forwards them.
 *
 * @module
 */
export * from "./client.ts";
export * from "../host/read_replica/mod.ts";
