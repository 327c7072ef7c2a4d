/** The JavaScript clients that `coordination_load.ts` drives, behind one interface. */
import { createRequire } from "node:module";
import type * as Kvorum from "../../src/entries/client.ts";

/** Acquires a lock, and returns the function that releases it. */
export type Acquire = () => Promise<() => Promise<unknown>>;

/** One connection. */
export interface Client {
  put(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<unknown>;
  count(prefix: string): Promise<number>;
  /** Watches a key or, from a revision above 0, a prefix. Resolves when the watch exists. */
  watch(key: string, revision: number, onEvents: (count: number) => void): Promise<void>;
  contender(name: string): Promise<Acquire>;
  /** Takes and releases a lock, on a session of its own. */
  lockOnce?(name: string): Promise<void>;
  /** Closes the socket, so that the client must reconnect. */
  drop?(): void;
  close(): unknown;
}

/** Kvorum's client, from the module at `source`. */
export async function kvorumClient(
  source: string,
  url: string,
  options: Kvorum.ConnectOptions,
): Promise<Client> {
  const { connect, Lock, lock, Session }: typeof Kvorum = await import(source);
  let socket: WebSocket;
  const webSocket = (address: string) => socket = new WebSocket(address);
  const client = connect(url, { deadlineMs: 60_000, webSocket, ...options });
  const watches: Kvorum.Watch[] = [];
  return {
    put: (key, value) => client.put(key, value),
    get: (key) => client.get(key),
    count: async (prefix) => (await client.range({ prefix }, { countOnly: true })).count,
    async watch(key, startRevision, onEvents) {
      const watch = client.watch(startRevision > 0 ? { prefix: key } : key, { startRevision });
      watches.push(watch);
      await watch.opened();
      (async () => {
        for await (const { events } of watch) onEvents(events.length);
      })();
    },
    async contender(name) {
      const session = await Session.open(client, { ttlSeconds: 3_600 });
      return async () => {
        const held = await Lock.acquire(session, name);
        return () => held.release();
      };
    },
    lockOnce: (name) => lock(client, name, () => {}),
    drop: () => socket.close(),
    close: () => Promise.all(watches.map((watch) => watch.close())).then(() => client.close()),
  };
}

/** The npm package etcd3, from the directory `source`. */
export function etcd3Client(source: string, url: string): Client {
  const { Etcd3 } = createRequire(import.meta.url)(source);
  const client = new Etcd3({
    hosts: url,
    grpcOptions: { "grpc.use_local_subchannel_pool": 1, "grpc.max_receive_message_length": -1 },
  });
  const watchers: { cancel(): Promise<void> }[] = [];
  return {
    put: (key, value) => client.put(key).value(value).exec(),
    get: (key) => client.get(key).buffer(),
    count: (prefix) => client.getAll().prefix(prefix).count(),
    async watch(key, revision, onEvents) {
      const builder = client.watch();
      const range = revision > 0 ? builder.prefix(key).startRevision(revision) : builder.key(key);
      const watcher = range.watcher().on("put", () => onEvents(1));
      watchers.push(watcher);
      await new Promise((resolve) => watcher.once("connected", resolve));
    },
    contender: () => Promise.reject(new Error("etcd3 has no lock that waits in a line")),
    close: () => Promise.all(watchers.map((it) => it.cancel())).then(() => client.close()),
  };
}
