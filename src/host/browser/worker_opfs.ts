/**
 * The same as `browser/worker`. Browser replicas store their copy in IndexedDB.
 *
 * @deprecated Use `@kvorum/kvorum/browser/worker`.
 * @module
 */
// Re-exporting worker.ts would move its effect into a shared chunk of the npm package, which
// bundlers drop.
import { LocalReplica } from "./local_replica.ts";
import { serveReplica } from "./replica_worker.ts";

export type { Data } from "../../client/data.ts";
export type { KeyValue } from "../../client/kv/key_value.ts";
export type { Channel, ChannelHandler } from "../../net/channel/channel.ts";
export { LocalReplica };

/** The replica, for a worker script of your own that imports this module. */
export const replica: LocalReplica = serveReplica();
