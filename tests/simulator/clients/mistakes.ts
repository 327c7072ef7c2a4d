import type { KvorumClient } from "../../../src/client/client.ts";
import { connect } from "../../../src/client/connect.ts";
import { FetchTransport } from "../../../src/client/transport/fetch_transport.ts";
import { leasing } from "../../../src/client/cache/leasing.ts";
import { mirror } from "../../../src/client/watch/mirror.ts";
import { namespaced } from "../../../src/client/wrappers/namespace.ts";
import { streamRange } from "../../../src/client/kv/stream_range.ts";
import { jsonCodec, typed } from "../../../src/client/wrappers/typed.ts";
import { Roles } from "../../../src/client/admin/users.ts";

const INVALID_ARGUMENT = {} as never;

/** Iterates one watch twice. */
async function shareWatch(client: KvorumClient): Promise<void> {
  const watch = client.watch("k0");
  try {
    for (const _ of [1, 2]) watch[Symbol.asyncIterator]();
  } finally {
    await watch.close();
  }
}

/** A dial function that invalid options must never reach. */
function unreachable(): never {
  throw new Error("A client with invalid options dialled");
}

/** Invalid uses of the client API. */
const MISTAKES: readonly ((client: KvorumClient) => unknown)[] = [
  (client) => client.put("k0", INVALID_ARGUMENT),
  (client) => client.put("k0", "", { previos: true } as never),
  (client) => client.put("k0", "", { ttlSeconds: 1, lease: 1n }),
  (client) => client.put("k0", "", { lease: "no id" }),
  (client) => client.range(INVALID_ARGUMENT),
  (client) => client.range("k0", { limit: 0.5 }),
  (client) => client.get("k0", { deadlineMs: -1 }),
  (client) => client.get("k0", { signal: INVALID_ARGUMENT }),
  (client) => client.entries("k0", { pageSize: 0 }).next(),
  (client) => client.entries("k0", { limit: -1 }).next(),
  (client) => client.entries("k0", { sortBy: "value" } as never).next(),
  (client) => client.txn().do(INVALID_ARGUMENT).commit(),
  (client) => client.leases.grant(INVALID_ARGUMENT),
  (client) => client.watch(INVALID_ARGUMENT),
  (client) => client.watch("k0", { startRevision: INVALID_ARGUMENT }),
  (client) => client.watch("k0", { signal: INVALID_ARGUMENT }),
  (client) => client.watch("k0", { from: 1 } as never),
  shareWatch,
  (client) => streamRange(client, "k0", { signal: INVALID_ARGUMENT }).next(),
  (client) => typed(client, jsonCodec()).put("k0", undefined),
  (client) => mirror(client, client, { prefix: "k", progressKey: "k0" }).next(),
  (client) => new Roles(client).grant("r", INVALID_ARGUMENT, "k0"),
  (client) => namespaced(client, ""),
  (client) => leasing(client, ""),
  (client) => leasing(client, "l", { ttlSeconds: 0 }),
  (client) => leasing(client, "l", { keysMax: -1 }),
  () => connect([]),
  () => connect(unreachable, { deadlineMs: -1 }),
  () => connect(unreachable, { connectTimeoutMs: NaN }),
  () => connect(unreachable, { silenceTimeoutMs: INVALID_ARGUMENT }),
  () => connect(unreachable, { deadline: 1 } as never),
  () => new FetchTransport([]),
  () => new FetchTransport(["http://sim"], { attemptTimeoutMs: -1 }),
];

/**
 * Checks that every mistake throws a `TypeError`.
 * @returns A description of the first that does not, or null.
 */
export async function faultOfMistakes(client: KvorumClient): Promise<string | null> {
  for (const mistake of MISTAKES) {
    try {
      await mistake(client);
      return `no error for ${mistake}`;
    } catch (error) {
      if (!(error instanceof TypeError)) return `${error} for ${mistake}`;
    }
  }
  return null;
}
