import { concatBytes } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/error_message.ts";
import { toHex } from "../../../base/hex.ts";
import { sleep } from "../../../base/sleep.ts";
import { PageSizes } from "../../../base/page_sizes.ts";
import { PLATFORM_CLOCK } from "../../../platform/clock.ts";
import { create, decode, encodeToBytes } from "../../../proto/codec.ts";
import { reportsCondition } from "../../../proto/conditions.ts";
import {
  AtomicWrite,
  AtomicWriteOutput,
  AtomicWriteStatus,
  Mutation,
  MutationType,
  type ReadRange,
  SnapshotRead,
  SnapshotReadOutput,
} from "../../../proto/kv_connect.ts";
import { BATCH_ENTRIES_MAX, type RawDatabase, type RawEntry } from "./raw_database.ts";

/** Every encoded key starts with a type tag between these two bytes. */
const KEYS_START = Uint8Array.of(0x00);
const KEYS_END = Uint8Array.of(0xff);
const VERSION_BYTES = 8;
const REQUEST_TIMEOUT_MS = 60_000;
/** Network errors and 5xx responses are retried for this long, which outlasts an election. */
const RETRY_FOR_MS = 30_000;
const RETRY_PAUSE_MS = 250;
/** The data-path token is renewed this long before it expires. */
const RENEW_BEFORE_MS = 120_000;

/** The widest gap between versions that empty writes close. They take about a minute. */
const EMPTY_WRITES_MAX = 200_000n;
const EMPTY_WRITES_AT_ONCE = 64n;

/** The response to the metadata exchange. */
interface Metadata {
  readonly version: number;
  readonly databaseId: string;
  readonly endpoints: readonly { readonly url: string; readonly consistency: string }[];
  readonly token: string;
  readonly expiresAt: string;
}

/** A database behind a KV Connect URL. Ref: denoland/denokv proto/kv-connect.md. */
export class RemoteDatabase implements RawDatabase {
  readonly showsExpiry = false;
  readonly #url: string;
  readonly #accessToken: string;
  readonly #signal: AbortSignal;
  #metadata: Metadata | null = null;
  #newestVersion = 0n;
  readonly #pages = new PageSizes(BATCH_ENTRIES_MAX);

  constructor(url: string, accessToken: string, signal: AbortSignal) {
    this.#url = url;
    this.#accessToken = accessToken;
    this.#signal = signal;
  }

  async read(afterKey: Uint8Array | null, limit: number): Promise<readonly RawEntry[]> {
    const start = afterKey === null ? KEYS_START : concatBytes([afterKey, KEYS_START]);
    const pages = this.#pages;
    for (;;) {
      try {
        const range = {
          start,
          end: KEYS_END,
          limit: Math.min(limit, pages.keyCount),
          reverse: false,
        };
        const kvs = await this.#readRange(range);
        pages.adaptTo({ kvs });
        return kvs;
      } catch (error) {
        if (!reportsCondition(messageOf(error), "page too large") || !pages.shrink()) throw error;
      }
    }
  }

  async lastKey(): Promise<Uint8Array | null> {
    const range = { start: KEYS_START, end: KEYS_END, limit: 1, reverse: true };
    return (await this.#readRange(range))[0]?.key ?? null;
  }

  async write(entries: readonly RawEntry[]): Promise<void> {
    const mutations = entries.map(({ key, value: data, encoding, expiresAtMs: expireAtMs = 0 }) =>
      create(Mutation, {
        key,
        value: { data, encoding },
        mutationType: MutationType.SET,
        expireAtMs,
      })
    );
    const request = encodeToBytes(AtomicWrite, create(AtomicWrite, { mutations }));
    const output = decode(AtomicWriteOutput, await this.#call("atomic_write", request));
    if (output.status !== AtomicWriteStatus.SUCCESS) throw new Error("the target rejects writes");
    this.#note(output.versionstamp);
  }

  newestVersion(): bigint {
    return this.#newestVersion;
  }

  /** KV Connect cannot set a version, but even an empty write takes a new one. */
  async advancePast(version: bigint): Promise<boolean> {
    await this.write([]);
    for (let left = EMPTY_WRITES_MAX; this.#newestVersion < version;) {
      const gap = version - this.#newestVersion;
      if (gap > left) return false;
      const count = gap < EMPTY_WRITES_AT_ONCE ? gap : EMPTY_WRITES_AT_ONCE;
      await Promise.all(Array.from({ length: Number(count) }, () => this.write([])));
      left -= count;
    }
    return true;
  }

  #note(versionstamp: Uint8Array): void {
    const version = BigInt(`0x0${toHex(versionstamp.subarray(0, VERSION_BYTES))}`);
    if (version > this.#newestVersion) this.#newestVersion = version;
  }

  async #readRange(range: ReadRange): Promise<readonly RawEntry[]> {
    const request = encodeToBytes(SnapshotRead, { ranges: [range] });
    const output = decode(SnapshotReadOutput, await this.#call("snapshot_read", request));
    if (output.readDisabled || output.ranges.length !== 1) {
      throw new Error("the database rejects reads");
    }
    const { values } = output.ranges[0];
    for (const { versionstamp } of values) this.#note(versionstamp);
    return values;
  }

  async #call(method: string, body: Uint8Array): Promise<Uint8Array> {
    const { version, databaseId, endpoints, token } = await this.#currentMetadata();
    const endpoint = endpoints.find(({ consistency }) => consistency === "strong");
    if (endpoint === undefined) throw new Error("the database has no strongly consistent endpoint");
    return await this.#post(
      `${new URL(endpoint.url, this.#url)}`.replace(/\/?$/, `/${method}`),
      body,
      {
        "authorization": `Bearer ${token}`,
        "content-type": "application/x-protobuf",
        "x-denokv-database-id": databaseId,
        "x-denokv-version": String(version),
      },
    );
  }

  async #currentMetadata(): Promise<Metadata> {
    const known = this.#metadata;
    if (known !== null && Date.parse(known.expiresAt) - RENEW_BEFORE_MS > Date.now()) return known;
    const request = new TextEncoder().encode(JSON.stringify({ supportedVersions: [2, 3] }));
    const response = await this.#post(this.#url, request, {
      "authorization": `Bearer ${this.#accessToken}`,
      "content-type": "application/json",
    });
    return this.#metadata = JSON.parse(new TextDecoder().decode(response));
  }

  /** Retrying is safe because reads and unconditional sets are idempotent. */
  async #post(url: string, bytes: Uint8Array, headers: HeadersInit): Promise<Uint8Array> {
    const giveUpAtMs = PLATFORM_CLOCK.nowMs() + RETRY_FOR_MS;
    const body = new Uint8Array(bytes);
    for (;;) {
      let status = 0;
      let problem: string;
      try {
        const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]);
        const response = await fetch(url, { method: "POST", body, headers, signal });
        if (response.ok) return new Uint8Array(await response.arrayBuffer());
        status = response.status;
        problem = `status ${status} ${(await response.text()).trim().slice(0, 200)}`;
      } catch (error) {
        this.#signal.throwIfAborted();
        problem = messageOf(Object(error).cause ?? error);
      }
      const isTransient = status === 0 || status >= 500;
      if (!isTransient || PLATFORM_CLOCK.nowMs() > giveUpAtMs) {
        throw new Error(`${new URL(url).origin}: ${problem}`);
      }
      await sleep(PLATFORM_CLOCK, RETRY_PAUSE_MS);
    }
  }

  /** It holds no connection of its own. */
  [Symbol.dispose](): void {}
}
