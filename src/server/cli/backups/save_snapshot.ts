import { createHash } from "node:crypto";
import { existsSync, realpathSync } from "node:fs";
import { CommandError } from "../../../base/command_error.ts";
import { parseBackend } from "../../flags/backend_flags.ts";
import { checkedSnapshot } from "../../../host/backups/checked_snapshot.ts";
import { writeSnapshotFile } from "../../serve/data/snapshot_files.ts";
import type { Invocation } from "../command.ts";
import { outputOf, writeInPlace } from "../io/output_file.ts";
import { byteProgress } from "../io/progress.ts";

/**
 * Writes a snapshot to a command's FILE argument. If that is standard output, the command's own
 * messages go to standard error from then on.
 *
 * @returns The snapshot's length.
 * @throws {CommandError} if it cannot be written or is incomplete
 */
export function saveSnapshot(
  invocation: Invocation,
  path: string,
  content: AsyncIterable<Uint8Array>,
): Promise<number> {
  const output = outputOf(path);
  const onProgress = byteProgress(invocation, "Saving");
  if (output.kind === "file") return writeSnapshotFile(output.path, content, onProgress);
  if (output.kind === "stdout") invocation.printToStandardError();
  const checked = checkedSnapshot(content, createHash("sha256"), onProgress);
  return writeInPlace(output, checked, invocation.terminal);
}

/** @throws {CommandError} if saving to `path` would replace the file that `--backend` names */
export function rejectBackendFile(invocation: Invocation, path: string): void {
  const backend = parseBackend(invocation.flags, []);
  if (backend?.kind !== "sqlite" && backend?.kind !== "file") return;
  if (outputOf(path).kind !== "file" || !existsSync(path) || !existsSync(backend.location)) return;
  if (realpathSync(path) !== realpathSync(backend.location)) return;
  throw new CommandError(`Cannot save the snapshot to ${path}: that is the store's own file`);
}
