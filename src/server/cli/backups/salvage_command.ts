import { CommandError } from "../../../base/command_error.ts";
import { parseBackend, STORE_FLAGS } from "../../flags/backend_flags.ts";
import type { Command, Invocation } from "../command.ts";
import { bytesToJson } from "../io/output.ts";
import { rejectBackendFile, saveSnapshot } from "./save_snapshot.ts";

async function salvage(invocation: Invocation): Promise<number> {
  const backend = parseBackend(invocation.flags, []);
  if (backend?.kind !== "sqlite") throw new CommandError("pass the file as --backend sqlite:FILE");
  const [path] = invocation.args;
  if (path !== undefined) rejectBackendFile(invocation, path);
  const { salvageStore } = await import("../../../host/serverless/salvage.ts");
  const { openExistingDatabase } = await import("../connection/backend_stores.ts");
  await using resources = new AsyncDisposableStack();
  const { backup, lostKeys, ...found } = await openExistingDatabase(
    { ...backend, isPaged: true },
    resources,
    (database) => salvageStore({ database }),
  );
  await (path === undefined ? backup.cancel() : saveSnapshot(invocation, path, backup));
  const ranges = lostKeys.map(({ from, to }) => [bytesToJson(from), to ? bytesToJson(to) : null]);
  const lines = [
    `Unreadable pages: ${found.lostPages.length}`,
    `Log entries that cannot be applied, after revision ${found.revision}: ${found.lostEntryCount}`,
    ...ranges.map(([from, to]) =>
      `Lost keys: from ${JSON.stringify(from)} to ${to === null ? "the end" : JSON.stringify(to)}`
    ),
  ];
  invocation.done(lines.join("\n"), { ...found, lostKeys: ranges });
  return found.lostPages.length + found.lostEntryCount === 0 ? 0 : 1;
}

/** `kvorum snapshot salvage`. */
export const SALVAGE_COMMAND: Command = {
  name: "snapshot salvage",
  usage: "[FILE]",
  help: "Check a paged SQLite file, and back up what is readable",
  description:
    "Stop the store first. The backup has no history. The exit code is 1 if data is lost.",
  examples: [["Check a store", "kvorum snapshot salvage --backend sqlite:app.db"]],
  flags: STORE_FLAGS,
  run: salvage,
};
