/**
 * The client of a store in a Cloudflare Durable Object, without the object itself.
 *
 * Unlike `@kvorum/kvorum/cloudflare`, this module also loads outside the Workers runtime. Import it
 * in code that a framework runs in Node.js during development or while it builds.
 *
 * @module
 */
export type { BackupSource } from "../../backend/serverless/snapshots/backup_source.ts";
export { StoreDataError } from "../../backend/serverless/errors.ts";
export type { KvorumClient } from "../../client/client.ts";
export {
  connectObject,
  type ConnectObjectOptions,
  deleteObject,
  restoreObject,
} from "./client/connect_object.ts";
export type { ObjectNamespace, ObjectPlacement } from "./client/object_namespace.ts";
export type { ObjectStub } from "./client/object_stub.ts";
