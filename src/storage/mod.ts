/**
 * Build a custom storage backend: implement {@linkcode Medium} and pass it to
 * {@linkcode JournalLogStore}. If the medium stores each frame of the log as a separate value,
 * {@linkcode readFrames} helps to read them back. `demo/sqlite_storage.ts` in the repository is an
 * example. Test the result with `logStoreSuite` from `@kvorum/kvorum/storage/conformance`.
 *
 * @module
 */
export * from "./common_exports.ts";
export type { Checksum, Frame } from "./journal/frame.ts";
export { JournalLogStore } from "./journal/journal_log_store.ts";
export type { JournalContents, Medium, Watermark, WatermarkStore } from "./journal/medium.ts";
export { readFrames } from "./journal/read_frames.ts";
