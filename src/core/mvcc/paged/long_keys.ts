import { compareBytes } from "../../../base/bytes.ts";
import { type PageRef, readRef, REF_BYTES, writeRef } from "./page_format.ts";
import { type Pager, PLAIN_PAGE } from "./pager.ts";

/** A node holds up to this share of a page of each key: 500 bytes by default. */
const INLINE_SHARE = 1 / 16;
/** After the inline part of a long key: the reference to its page, and its length as a u32. */
const LINK_BYTES = REF_BYTES + 4;

/**
 * Keeps tree nodes small whatever the keys. The _stored form_ of a short key is the key itself.
 * That of a long one is its beginning and a link to a page with the whole key, which the entry
 * owns.
 */
export class LongKeys {
  /** The length of the longest short key. Any longer stored form is that of a long key. */
  readonly inlineBytes: number;
  readonly #pager: Pager;

  constructor(pager: Pager) {
    this.#pager = pager;
    this.inlineBytes = Math.floor(pager.pageBytes * INLINE_SHARE);
  }

  /** Returns the stored form of a key for a new entry. */
  store(key: Uint8Array): Uint8Array {
    const { inlineBytes } = this;
    if (key.length <= inlineBytes) return key;
    const stored = new Uint8Array(inlineBytes + LINK_BYTES);
    const view = new DataView(stored.buffer);
    stored.set(key.subarray(0, inlineBytes));
    writeRef(view, inlineBytes, this.#pager.add(PLAIN_PAGE.decode(new Uint8Array(key))));
    view.setUint32(inlineBytes + REF_BYTES, key.length, true);
    return stored;
  }

  /** The key of a stored form. The caller must not modify it. */
  load(stored: Uint8Array): Uint8Array {
    if (stored.length <= this.inlineBytes) return stored;
    return this.#pager.get(this.#link(stored).ref, PLAIN_PAGE).bytes;
  }

  /** Compares a long key with `key`, which starts with its inline part. */
  compare(stored: Uint8Array, key: Uint8Array): number {
    return key.length === this.inlineBytes ? 1 : compareBytes(this.load(stored), key);
  }

  /** Frees the page, if any, of an entry that was removed. */
  release(stored: Uint8Array): void {
    if (stored.length <= this.inlineBytes) return;
    const { ref, length } = this.#link(stored);
    this.#pager.release(ref, length);
  }

  #link(stored: Uint8Array): { readonly ref: PageRef; readonly length: number } {
    const view = new DataView(stored.buffer, stored.byteOffset + this.inlineBytes, LINK_BYTES);
    return { ref: readRef(view, 0), length: view.getUint32(REF_BYTES, true) };
  }
}
