/** The global in which a worker that was started from memory finds its script's original URL. */
export const SCRIPT_URL_GLOBAL = "kvorumScriptUrl";

interface Scope {
  readonly document?: { readonly baseURI?: string };
  readonly location?: { readonly href: string };
  readonly [SCRIPT_URL_GLOBAL]?: string;
}

/**
 * The URL against which `fetch` resolves relative URLs, or undefined outside pages and workers.
 * Nothing resolves against a `blob:` URL, so a worker started from a blob uses its script's
 * original URL.
 */
export function baseUrl(): string | undefined {
  const scope = globalThis as Scope;
  return scope.document?.baseURI ?? scope[SCRIPT_URL_GLOBAL] ?? scope.location?.href;
}

/**
 * Parses an absolute URL.
 * @throws {TypeError} that, unlike the runtime's, does not quote the URL, which may hold a password
 */
export function parseUrl(text: string): URL {
  const url = tryParseUrl(text);
  if (url === null) throw new TypeError("Invalid URL: expected http://host:port");
  return url;
}

/** Like `URL.parse`. Some hosts, such as Jest 29's jsdom, lack both that and `URL.canParse`. */
export function tryParseUrl(text: string): URL | null {
  try {
    return new URL(text);
  } catch {
    // The error says only that the URL is invalid.
    return null;
  }
}
