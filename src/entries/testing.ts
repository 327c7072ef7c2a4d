/**
 * An in-memory cluster, network fault injection and a simulator, for testing applications.
 *
 * @module
 */
export * from "./embedded.ts";
export * from "../testing/mod.ts";
