import type { KvorumClient } from "../client.ts";

/**
 * Returns an object that identifies the calls that may share a request or wait for each other.
 * Normally all calls of a client have one scope. On Cloudflare, each request of a Worker and each
 * storage transaction of a Durable Object has its own.
 *
 * @param owner The object whose calls are grouped. Defaults to the client.
 */
export function scopeOf(client: KvorumClient, owner: object = client): object {
  const scopes = client.status.scopes();
  if (scopes === null) return owner;
  if (!scopes.has(owner)) scopes.set(owner, {});
  return scopes.get(owner)!;
}
