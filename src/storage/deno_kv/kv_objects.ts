import { concatBytes } from "../../base/bytes.ts";
import { StorageError } from "../errors.ts";
import { corruptionError } from "../frame_log/object_record.ts";
import type { FencedKv } from "./fenced_kv.ts";
import { OBJECT_COMMIT_PAGES, OBJECT_PAGES_MAX, pagesOf, VALUE_BYTES_MAX } from "./kv_limits.ts";

/** Locates an object's pages. */
interface Pointer {
  readonly generation: number;
  readonly pageCount: number;
  readonly byteLength: number;
}

/**
 * Objects in Deno KV. Each version of an object is written under a new generation. The commit of
 * its last pages also updates the pointer and removes the old generation, which makes the
 * replacement atomic. A generation that takes several commits is marked as a stray until then, so
 * that an interrupted write can be cleaned up without a scan of all pages.
 */
export class KvObjects {
  readonly #kv: FencedKv;
  readonly #prefix: Deno.KvKey;
  readonly #pointers = new Map<string, Pointer>();
  #byteLength = 0;

  constructor(kv: FencedKv, prefix: Deno.KvKey) {
    this.#kv = kv;
    this.#prefix = prefix;
  }

  #pageKey(name: string, generation: number, page: number): Deno.KvKey {
    return [...this.#prefix, "page", name, generation, page];
  }

  #pointerKey(name: string): Deno.KvKey {
    return [...this.#prefix, "pointer", name];
  }

  #strayKey(name: string, generation: number): Deno.KvKey {
    return [...this.#prefix, "stray", name, generation];
  }

  /** Loads the pointers of all objects. */
  async load(): Promise<void> {
    this.#pointers.clear();
    this.#byteLength = 0;
    for await (const { key, value } of this.#kv.list([...this.#prefix, "pointer"])) {
      const name = String(key.at(-1));
      if (!isPointer(value)) {
        throw corruptionError(`${this.#kv.description}: invalid pointer to "${name}"`);
      }
      this.#pointers.set(name, value);
      this.#byteLength += value.byteLength;
    }
  }

  /** The names of all objects. */
  names(): string[] {
    return [...this.#pointers.keys()];
  }

  /** Reads an object, or null. */
  async read(name: string): Promise<Uint8Array | null> {
    const pointer = this.#pointers.get(name);
    if (pointer === undefined) return null;
    const pages: Uint8Array[] = [];
    const prefix = [...this.#prefix, "page", name, pointer.generation];
    for await (const { value } of this.#kv.list(prefix)) {
      if (!(value instanceof Uint8Array)) {
        throw corruptionError(`${this.#kv.description}: invalid page in "${name}"`);
      }
      pages.push(value);
    }
    return pages.length === 1 ? pages[0] : concatBytes(pages);
  }

  /** Removes what an interrupted write left. */
  async removeStrays(): Promise<void> {
    for await (const { key, value } of this.#kv.list([...this.#prefix, "stray"])) {
      const [name, generation] = key.slice(-2);
      await this.#kv.commit((operation) => {
        operation.delete(key);
        for (let page = 0; page < Number(value); page++) {
          operation.delete(this.#pageKey(String(name), Number(generation), page));
        }
      });
    }
  }

  /** Writes or replaces an object. */
  async write(name: string, bytes: Uint8Array): Promise<void> {
    const pages = pagesOf(bytes);
    if (pages.length > OBJECT_PAGES_MAX) {
      throw new StorageError(
        `Cannot write "${name}" to ${this.#kv.description}: ${bytes.length} bytes exceed the limit of ${
          OBJECT_PAGES_MAX * VALUE_BYTES_MAX
        }`,
      );
    }
    const old = this.#pointers.get(name);
    const pointer: Pointer = {
      generation: (old?.generation ?? 0) + 1,
      pageCount: pages.length,
      byteLength: bytes.length,
    };
    for (let from = 0; from < pages.length; from += OBJECT_COMMIT_PAGES) {
      const to = Math.min(pages.length, from + OBJECT_COMMIT_PAGES);
      await this.#kv.commit((operation) => {
        for (let page = from; page < to; page++) {
          operation.set(this.#pageKey(name, pointer.generation, page), pages[page]);
        }
        if (to < pages.length) {
          if (from === 0) operation.set(this.#strayKey(name, pointer.generation), pages.length);
          return;
        }
        operation.delete(this.#strayKey(name, pointer.generation));
        operation.set(this.#pointerKey(name), pointer);
        if (old !== undefined) this.#deletePages(operation, name, old);
      });
    }
    this.#pointers.set(name, pointer);
    this.#byteLength += pointer.byteLength - (old?.byteLength ?? 0);
  }

  /** Removes an object, if there is one. */
  async remove(name: string): Promise<void> {
    const pointer = this.#pointers.get(name);
    if (pointer === undefined) return;
    await this.#kv.commit((operation) => {
      operation.delete(this.#pointerKey(name));
      this.#deletePages(operation, name, pointer);
    });
    this.#pointers.delete(name);
    this.#byteLength -= pointer.byteLength;
  }

  #deletePages(operation: Deno.AtomicOperation, name: string, pointer: Pointer): void {
    for (let page = 0; page < pointer.pageCount; page++) {
      operation.delete(this.#pageKey(name, pointer.generation, page));
    }
  }

  /** How many bytes the objects occupy. */
  byteLength(): number {
    return this.#byteLength;
  }
}

function isPointer(value: unknown): value is Pointer {
  return typeof value === "object" && value !== null && "generation" in value &&
    "pageCount" in value && "byteLength" in value;
}
