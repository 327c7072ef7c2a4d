import type { SnapshotManifest } from "../common_exports.ts";
import { corruptionError, decodeMeta, MANIFEST, META } from "../frame_log/object_record.ts";
import { readStoredSegment } from "../frame_log/stored_log.ts";
import type { CachedSnapshot } from "../snapshot_cache.ts";
import { DenoKvMedium } from "./kv_medium.ts";

/**
 * A read replica's copy that is stored as the snapshot of a log store. Reading it also reveals a
 * Raft member's data, which a replica must not overwrite.
 */
export class LogStoreCopy {
  /**
   * Whether `read` has found an old replica copy to delete. Never true for a Raft member's data.
   */
  exists = false;
  readonly #kv: Deno.Kv;
  readonly #prefix: Deno.KvKey;
  readonly #description: string;

  constructor(kv: Deno.Kv, prefix: Deno.KvKey, description: string) {
    this.#kv = kv;
    this.#prefix = prefix;
    this.#description = description;
  }

  /** @param manifestIn Decodes a manifest, or returns null if it is missing or corrupted. */
  async read(
    manifestIn: (bytes: Uint8Array | null) => SnapshotManifest | null,
  ): Promise<CachedSnapshot> {
    const medium = new DenoKvMedium(this.#kv, this.#prefix, this.#description, { readsOnly: true });
    await medium.lock();
    const [meta, bytes] = await Promise.all([medium.readObject(META), medium.readObject(MANIFEST)]);
    const identity = meta && decodeMeta(meta, this.#description).identity;
    this.exists = meta !== null && identity === null;
    const manifest = manifestIn(bytes);
    if (manifest === null) return { snapshot: null, version: "", identity };
    const readSegment = async (id: string) => {
      const ref = manifest.segments.find((segment) => segment.id === id);
      const segment = ref && await readStoredSegment(medium, ref);
      if (!segment) throw corruptionError(`${this.#description}: segment ${id} is missing`);
      return segment;
    };
    return { snapshot: { manifest, readSegment }, version: "", identity };
  }

  /** Yields every key of the copy. */
  async *keys(): AsyncGenerator<Deno.KvKey> {
    yield [...this.#prefix, "owner"];
    for await (const { key } of this.#kv.list({ prefix: [...this.#prefix, "object"] })) yield key;
  }
}
