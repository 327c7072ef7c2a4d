/**
 * Kvorum on Cloudflare Workers: one Durable Object is one store, in the object's SQLite storage.
 *
 * {@linkcode KvorumObject} is the class that a Worker exports. It runs the serverless backend as
 * the only instance, expires leases by alarm, and hibernates while its watchers are idle.
 * {@linkcode connectObject} gives a Worker a client for it. This module loads only in the Workers
 * runtime; the client alone is in `@kvorum/kvorum/cloudflare/client`.
 *
 * @module
 */
export * from "./slim.ts";
export { KvorumObject } from "./dashboard_object.ts";
