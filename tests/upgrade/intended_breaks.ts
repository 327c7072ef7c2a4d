/**
 * The examples and demos of the previous release that no longer work, on purpose. A key is an
 * example's name, as `examplesIn` gives it, or a demo's path. Its value is a part of the entry in
 * the changelog that gives the upgrade step.
 */
export const INTENDED_BREAKS: Readonly<Record<string, string>> = {
  "demo/sqlite_storage.ts": "rename `JournalLogStore` to `FrameLogStore`",
};
