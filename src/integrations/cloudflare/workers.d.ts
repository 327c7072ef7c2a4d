/** The part of the module `cloudflare:workers` that Kvorum uses. */

/**
 * The base class that makes a Durable Object's methods callable through a stub.
 * @internal
 */
export class DurableObject {
  constructor(state: unknown, env: unknown);
}
