/**
 * A client with the member that it reaches. This file imports no HTTP server, so that tests which
 * use it also run on other runtimes.
 */
import { type MultiplexOptions, MultiplexServer } from "../support/multiplex_server.ts";
import type { Credentials, KvorumClient } from "../../src/client/mod.ts";
import { ReadReplica } from "../../src/host/read_replica/mod.ts";
import type { LocalMember } from "../support/local_member.ts";

/** A connected client and its member. */
export interface Connected extends AsyncDisposable {
  readonly client: KvorumClient;
  readonly member: LocalMember;
}

/** Connects a client. */
export type Connect = (
  member: LocalMember,
  credentials?: Credentials,
  options?: Partial<MultiplexOptions>,
) => Promise<Connected>;

/** Uses the client of an in-process read replica, which must log in before it opens. */
export const besideReadReplica: Connect = async (
  member: LocalMember,
  credentials?: Credentials,
  options?: Partial<MultiplexOptions>,
): Promise<Connected> => {
  const server = new MultiplexServer({ backend: member, ...options });
  const endpoints = () => server.connect();
  const { client } = await ReadReplica.open({ endpoints, ...credentials });
  return connected(member, client, server);
};

/**
 * Disposes of the client and its server together. Not every runtime has an `AsyncDisposableStack`.
 */
export function connected(
  member: LocalMember,
  client: KvorumClient,
  server: Disposable | AsyncDisposable,
): Promise<Connected> {
  return Promise.resolve({
    client,
    member,
    async [Symbol.asyncDispose]() {
      await client.close();
      if (Symbol.asyncDispose in server) await server[Symbol.asyncDispose]();
      else server[Symbol.dispose]();
    },
  });
}
