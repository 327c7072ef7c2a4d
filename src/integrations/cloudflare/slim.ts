/**
 * Like `@kvorum/kvorum/cloudflare`, but its {@linkcode KvorumObject} does not serve the dashboard,
 * which is most of that module's size.
 *
 * @module
 */
export type { Backups, ListedBackup, ReadBackupOptions } from "../../backend/backups.ts";
export type { StoreEvent } from "../../backend/serverless/events.ts";
export * from "./client.ts";
export { KvorumObject } from "./kvorum_object.ts";
export type { Salvage } from "../../host/serverless/salvage.ts";
export type { ObjectOptions } from "./options.ts";
