/**
 * The worker script of a browser replica. Bundle it separately, serve it from the page's origin,
 * and pass its URL to `openBrowserReplica`.
 *
 * @module
 */
import { LocalReplica } from "./local_replica.ts";
import { serveReplica } from "./replica_worker.ts";

export type { Data } from "../../client/data.ts";
export type { KeyValue } from "../../client/kv/key_value.ts";
export type { Channel, ChannelHandler } from "../../net/channel/channel.ts";
export { LocalReplica };

/** The replica, for a worker script of your own that imports this module. */
export const replica: LocalReplica = serveReplica();
