import { checkBasePath } from "../../api/base_path.ts";
import type { Backups } from "../../backend/backups.ts";
import type { StoreEvent } from "../../backend/serverless/events.ts";
import { checkCacheBytes, PAGED_QUOTA_BYTES } from "../../backend/serverless/paged/page_storage.ts";
import { checkOptions, type OptionList } from "../../platform/options.ts";

/** An object stores 10 GB, which must also hold the log, unused pages and SQLite's own overhead. */
const QUOTA_BYTES_MAX = 8 * 2 ** 30;

/** Options of a {@linkcode KvorumObject}. */
export interface ObjectOptions {
  /**
   * Creates the user `root` with this password and enables authentication.
   * @default {the secret KVORUM_ROOT_PASSWORD}
   */
  readonly rootPassword?: string | undefined;
  /**
   * Raise it whenever you change `rootPassword`. Only a higher version than the store has seen
   * replaces root's password. If only the password changes, root's password logins are refused.
   *
   * @default {the variable KVORUM_ROOT_PASSWORD_VERSION, or 0}
   */
  readonly rootPasswordVersion?: number | undefined;
  /**
   * Enables authentication without a password, and rejects every password login. Outside clients
   * use tokens that a Worker issues. The store then never spends the CPU time of a password hash.
   * @default {false}
   */
  readonly tokensOnly?: boolean;
  /**
   * Lets `fetch` serve requests while authentication is disabled. Anyone who can reach it can then
   * read and write every key.
   *
   * @default {false}
   */
  readonly allowUnauthenticated?: boolean;
  /** Other origins whose pages may call `fetch`, such as `https://shop.example`, or `*`. */
  readonly cors?: readonly string[];
  /** The path below which `fetch` serves the store, such as `/kv`. By default, it is the root. */
  readonly basePath?: string;
  /**
   * The size limit of keys, values and history, at most 8 GiB.
   *
   * @default {1073741824} (1 GiB)
   */
  readonly quotaBytes?: number;
  /**
   * The most operations in one transaction, from 1 to 10,000.
   *
   * @default {128}
   */
  readonly maxTxnOps?: number | undefined;
  /**
   * Where the store backs itself up: the result of `bucketBackups`. The object's alarm takes the
   * backups, and wakes the object once per interval.
   *
   * @default {none}
   */
  readonly backup?: Backups | undefined;
  /**
   * The memory for cached pages, in bytes. Several objects may share an isolate's 128 MB.
   *
   * @default {8388608} (8 MiB)
   */
  readonly cacheBytes?: number;
  /**
   * The revisions of history that automatic compaction keeps; `Infinity` disables it. The default
   * keeps 10,000 revisions or as many bytes as the live data, whichever is more. It keeps less if
   * that exceeds an eighth of the quota, or if the store is full.
   */
  readonly retainedRevisions?: number;
  /**
   * Pins the feature level: the store rises to it, and calls that need a higher level fail. From 4,
   * an unpaged store converts to pages at once; with 3, it stays unpaged until it outgrows memory.
   * Apart from paging, a pin below 7 acts as 7, with a warning.
   */
  readonly featureLevel?: number;
  /** Receives operational events and must not throw. By default, failures go to `console.error`. */
  readonly onEvent?: (event: StoreEvent) => void;
}

const OPTIONS: OptionList<ObjectOptions> = {
  rootPassword: "any",
  rootPasswordVersion: "any",
  tokensOnly: "boolean",
  allowUnauthenticated: "boolean",
  cors: "any",
  basePath: "any",
  quotaBytes: "any",
  maxTxnOps: "any",
  backup: "any",
  cacheBytes: "any",
  retainedRevisions: "any",
  featureLevel: "any",
  onEvent: "any",
};

/**
 * Fills in the defaults. The store checks the values of the options.
 * @throws {TypeError} if an option is unknown or the quota is too large
 */
export function storeOptionsOf(
  options: ObjectOptions,
  env: unknown,
): ObjectOptions & { readonly quotaBytes: number } {
  options = checkOptions(options, OPTIONS);
  if (options.tokensOnly && options.rootPassword !== undefined) {
    throw new TypeError("Cannot use both tokensOnly and rootPassword: use one");
  }
  const secret = (env as { KVORUM_ROOT_PASSWORD?: string } | undefined)?.KVORUM_ROOT_PASSWORD;
  const { rootPassword = secret, quotaBytes = PAGED_QUOTA_BYTES } = options;
  const { rootPasswordVersion = rootPasswordVersionIn(env) } = options;
  checkBasePath(options.basePath);
  checkCacheBytes(options.cacheBytes);
  if (quotaBytes > QUOTA_BYTES_MAX) {
    throw new TypeError(
      `Invalid option quotaBytes: the limit in a Durable Object is ${QUOTA_BYTES_MAX}, got ${quotaBytes}`,
    );
  }
  return { ...options, rootPassword, rootPasswordVersion, quotaBytes };
}

/** A secret is text, and a variable may also be a number. */
function rootPasswordVersionIn(env: unknown): number {
  const value: unknown = Object(env).KVORUM_ROOT_PASSWORD_VERSION;
  if (value === undefined) return 0;
  if (/^\d{1,15}$/.test(`${value}`)) return Number(value);
  throw new TypeError("Invalid KVORUM_ROOT_PASSWORD_VERSION: must be an integer of at least 0");
}
