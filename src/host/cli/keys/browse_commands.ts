import { toText } from "../../../client/data.ts";
import { keyHistory, listFolder } from "../../../client/mod.ts";
import { CommandError } from "../../../base/command_error.ts";
import { numberFlag, textFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import { bytesToJson, type Json, keyValueToJson, printable } from "../io/output.ts";

async function history(invocation: Invocation): Promise<number> {
  const { args: [key], flags, wait } = invocation;
  const options = { ...wait, limit: flags.number("limit"), revision: flags.number("rev") };
  const { changes, more, compactRevision } = await keyHistory(invocation.client(), key, options);
  if (invocation.isJson) {
    const toJson = ({ revision, kv }: typeof changes[number]): Json =>
      kv === null
        ? { revision, type: "delete" }
        : { revision, type: "put", kv: keyValueToJson(kv) };
    invocation.printJson({ changes: changes.map(toJson), more, compactRevision });
    return 0;
  }
  // Safety: a line break in a value must not imitate another row.
  const rows = changes.map(({ revision, kv }) =>
    kv === null
      ? [`${revision}`, "delete", ""]
      : [`${revision}`, "put", printable(toText(kv.value))]
  );
  invocation.printTable(["REVISION", "CHANGE", "VALUE"], rows);
  if (more) invocation.print(`Older changes exist: add --rev ${changes.at(-1)!.revision - 1}`);
  if (compactRevision > 0) {
    invocation.print(`The history before revision ${compactRevision} has been compacted`);
  }
  return 0;
}

async function ls(invocation: Invocation): Promise<number> {
  const { args: [prefix = ""], flags, wait } = invocation;
  const separator = flags.get("separator");
  if (separator === "") throw new CommandError("--separator must not be empty");
  const children: Json[] = [];
  for await (const child of listFolder(invocation.client(), prefix, { ...wait, separator })) {
    if (invocation.isJson) children.push({ key: bytesToJson(child.key), isFolder: child.isFolder });
    else invocation.print(printable(child.name));
  }
  if (invocation.isJson) invocation.printJson({ children });
  return 0;
}

/** The commands for a key's past and for the tree of keys. */
export const BROWSE_COMMANDS: readonly Command[] = [
  {
    name: "ls",
    usage: "[PREFIX]",
    help: "List the keys and folders directly under a prefix",
    description: "A folder ends with the separator. The keys inside it are not read.",
    examples: [["List the top level", "kvorum ls"], ["List one folder", "kvorum ls tenants/"]],
    flags: [textFlag("separator", "What separates the parts of a key.", "/")],
    run: ls,
  },
  {
    name: "history",
    usage: "KEY",
    help: "Show the changes of a key, newest first",
    description: "Includes deletions, and says where compaction has cut off the history. Only " +
      "--json prints values exactly.",
    examples: [["Find an overwritten value", "kvorum history greeting"]],
    flags: [
      numberFlag("limit", "The most changes to show; 0 shows all.", 100),
      numberFlag("rev", "The newest revision to show; 0 is the current one."),
    ],
    run: history,
  },
];
