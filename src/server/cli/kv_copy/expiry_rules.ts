/** The flag `--expire`, which gives entries the expiry times that a URL does not show. */
import { CommandError } from "../../../base/command_error.ts";
import { startsWith } from "../../../base/bytes.ts";
import { encodeKey } from "../../../extras/deno_kv/keys.ts";
import { partsOf } from "../../flags/flags.ts";
import { parseDurationMs } from "../../flags/values.ts";
import type { RawEntry } from "./raw_database.ts";

/** Follows the zero byte that would end a key part, if the part continues. */
const ESCAPE = 0xff;

/** The entries at and below an encoded key expire at one time. */
interface ExpiryRule {
  /** The prefix as it was given. */
  readonly name: string;
  readonly prefix: Uint8Array;
  readonly expiresAtMs: number;
}

/** The expiry times of one copy. */
export class ExpiryRules {
  /** Whether the flag has a rule, or says that no entry expires. */
  readonly isGiven: boolean;
  readonly #rules: readonly ExpiryRule[];
  readonly #unused: Set<ExpiryRule>;

  /**
   * @param text `none`, or `PREFIX=DURATION,…`, with slashes between a prefix's string parts.
   * @throws {CommandError} if a rule is malformed
   */
  constructor(text: string, nowMs: number) {
    const parts = partsOf(text);
    this.isGiven = parts.length > 0;
    this.#rules = (parts.join() === "none" ? [] : parts).map((rule) => parseRule(rule, nowMs))
      .sort((a, b) => b.prefix.length - a.prefix.length);
    this.#unused = new Set(this.#rules);
  }

  /** The prefixes that no entry has had so far. */
  get unusedPrefixes(): string[] {
    return [...this.#unused].map(({ name }) => name);
  }

  /** Gives an entry that has no expiry time that of the rule with the longest prefix of its key. */
  apply(entry: RawEntry): RawEntry {
    const rule = this.#rules.find(({ prefix }) => hasPrefix(entry.key, prefix));
    if (rule === undefined) return entry;
    this.#unused.delete(rule);
    return { expiresAtMs: rule.expiresAtMs, ...entry };
  }
}

function parseRule(rule: string, nowMs: number): ExpiryRule {
  const [, name = "", duration = ""] = /^(.+?)\/?=([^=]*)$/s.exec(rule) ?? [];
  const durationMs = parseDurationMs(duration) ?? 0;
  if (durationMs < 1) {
    throw new CommandError(
      `--expire must list PREFIX=DURATION, such as sessions=720h,oauth/states=10m: it has "${rule}"`,
    );
  }
  return { name, prefix: encodeKey(name.split("/")), expiresAtMs: nowMs + Math.ceil(durationMs) };
}

function hasPrefix(key: Uint8Array, prefix: Uint8Array): boolean {
  return startsWith(key, prefix) && key[prefix.length] !== ESCAPE;
}
