import { concatBytes } from "../../base/bytes.ts";
import { StorageCorruptedError } from "../errors.ts";
import { corruptionError, decodeManifest, encodeManifest } from "../frame_log/object_record.ts";
import type { Segment, SegmentRef, SnapshotManifest } from "../common_exports.ts";
import type { CachedSnapshot, SnapshotCache } from "../snapshot_cache.ts";
import { retryWhileLocked } from "../sqlite_retry.ts";
import { explainKvError } from "./fenced_kv.ts";
import { COMMIT_PAGES_MAX, COMMIT_REMOVALS_MAX, pagesOf, VALUE_BYTES_MAX } from "./kv_limits.ts";
import { LogStoreCopy } from "./log_store_copy.ts";

/** The value of the head key, as last read or written. */
interface Head {
  readonly versionstamp: string | null;
  readonly manifest: SnapshotManifest | null;
}

/**
 * A read replica's copy in Deno KV, shared by all instances of a program.
 *
 *     [...prefix, "copy", "head"]            the manifest; empty during the first upload
 *     [...prefix, "copy", "page", id, n]     the segments, 64 KiB a page
 *     [...prefix, "copy", "stray", id]       the length of a segment that the manifest omits
 *
 * Safety: every commit checks and rewrites the head. A write that takes several commits therefore
 * stops as soon as another instance commits, and no instance deletes a page that another relies on.
 */
export class DenoKvCache implements SnapshotCache {
  readonly #kv: Deno.Kv;
  readonly #prefix: Deno.KvKey;
  readonly #description: string;
  readonly #logStoreCopy: LogStoreCopy;
  #head: Head = { versionstamp: null, manifest: null };
  /** Whether an interrupted write may have left pages behind. */
  #mayHaveStrays = true;

  constructor(kv: Deno.Kv, prefix: Deno.KvKey, description: string) {
    this.#kv = kv;
    this.#prefix = prefix;
    this.#description = description;
    this.#logStoreCopy = new LogStoreCopy(kv, prefix, description);
  }

