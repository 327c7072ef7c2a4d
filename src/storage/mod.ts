/**
 * Build a custom storage backend: implement {@linkcode Medium} and pass it to
 * {@linkcode FrameLogStore}. If the medium stores each frame of the log as a separate value,
 * {@linkcode readFrames} helps to read them back. `demo/sqlite_storage.ts` in the repository is an
 * example. Test the result with `logStoreSuite` from `@kvorum/kvorum/storage/conformance`.
 *
 * @module
 */
export * from "./common_exports.ts";
export type { Checksum, Frame } from "./frame_log/frame.ts";
export { FrameLogStore } from "./frame_log/frame_log_store.ts";
export type { FrameLogContents, Medium, Watermark, WatermarkStore } from "./frame_log/medium.ts";
export { readFrames } from "./frame_log/read_frames.ts";
