/** The version of this package, as in `deno.json`. */
export const VERSION = "0.17.0";

/** The header of the requests that Kvorum writes itself. Some gateways refuse a request without. */
export const USER_AGENT = `kvorum/${VERSION}`;