  read(): Promise<CachedSnapshot> {
    return this.#explained(async () => {
      const { value, versionstamp } = await this.#kv.get(this.#key("head"));
      const manifest = this.#manifestIn(value);
      if (versionstamp !== this.#head.versionstamp) this.#mayHaveStrays = true;
      this.#head = { versionstamp, manifest };
      if (versionstamp === null) {
        return await this.#logStoreCopy.read((bytes) => this.#manifestIn(bytes));
      }
      const readSegment = (id: string) => this.#explained(() => this.#readSegment(id));
      return { snapshot: manifest && { manifest, readSegment }, version: versionstamp };
    });
  }

  /** A corrupted head counts as an empty cache, which the next write replaces. */
  #manifestIn(value: unknown): SnapshotManifest | null {
    if (!(value instanceof Uint8Array) || value.length === 0) return null;
    try {
      return decodeManifest(value, this.#description);
    } catch (error) {
      if (error instanceof StorageCorruptedError) return null;
      throw error;
    }
  }

  async #readSegment(id: string): Promise<Uint8Array> {
    const pages = await Array.fromAsync(
      this.#kv.list<Uint8Array>({ prefix: this.#key("page", id) }),
    );
    if (pages.length === 0) throw corruptionError(`${this.#description}: segment ${id} is missing`);
    return concatBytes(pages.map(({ value }) => value));
  }

  replace(manifest: SnapshotManifest, segments: readonly Segment[]): Promise<string | null> {
    return this.#explained(async () => {
      const isReplaced = await this.#replace(manifest, segments);
      if (isReplaced) await this.#deleteLeftovers();
      return isReplaced ? this.#head.versionstamp : null;
    });
  }

  async #replace(manifest: SnapshotManifest, segments: readonly Segment[]): Promise<boolean> {
    const old = this.#head.manifest;
    const [stored, wanted] = [idsOf(old), idsOf(manifest)];
    const added = segments.filter(({ id }) => wanted.has(id) && !stored.has(id));
    const removed = old?.segments.filter(({ id }) => !wanted.has(id)) ?? [];
    const pages = added.flatMap(({ id, bytes }) =>
      // Deno KV would store the whole buffer behind a view.
      pagesOf(bytes).map((page, n) => ({ key: this.#key("page", id, n), page: page.slice() }))
    );
    // One commit also carries the head, which may take a page.
    const pagesMax = COMMIT_PAGES_MAX - 1;
    const removedKeys = removed.flatMap((ref) => this.#pageKeys(ref));
    const addedBytes = added.reduce((sum, { bytes }) => sum + bytes.length, 0);
    if (addedBytes <= pagesMax * VALUE_BYTES_MAX && removedKeys.length <= COMMIT_REMOVALS_MAX) {
      return await this.#commit(manifest, (operation) => {
        for (const { key, page } of pages) operation.set(key, page);
        for (const key of removedKeys) operation.delete(key);
      });
    }
    this.#mayHaveStrays = true;
    const refs = [...added.map(({ id, bytes }) => ({ id, byteLength: bytes.length })), ...removed];
    return await this.#commitEach(refs, COMMIT_REMOVALS_MAX, (operation, { id, byteLength }) => {
      operation.set(this.#key("stray", id), byteLength);
    }) &&
      await this.#commitEach(pages, pagesMax, (operation, { key, page }) => {
        operation.set(key, page);
      }) &&
      await this.#commit(manifest, () => {});
  }

  /**
   * Deletes the pages that the manifest does not name. If another writer comes first, it does so.
   */
  async #deleteLeftovers(): Promise<void> {
    const keys: Deno.KvKey[] = [];
    if (this.#mayHaveStrays) {
      const wanted = idsOf(this.#head.manifest);
      for await (const { key, value } of this.#kv.list<number>({ prefix: this.#key("stray") })) {
        const id = String(key.at(-1));
        if (!wanted.has(id)) keys.push(...this.#pageKeys({ id, byteLength: value }));
        keys.push(key);
      }
    }
    if (this.#logStoreCopy.exists) {
      for await (const key of this.#logStoreCopy.keys()) keys.push(key);
    }
    const remove = (operation: Deno.AtomicOperation, key: Deno.KvKey) => void operation.delete(key);
    if (await this.#commitEach(keys, COMMIT_REMOVALS_MAX, remove)) {
      this.#mayHaveStrays = this.#logStoreCopy.exists = false;
    }
  }

  /** Commits `items` in batches under the current manifest. Returns false on a conflict. */
  async #commitEach<T>(
    items: readonly T[],
    batchSize: number,
    add: (operation: Deno.AtomicOperation, item: T) => void,
  ): Promise<boolean> {
    for (let from = 0; from < items.length; from += batchSize) {
      const isCommitted = await this.#commit(this.#head.manifest, (operation) => {
        for (const item of items.slice(from, from + batchSize)) add(operation, item);
      });
      if (!isCommitted) return false;
    }
    return true;
  }

  async #commit(
    manifest: SnapshotManifest | null,
    fill: (operation: Deno.AtomicOperation) => void,
  ): Promise<boolean> {
    const key = this.#key("head");
    const operation = this.#kv.atomic().check({ key, versionstamp: this.#head.versionstamp });
    operation.set(key, manifest === null ? new Uint8Array() : encodeManifest(manifest).slice());
    fill(operation);
    const result = await retryWhileLocked(() => operation.commit());
    if (result.ok) this.#head = { versionstamp: result.versionstamp, manifest };
    return result.ok;
  }

  #key(...parts: Deno.KvKeyPart[]): Deno.KvKey {
    return [...this.#prefix, "copy", ...parts];
  }

  #pageKeys({ id, byteLength }: SegmentRef): Deno.KvKey[] {
    const length = Math.ceil(byteLength / VALUE_BYTES_MAX);
    return Array.from({ length }, (_, n) => this.#key("page", id, n));
  }

  async #explained<T>(call: () => Promise<T>): Promise<T> {
    try {
      return await call();
    } catch (error) {
      throw explainKvError(error, this.#description);
    }
  }

  // deno-lint-ignore require-await -- a failure must reject, not throw
  async close(): Promise<void> {
    this.#kv.close();
  }
}

function idsOf(manifest: SnapshotManifest | null): Set<string> {
  return new Set(manifest?.segments.map(({ id }) => id));
}
