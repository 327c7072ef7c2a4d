import { messageOf } from "../../../base/error_message.ts";
import { warnOnce } from "../../../platform/warnings.ts";
import { checkCallOptions, checkString, waitOf } from "../../calls/arguments.ts";
import type { KvorumClient } from "../../client.ts";
import type { KeyValue } from "../../kv/key_value.ts";
import { Live, type LiveOptions } from "./live.ts";

/** Options of {@linkcode liveConfiguration}. */
export interface LiveConfigurationOptions extends LiveOptions {
  /**
   * Receives each invalid value. With this option, a setting that is invalid at the first load gets
   * its default.
   *
   * @default {the first load rejects, and a later invalid value logs a warning}
   */
  readonly onInvalid?: (error: unknown, kv: KeyValue) => void;
}

/** The key that a setting was last read from, and its last valid value. */
interface Setting {
  readonly kv: KeyValue | undefined;
  readonly value: unknown;
}

/**
 * Returns a live view of settings, one key each: with the prefix `web/`, `{ port: 80 }` reads
 * `web/port`. Strings are stored as plain text and all other types as JSON. A boolean may have any
 * letter case, and a default of null or undefined accepts any JSON, or else plain text. A missing
 * setting gets its default. One that becomes invalid keeps its last valid value.
 *
 * @param prefix The common prefix of the keys, such as `web/`.
 * @throws {Error} if a setting is invalid at the first load, unless `onInvalid` is given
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
export async function liveConfiguration<T extends object>(
  client: KvorumClient,
  prefix: string,
  defaults: T,
  options: LiveConfigurationOptions = {},
): Promise<Live<Readonly<T>>> {
  checkString(prefix, "prefix");
  options = checkCallOptions(options, { onInvalid: "any" });
  const settings = new Map<string, Setting>();
  let onInvalid = options.onInvalid ?? rejectInvalid;

  function read(name: string, fallback: unknown, kv: KeyValue | undefined): unknown {
    const last = settings.get(name) ?? { kv: undefined, value: fallback };
    if (kv === last.kv) return last.value;
    let { value } = last;
    try {
      value = kv === undefined ? fallback : settingOf(kv, fallback);
    } catch (error) {
      onInvalid(error, kv as KeyValue);
    }
    settings.set(name, { kv, value });
    return value;
  }

  const wait = waitOf(options) as LiveOptions;
  const live = await Live.followChanges(
    client,
    { prefix },
    (keys, update) => {
      // A view that has dropped its keys has not seen the settings deleted.
      if (update === null) return Object.freeze({ ...defaults });
      const entries = Object.entries(defaults)
        .map(([name, fallback]) => [name, read(name, fallback, keys.get(prefix + name))]);
      onInvalid = options.onInvalid ?? warnOfInvalid;
      return Object.freeze(Object.fromEntries(entries)) as Readonly<T>;
    },
    wait,
    true,
  );
  function forget(): void {
    settings.clear();
    onInvalid = options.onInvalid ?? rejectInvalid;
  }
  client.status.addEventListener("userchange", forget, { signal: live.ended });
  return live;
}

/**
 * Parses a setting as the type of its default.
 * @throws {Error} naming the key, but not its value, which may be a secret
 */
function settingOf(kv: KeyValue, fallback: unknown): unknown {
  const text = kv.text();
  if (typeof fallback === "string") return text;
  const kind = kindOf(fallback ?? null);
  try {
    const value = JSON.parse(kind === "boolean" ? text.toLowerCase() : text);
    if (kind === "null" || kindOf(value) === kind) return value;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  if (kind === "null") return text;
  throw new Error(`The setting ${JSON.stringify(kv.name)} is not a JSON ${kind}`);
}

function rejectInvalid(error: unknown): never {
  throw new Error(`${messageOf(error)}: correct it, or pass onInvalid to start with its default`);
}

function warnOfInvalid(error: unknown): void {
  warnOnce(`${messageOf(error)}, so it keeps its last valid value; pass onInvalid to handle this`);
}

function kindOf(value: unknown): string {
  return Array.isArray(value) ? "array" : value === null ? "null" : typeof value;
}
