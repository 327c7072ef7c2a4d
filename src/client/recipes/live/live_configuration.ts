import { checkString } from "../../calls/arguments.ts";
import type { KvorumClient } from "../../client.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import { Live, type LiveOptions } from "./live.ts";

/**
 * Returns a live view of settings, one key each: with the prefix `web/`, `{ port: 80 }` reads
 * `web/port`. Strings are stored as plain text and all other types as JSON. A setting that is
 * missing, is invalid JSON or has another type than its default gets the default.
 *
 * @param prefix The common prefix of the keys, such as `web/`.
 *
 * @example Raise a limit while the program runs
 * ```ts
 * import { liveConfiguration } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * await using web = await liveConfiguration(client, "web/", { limit: 10, greeting: "hello" });
 *
 * web.addEventListener("change", () => console.log("the limit is", web.value.limit));
 *
 * await client.put("web/limit", "20"); // as `kvorum put web/limit 20` does
 * await web.until(({ limit }) => limit === 20);
 * ```
 */
export function liveConfiguration<T extends object>(
  client: KvorumClient,
  prefix: string,
  defaults: T,
  options: LiveOptions = {},
): Promise<Live<Readonly<T>>> {
  checkString(prefix, "prefix");
  return Live.follow(client, { prefix }, (keys) => {
    const settings = Object.entries(defaults).map(([name, fallback]) => {
      const kv = keys.get(prefix + name);
      return [name, kv === undefined ? fallback : settingOf(kv, fallback)];
    });
    return Object.freeze(Object.fromEntries(settings)) as Readonly<T>;
  }, options);
}

/** Parses a setting as the type of its default. Returns the default if that fails. */
function settingOf(kv: KeyValue, fallback: unknown): unknown {
  if (typeof fallback === "string") return kv.text();
  try {
    const value = kv.json();
    return kindOf(value) === kindOf(fallback) ? value : fallback;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return fallback;
  }
}

function kindOf(value: unknown): string {
  return Array.isArray(value) ? "array" : value === null ? "null" : typeof value;
}
