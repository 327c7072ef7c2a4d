/**
 * The stored form of a page. Numbers are little-endian.
 *
 *      0  16 hexadecimal digits: the checksums of all that follows
 *     16  u32  page ID
 *     20  u32  epoch
 *     24  content
 *
 * The ID and the epoch expose a page that is intact but misplaced or outdated, as after a lost
 * write.
 */
import { contentSums } from "../content_sums.ts";

const SUMS_BYTES = 16;
const AT_ID = 16;
const HEADER_BYTES = 24;

/** The size of an encoded {@linkcode PageRef}. */
export const REF_BYTES = 8;

/** Names one version of a page. */
export interface PageRef {
  readonly id: number;
  /** The number of checkpoints and pins before the page was allocated. */
  readonly epoch: number;
}

/** Thrown when a page is missing, corrupt or outdated. */
export class CorruptedPageError extends Error {
  override name = "CorruptedPageError";
  readonly pageId: number;

  constructor(pageId: number, what: string, options?: ErrorOptions) {
    super(
      `Cannot read page ${pageId} of the store: ${what}. Restore a backup, or salvage the store`,
      options,
    );
    this.pageId = pageId;
  }
}

/**
 * Runs a read that changes nothing. If it needs an unreadable page, reports that and returns
 * undefined.
 */
export function unlessCorrupted<T>(
  read: () => T,
  onLost?: (error: CorruptedPageError) => void,
): T | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof CorruptedPageError)) throw error;
    onLost?.(error);
  }
}

/** Reads a reference that {@linkcode writeRef} wrote. */
export function readRef(view: DataView, offset: number): PageRef {
  return { id: view.getUint32(offset, true), epoch: view.getUint32(offset + 4, true) };
}

/** Writes a reference in {@linkcode REF_BYTES} bytes. */
export function writeRef(view: DataView, offset: number, { id, epoch }: PageRef): void {
  view.setUint32(offset, id, true);
  view.setUint32(offset + 4, epoch, true);
}

/** Returns the stored form of a page's content. */
export function sealPage(ref: PageRef, content: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES + content.length);
  writeRef(new DataView(bytes.buffer), AT_ID, ref);
  bytes.set(content, HEADER_BYTES);
  const sums = contentSums(bytes.subarray(SUMS_BYTES));
  for (let i = 0; i < SUMS_BYTES; i++) bytes[i] = sums.charCodeAt(i);
  return bytes;
}

/**
 * Verifies a stored page and returns a view of its content.
 *
 * @throws {CorruptedPageError} If it is not the version that `ref` names.
 */
export function unsealPage(ref: PageRef, stored: Uint8Array | null): Uint8Array {
  if (stored === null) throw new CorruptedPageError(ref.id, "it is missing");
  if (stored.length < HEADER_BYTES) throw new CorruptedPageError(ref.id, "it is truncated");
  // A plain view, because `slice` on a Node.js Buffer does not copy.
  const bytes = new Uint8Array(stored.buffer, stored.byteOffset, stored.length);
  const sums = contentSums(bytes.subarray(SUMS_BYTES));
  for (let i = 0; i < SUMS_BYTES; i++) {
    if (bytes[i] !== sums.charCodeAt(i)) throw new CorruptedPageError(ref.id, "wrong checksum");
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES);
  const { id, epoch } = readRef(view, AT_ID);
  if (id !== ref.id) throw new CorruptedPageError(ref.id, `it holds page ${id}`);
  if (epoch !== ref.epoch) {
    throw new CorruptedPageError(ref.id, `it is from epoch ${epoch}, not ${ref.epoch}`);
  }
  return bytes.subarray(HEADER_BYTES);
}
