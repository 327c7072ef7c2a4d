import { connect, databaseCreate, databaseUrl } from "../../../src/client/mod.ts";
import { LocalCluster, type ServerProcess } from "../../support/local_cluster.ts";

/**
 * A remote Deno KV database. Deno's own KV Connect client talks to it, with its limits and its
 * resends; the server is a Kvorum member. Sets `DENO_KV_ACCESS_TOKEN`, which child processes
 * inherit.
 */
export async function startRemoteKv(): Promise<
  AsyncDisposable & { server: ServerProcess; url: string }
> {
  const cluster = new LocalCluster(1);
  await cluster.start();
  const [server] = cluster.members;
  await using client = connect(server.clientUrl);
  Deno.env.set("DENO_KV_ACCESS_TOKEN", (await databaseCreate(client, "shared")).token);
  return {
    server,
    url: databaseUrl(server.clientUrl, "shared"),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}
