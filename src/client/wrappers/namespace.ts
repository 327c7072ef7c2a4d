import { checkClient } from "../calls/arguments.ts";
import { concatBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { KvorumClient } from "../client.ts";
import type { ConnectionStatus } from "../transport/connection_status.ts";
import { type Data, toBytes } from "../data.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { KeySpace } from "./key_space.ts";
import type { CallOptions, ClientStream, ClientTransport } from "../transport/transport.ts";
import { warnOnce } from "../../platform/warnings.ts";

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
  checkClient(client);
  const bytes = toBytes(prefix, "prefix");
  if (bytes.length === 0) throw new TypeError("Cannot create a namespace: the prefix is empty");
  const wrapper = new KvorumClient(new NamespaceTransport(client, new KeySpace(bytes)), client);
  const outer = client.namespace ?? { root: client, prefix: EMPTY_BYTES };
  wrapper.namespace = { root: outer.root, prefix: concatBytes([outer.prefix, bytes]) };
  if (typeof prefix === "string" && /(^|[/:])undefined([/:]|$)|\[object \w+]/.test(prefix)) {
    warnOnce("A namespace's prefix was built from undefined or an object: pass each tenant's ID");
  }
  return wrapper;
}

/**
 * Prefixes the keys of requests and strips the prefix from responses. Ref: etcd
 * client/v3/namespace.
 */
class NamespaceTransport implements ClientTransport {
  readonly #client: KvorumClient;
  readonly #inner: ClientTransport;
  readonly #space: KeySpace;

  constructor(client: KvorumClient, space: KeySpace) {
    this.#client = client;
    this.#inner = client.transport;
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
    const prefixed = this.#space.addPrefix(method, request);
    const toStripped = (response: A) => toResult(this.#space.stripPrefix(method, response));
    const send = (wait: CallOptions) => this.#inner.call(method, prefixed, toStripped, wait);
    const marked = { origin: this, ...options };
    return this.#client.callInOrder?.(method, prefixed, marked, send) ?? send(marked);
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
