import { KvorumClient } from "../client.ts";
import type { ConnectionStatus } from "../transport/connection_status.ts";
import { type Data, toBytes } from "../data.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { KeySpace } from "./key_space.ts";
import type { CallOptions, ClientStream, ClientTransport } from "../transport/transport.ts";

/**
 * Returns a client that adds a prefix to every key it sends and strips it from every key it
 * receives. Transactions, watches, locks and elections all work within the namespace. Lease IDs and
 * revisions remain cluster-wide.
 *
 * Closing the returned client has no effect on the underlying one.
 *
 * @param prefix The key prefix, such as `app/`.
 * @throws {TypeError} if the prefix is empty
 *
 * @example Isolate two applications
 * ```ts
 * import { namespaced } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * const shop = namespaced(client, "shop/");
 * const blog = namespaced(client, "blog/");
 *
 * await shop.put("port", "80");
 * await blog.put("port", "81");
 *
 * const { kvs } = await client.range({ all: true });
 * console.log(kvs.map(({ name }) => name)); // ["blog/port", "shop/port"]
 * ```
 */
export function namespaced(client: KvorumClient, prefix: Data): KvorumClient {
  const bytes = toBytes(prefix, "prefix");
  if (bytes.length === 0) throw new TypeError("Cannot create a namespace: the prefix is empty");
  const transport = new NamespaceTransport(client.transport, new KeySpace(bytes));
  return new KvorumClient(transport, client);
}

/**
 * Prefixes the keys of requests and strips the prefix from responses. Ref: etcd
 * client/v3/namespace.
 */
class NamespaceTransport implements ClientTransport {
  readonly #inner: ClientTransport;
  readonly #space: KeySpace;

  constructor(inner: ClientTransport, space: KeySpace) {
    this.#inner = inner;
    this.#space = space;
  }

  get status(): ConnectionStatus | undefined {
    return this.#inner.status;
  }

  get reachesOwner(): boolean | undefined {
    return this.#inner.reachesOwner;
  }

  // deno-lint-ignore require-await -- what cannot be translated is a rejection, as any refusal
  async call<Q extends object, A extends object, R>(
    method: Rpc<Q, A>,
    request: Q,
    toResult: (response: A) => R,
    options: CallOptions,
  ): Promise<R> {
    return this.#inner.call(
      method,
      this.#space.addPrefix(method, request),
      (response) => toResult(this.#space.stripPrefix(method, response)),
      options,
    );
  }

  open<Q extends object, A extends object>(
    method: Rpc<Q, A>,
    request: Q,
  ): ClientStream<A, Q> {
    const stream = this.#inner.open(method, this.#space.addPrefix(method, request));
    return {
      next: async () => {
        const message = await stream.next();
        return message === null ? null : this.#space.stripPrefix(method, message);
      },
      send: (further) => stream.send(this.#space.addPrefix(method, further)),
      cancel: () => stream.cancel(),
    };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
