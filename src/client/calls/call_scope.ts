import type { KvorumClient } from "../client.ts";

/**
 * Identifies the calls of a client that may share a request or wait for each other. That is all of them,
 * except on Cloudflare: each request of a Worker, and each storage transaction of an object, has its own scope.
 */
export function scopeOf(client: KvorumClient): object {
  const scopes = client.status.scopes();
  if (scopes === null) return client;
  if (!scopes.has(client)) scopes.set(client, {});
  return scopes.get(client)!;
}
