import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { listedBackup } from "../../../host/backups/lineages.ts";
import { openDestination } from "../../serve/backups/open_destination.ts";
import type { Command, Invocation } from "../command.ts";

async function list(invocation: Invocation): Promise<number> {
  const [location] = invocation.args;
  const rows = await backupsIn(location, invocation.terminal.signal).catch((error) => {
    throw new CommandError(`Cannot list the backups in ${location}: ${reasonOf(error)}`);
  });
  if (invocation.isJson) invocation.printJson(rows);
  else if (rows.length === 0) invocation.print("There is no verified backup");
  else {
    invocation.printTable(
      ["TIME", "CLUSTER", "HISTORY", "REVISION", "WRITER", "FILE"],
      rows.map(({ time, cluster, history, revision, writer, file }) => [
        time,
        cluster,
        history ?? "-",
        `${revision}`,
        writer ?? "-",
        file,
      ]),
    );
  }
  return 0;
}

async function backupsIn(location: string, signal: AbortSignal) {
  using destination = await openDestination(location, signal);
  return (await destination.list()).map(listedBackup).map((backup) => ({
    ...backup,
    time: backup.time.toISOString(),
    file: destination.locationOf(backup.name),
  }));
}

/** `kvorum snapshot list`. */
export const LIST_COMMAND: Command = {
  name: "snapshot list",
  usage: "DESTINATION",
  help: "List the backups in a directory or a bucket",
  description: "Shows the verified backups, oldest first, without reading them. A cluster that " +
    "has lost its data starts a new lineage, even if it keeps its ID. The column HISTORY names " +
    "the lineage. Old backups name no lineage and no writer. Pass a FILE to snapshot restore.",
  examples: [["List a directory's backups", "kvorum snapshot list backups"]],
  isOffline: true,
  run: list,
};
