import { SITE } from "../installation.ts";
import { CommandError } from "../../base/command_error.ts";
import { type FlagValues, partsOf } from "./flags.ts";
import { ETCD, OWN, type ServeFlag } from "./serve_flag.ts";

/** The flags for browser access and the dashboard. */
export const BROWSER_FLAGS: readonly ServeFlag[] = [
  ETCD.text(
    "cors",
    "Comma-separated browser origins to allow, such as https://shop.example, https://*.example or *. Default: same origin only",
  ),
  ETCD.with({
    guard: { ifEmpty: "warn", effect: "this setting does not restrict the Host header" },
  }).text(
    "host-whitelist",
    "Comma-separated names to accept in the Host header of requests without TLS. Default: any",
  ),
  OWN.with({ needs: (value) => ({ read: [dashboardDirectory(value) ?? ""] }) }).text(
    "dashboard",
    "Directory with the web dashboard to serve at /, or off to serve none. Default: the " +
      "built-in dashboard",
  ),
];

/** The parsed browser flags. */
export interface BrowserSettings {
  readonly pages: PageSettings;
  /** The directory of the dashboard's files, or null if it is off. */
  readonly dashboardDir: string | null;
}

/** The allowed origins and hosts. */
export interface PageSettings {
  /** Normalized origins, or `*`. */
  readonly origins: readonly string[];
  /** Normalized host names, or `*`. */
  readonly hosts: readonly string[];
}

/**
 * Reads the flags.
 * @throws {CommandError}
 */
export function parseBrowsers(flags: FlagValues): BrowserSettings {
  return { pages: parsePages(flags), dashboardDir: dashboardDirectory(flags.get("dashboard")) };
}

/**
 * Reads `--cors` and `--host-whitelist`.
 * @throws {CommandError}
 */
export function parsePages(flags: FlagValues): PageSettings {
  return {
    origins: partsOf(flags.get("cors")).map(parseOrigin),
    hosts: partsOf(flags.get("host-whitelist")).map(parseHost),
  };
}

/**
 * The dashboard's directory for a value of `--dashboard`: the installed one by default, or null for
 * "off".
 */
export function dashboardDirectory(flag: string): string | null {
  if (flag === "off") return null;
  return flag || SITE;
}

/**
 * Normalizes an origin to the form that browsers send.
 * @throws {CommandError}
 */
function parseOrigin(text: string): string {
  if (text === "*") return text;
  const { protocol, host, pathname = "", username, search, hash } = URL.parse(text) ?? {};
  const hasStrayWildcard = host?.replace(/^\*\.(?=[^:])/, "").includes("*");
  if (!host || hasStrayWildcard || username || search || hash || pathname.length > 1) {
    throw new CommandError(
      `--cors must have origins such as https://shop.example or https://*.example: it has "${text}"`,
    );
  }
  return `${protocol}//${host}`;
}

/** Normalizes a host as URLs do: lowercase, with an IPv6 address in brackets. */
function parseHost(text: string): string {
  const host = text.includes(":") && !text.startsWith("[") ? `[${text}]` : text;
  return URL.parse(`http://${host}`)?.hostname ?? text;
}
