/**
 * The earlier name of the entry point `./read-replica`, with the same exports.
 *
 * @deprecated Import `@kvorum/kvorum/read-replica` instead.
 * @module
 */
export * from "./mod.ts";
