import { CommandError } from "../../../base/command_error.ts";
import { SecureFolder } from "../../serve/secure/secure_folder.ts";
import { joinCommand } from "../../serve/secure/welcome.ts";
import type { Command, Invocation } from "../command.ts";

async function invite(invocation: Invocation): Promise<number> {
  const [dataDir = "default.kvorum"] = invocation.args;
  const folder = new SecureFolder(`${dataDir}/secure`);
  const authority = await folder.authority();
  if (authority === null) {
    throw new CommandError(
      `${dataDir} is not the data directory of a member started with --secure: ` +
        "run `kvorum invite DATA-DIR` on a member's machine, with that member's --data-dir",
    );
  }
  const command = await joinCommand(folder, authority);
  return invocation.done(command, { command });
}

/**
 * `kvorum invite`: admits another machine to a secure cluster. It needs read access to the CA's
 * key.
 */
export const INVITE_COMMAND: Command = {
  name: "invite",
  usage: "[DATA-DIR]",
  help: "Print the command that joins a --secure cluster",
  description: "The invitation expires after one hour. Keep it secret: it admits a member with " +
    "full access. DATA-DIR defaults to default.kvorum.",
  examples: [[
    "Run on a member; paste the output on the new machine",
    "kvorum invite /var/lib/kvorum",
  ]],
  isOffline: true,
  run: invite,
};
