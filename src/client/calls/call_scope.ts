import type { KvorumClient } from "../client.ts";

/**
 * Identifies the calls of a client that may share a request or wait for each other. That is all of
 * them, except on Cloudflare: each request of a Worker, and each storage transaction of an object,
 * has its own scope.
 *
 * @param owner What the calls must have in common, if not the client.
 */
export function scopeOf(client: KvorumClient, owner: object = client): object {
  const scopes = client.status.scopes();
  if (scopes === null) return owner;
  if (!scopes.has(owner)) scopes.set(owner, {});
  return scopes.get(owner)!;
}
