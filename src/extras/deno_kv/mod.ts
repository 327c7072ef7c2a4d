/**
 * Deno KV's API over any Kvorum client, for Workers, Node.js, Bun, Deno and browsers. It opens the
 * same databases as `Deno.openKv("https://…/kv/NAME")` and `kvorum kv import`.
 *
 * @module
 */
import "../../base/dispose.ts";

export type { AtomicOperation } from "./atomic.ts";
export { installDenoKv, type InstallDenoKvOptions } from "./install.ts";
export { Kv, openKv } from "./kv.ts";
export type { KvListIterator } from "./list.ts";
export type * from "./types.ts";
export { KvU64 } from "./u64.ts";
