import { toBytes } from "../../../client/data.ts";
import { listFolder } from "../../../client/mod.ts";
import { concatBytes } from "../../../base/bytes.ts";
import { keyToText } from "../../../base/key_text.ts";
import { textFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import { bytesToJson, type Json } from "../io/output.ts";
import { HISTORY_COMMAND } from "./history_command.ts";

async function ls(invocation: Invocation): Promise<number> {
  const { args: [prefix = ""], flags, wait, terminal } = invocation;
  const separator = flags.get("separator");
  const children: Json[] = [];
  for await (const child of listFolder(invocation.client(), prefix, { ...wait, separator })) {
    if (invocation.isJson) children.push({ key: bytesToJson(child.key), isFolder: child.isFolder });
    else if (terminal.isOutputTerminal || breaksLine(child.key)) {
      invocation.print(keyToText(child.key));
    } else invocation.write(concatBytes([child.key, toBytes("\n")]));
  }
  if (invocation.isJson) invocation.printJson({ children });
  return 0;
}

function breaksLine(key: Uint8Array): boolean {
  return toBytes("\n\r").some((byte) => key.includes(byte));
}

/** The commands for a key's past and for the tree of keys. */
export const BROWSE_COMMANDS: readonly Command[] = [
  {
    name: "ls",
    usage: "[PREFIX]",
    help: "List the keys and folders directly under a prefix",
    description: "A folder ends with the separator. The keys inside it are not read. " +
      "On a terminal, and in a key with a line break, invisible characters and invalid bytes " +
      "appear as \\xNN, and a backslash is doubled.",
    examples: [["List the top level", "kvorum ls"], ["List one folder", "kvorum ls tenants/"]],
    flags: [textFlag("separator", "What separates the parts of a key.", "/")],
    run: ls,
  },
  HISTORY_COMMAND,
];
