import { baseUrl } from "../../platform/base_url.ts";

/** Starts with `/`, `./` or `../`. Other text without a scheme names a host. */
const PATH = /^\.{0,2}\//;

/** Whether an endpoint is a path, and there is no page against which to resolve it. */
export function lacksPage(endpoint: string | URL): boolean {
  const text = absoluteEndpoint(endpoint);
  return PATH.test(text) && !text.startsWith("//");
}

/**
 * Returns an endpoint as text. In a page or its worker, a path such as `/kv` becomes a full URL.
 */
export function absoluteEndpoint(endpoint: string | URL): string {
  if (endpoint instanceof URL) return endpoint.href;
  if (!PATH.test(endpoint)) return endpoint;
  const base = baseUrl();
  return base === undefined ? endpoint : new URL(endpoint, base).href;
}
