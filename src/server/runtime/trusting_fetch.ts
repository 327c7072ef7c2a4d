import tls from "node:tls";
import { RUNTIME } from "./runtime.ts";

/**
 * Returns a `fetch` that trusts the certificate authorities `ca`.
 *
 * Why: no option of `fetch` is common to the runtimes, and Node.js has only a setting of the
 * process.
 */
export function fetchTrusting(ca: string[]): typeof fetch {
  if (RUNTIME === "node") Reflect.get(tls, "setDefaultCACertificates")(ca);
  const options = RUNTIME === "deno"
    ? { client: Deno.createHttpClient({ caCerts: ca }) }
    : { tls: { ca } };
  return (url, init) => fetch(url, { ...options, ...init });
}
