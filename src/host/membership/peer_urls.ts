/**
 * The peer URLs of embedded members and of `--peers`. Unlike etcd's, they may lack a port or have a
 * path.
 */
import { webSocketUrl } from "../../net/channel/web_socket_channel.ts";

const DEFAULT_PORTS: Readonly<Record<string, number>> = { "http:": 80, "https:": 443 };

/** Whether a member can dial this URL. */
export function isPeerUrl(text: string): boolean {
  return /^(http|ws)s?:\/\//i.test(text) && URL.canParse(text);
}

/**
 * One spelling of a peer URL. Without a path, it is a form that every release's `memberAdd`
 * accepts.
 */
export function canonicalUrl(text: string): string {
  if (!isPeerUrl(text)) return text;
  const { protocol, hostname, port, pathname, search } = new URL(httpUrl(text, ""));
  const path = pathname.replace(/\/$/, "");
  return `${protocol}//${hostname}:${port || DEFAULT_PORTS[protocol]}${path}${search}`;
}

/** The HTTP address of a path below a peer URL. */
export function httpUrl(peerUrl: string, path: string): string {
  return webSocketUrl(peerUrl, path).replace(/^ws/, "http");
}

/** Whether two lists have the same URLs, in any order. */
export function sameUrls(some: readonly string[], others: readonly string[]): boolean {
  return some.toSorted().join() === others.toSorted().join();
}
