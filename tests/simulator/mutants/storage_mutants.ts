import type { Mutant } from "./mutant_source.ts";

/** Bugs in storage and the peer codec. */
export const STORAGE_MUTANTS: readonly Mutant[] = [
  {
    name: "a corrupted log is opened",
    file: "storage/frame_log/frame_log_store.ts",
    search: "if (contents.corruption !== null) throw contents.corruption;",
    replace: "",
    caughtBy: [
      "storage/frame_log/cut_log_test.ts",
      "up to the corruption, and cutLog() truncates it there",
    ],
  },
  {
    name: "a truncated log tail reappears",
    file: "storage/frame_log/cut_log.ts",
    search: "await medium.appendFrame(newest.sequence + 1, writer.view());",
    replace: "",
    caughtBy: ["storage/frame_log/cut_log_test.ts", "and later appends are kept"],
  },
  {
    name: "unknown frame flags are accepted",
    file: "net/peer/frame.ts",
    search: "if ((flags & ~mask) !== 0) throw",
    replace: "if (flags < 0) throw",
    caughtBy: [
      "net/peer/peer_codec_test.ts",
      "decodeMessagesFrame() rejects invalid tags, flags and values",
    ],
  },
  {
    name: "the log is not synced",
    file: "storage/file_log/segmented_log.ts",
    search: "await file.sync();\n    this.#end",
    replace: "this.#end",
    caughtBy: [
      "storage/file/crash_test.ts",
      "the file log matches the model across random power losses",
    ],
  },
  {
    name: "a failed sync is ignored",
    file: "storage/file_log/segmented_log.ts",
    search: "await file.sync();\n    this.#end",
    replace: 'await file.sync().catch(() => "ignored");\n    this.#end',
    caughtBy: ["storage/file/file_log_store_test.ts", "append() that fails poisons the store"],
  },
  {
    name: "the recovered log is not synced",
    file: "storage/file_log/segmented_log.ts",
    search: "await this.#current.sync();\n    await this.#clearTorn(this.#current);",
    replace: "await this.#clearTorn(this.#current);",
    caughtBy: [
      "storage/file/recovery_test.ts",
      "the file log syncs recovered data before relying on it",
    ],
  },
  {
    name: "a staged segment is not synced",
    file: "storage/file_log/file_medium.ts",
    search: "writing.then(() => file.sync())",
    replace: "writing",
    caughtBy: [
      "storage/file/crash_test.ts",
      "the file log matches the model across random power losses",
    ],
  },
  {
    name: "a staged segment's directory entry is not synced",
    file: "storage/file_log/file_medium.ts",
    search: "await this.#syncs.shift();\n    await this.#fs.syncDirectory();",
    replace: "await this.#syncs.shift();",
    caughtBy: ["storage/file/crash_test.ts", "a power loss at any step of a snapshot"],
  },
  {
    name: "a new object's directory entry is not synced",
    file: "storage/file_log/file_medium.ts",
    search: "await this.#fs.rename(unfinished, fileName);\n    await this.#fs.syncDirectory();",
    replace: "await this.#fs.rename(unfinished, fileName);",
    caughtBy: [
      "storage/file/crash_test.ts",
      "the file log matches the model across random power losses",
    ],
  },
  {
    name: "a record without a hard state resets it",
    file: "storage/frame_log/frame_log_store.ts",
    search: "hardState: hardState ?? this.#hardState,",
    replace: "hardState: hardState ?? EMPTY_HARD_STATE,",
    caughtBy: ["storage/memory/memory_log_store_test.ts", "append() keeps many batches in order"],
  },
  {
    name: "compaction drops frames that are still needed",
    file: "storage/frame_log/frame_log_store.ts",
    search: "const oldest = this.#shape.oldestFrame() ?? this.#newest.sequence;",
    replace: "const oldest = this.#newest.sequence;",
    caughtBy: [
      "storage/memory/memory_log_store_test.ts",
      "compact() discards only entries that the snapshot covers",
    ],
  },
  {
    name: "a torn write is not cleared",
    file: "storage/file_log/segmented_log.ts",
    search: "await this.#clearTorn(this.#current);",
    replace: "",
    caughtBy: [
      "storage/file/recovery_test.ts",
      "the file log drops a last record with missing sectors",
    ],
  },
  {
    name: "a record's checksum is ignored",
    file: "storage/frame_log/frame.ts",
    search: "if (payloadCrc32(payload) !== header.payloadChecksum) return null;",
    replace: "void payloadCrc32;",
    caughtBy: [
      "storage/frame_log/frame_test.ts",
      "readFrame() returns null for a frame with any bit flipped or any byte missing",
    ],
  },
  {
    name: "records after a corruption are dropped silently",
    file: "storage/file_log/log_scan.ts",
    search: 'const isCorrupted = tail === "corrupted" || (tail === "torn" && !isLast);',
    replace: 'const isCorrupted = tail === "torn" && !isLast;',
    caughtBy: [
      "storage/file/recovery_test.ts",
      "the file log recovers all data or refuses to open after any flipped bit",
    ],
  },
  {
    name: "acknowledged writes vanish unnoticed",
    file: "storage/frame_log/stored_log.ts",
    search: "corruption ??= findLoss(watermark, found, place, lastFile);",
    replace: "",
    caughtBy: [
      "storage/lost_writes_test.ts",
      "open() drops a torn final write, but refuses if it was acknowledged",
    ],
  },
  {
    name: "the data directory is not locked",
    file: "storage/file/disk_file_system.ts",
    search: "this.#directory = await lockDirectory(",
    replace: "void (async (..._) => {})(",
    caughtBy: [
      "storage/file/file_log_store_test.ts",
      "fileLogStore() keeps the directory locked after the lock file is deleted",
    ],
  },
];
