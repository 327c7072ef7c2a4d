import { keyToText } from "../../../base/key_text.ts";
import { visitHistory } from "../../../client/browse/key_history.ts";
import { toBytes } from "../../../client/data.ts";
import {
  listChanges,
  type RecordedChange,
  type RecordedRestore,
  timelineOf,
} from "../../../client/journal/list_changes.ts";
import type { KeyChange, KeyHistoryOptions, KeyValue } from "../../../client/mod.ts";
import { booleanFlag, numberFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import { bytesToJson, type Json, keyValueToJson } from "../io/output.ts";
import { authorCells, pointText, SHOWN_BYTES_MAX, versionCell } from "./change_text.ts";

function history(invocation: Invocation): Promise<number> {
  const { flags, wait } = invocation;
  const options = { ...wait, limit: flags.number("limit"), revision: flags.number("rev") };
  if (flags.boolean("prefix")) return prefixHistory(invocation, options);
  return (invocation.isJson ? historyAsJson : historyAsTable)(invocation, options);
}

/** Prints one line of JSON, a change at a time, so that it never holds more than one value. */
async function historyAsJson(invocation: Invocation, options: KeyHistoryOptions): Promise<number> {
  const [key] = invocation.args;
  const opening = '{"changes":[';
  let hasStarted = false;
  const end = await visitHistory(invocation.client(), key, options, (change) => {
    const { revision, kv, at, by, isExpiry } = change;
    const json: Json = {
      revision,
      ...kv === null ? { type: "delete" } : { type: "put", kv: keyValueToJson(kv) },
      ...at !== null && { at: at.toISOString(), by },
      ...isExpiry && { isExpiry },
    };
    invocation.write(toBytes(`${hasStarted ? "," : opening}${JSON.stringify(json)}`));
    hasStarted = true;
  });
  const closing = `],"more":${end.more},"compactRevision":${end.compactRevision}}`;
  invocation.print(hasStarted ? closing : opening + closing);
  return 0;
}

async function historyAsTable(invocation: Invocation, options: KeyHistoryOptions): Promise<number> {
  const [key] = invocation.args;
  const rows: string[][] = [];
  let oldest = 0;
  let hasTimes = false;
  const addRow = (change: KeyChange) => {
    const { revision, kv, isExpiry } = change;
    const effect = kv === null ? [isExpiry ? "expiry" : "delete", ""] : ["put", versionCell(kv)];
    rows.push([`${revision}`, ...authorCells(change), ...effect]);
    oldest = revision;
    hasTimes ||= change.at !== null;
  };
  const { more, compactRevision } = await visitHistory(invocation.client(), key, options, addRow);
  const shown = (row: string[]) => hasTimes ? row : row.toSpliced(1, 2);
  invocation.printTable(shown(["REVISION", "TIME", "BY", "CHANGE", "VALUE"]), rows.map(shown));
  if (more) invocation.print(`Older changes exist: add --rev ${oldest - 1}`);
  if (compactRevision > 0) {
    invocation.print(`The history before revision ${compactRevision} has been compacted`);
  }
  if (rows.length === 0 && key.endsWith("/")) {
    invocation.print("For the changes of all keys that start with this one, add --prefix");
  }
  return 0;
}

async function prefixHistory(invocation: Invocation, options: KeyHistoryOptions): Promise<number> {
  const [prefix] = invocation.args;
  const listing = await listChanges(invocation.client(), { prefix }, options);
  const { changes, more, since, sinceAt } = listing;
  if (invocation.isJson) {
    const reach = { since, sinceAt: sinceAt?.toISOString() ?? null };
    const restores = listing.restores.map((it) => ({ ...it, at: it.at?.toISOString() ?? null }));
    invocation.printJson({ changes: changes.map(changeToJson), restores, more, ...reach });
    return 0;
  }
  const headings = ["REVISION", "TIME", "BY", "CHANGE", "KEY", "BEFORE", "AFTER"];
  const rows = timelineOf(listing).map((it) => "cause" in it ? changeToRow(it) : restoreToRow(it));
  invocation.printTable(headings, rows);
  if (more) invocation.print(`Older changes exist: add --rev ${changes.at(-1)!.revision - 1}`);
  invocation.print(`The journal is complete since ${pointText(since, sinceAt)}`);
  return 0;
}

function changeToRow(change: RecordedChange): string[] {
  const { revision, cause, key, before, after, keyCount } = change;
  const start = [`${revision}`, ...authorCells(change), cause];
  if (cause === "too large") {
    return [...start, `(${keyCount || "several"} keys, not recorded)`, "", ""];
  }
  const cellOf = (kv: KeyValue | null, absent: string) => kv ? versionCell(kv) : absent;
  const afterCell = cellOf(after, cause === "put" ? "(unknown)" : "(none)");
  return [...start, keyToText(key), cellOf(before, "(none)"), afterCell];
}

function restoreToRow({ revision, backupRevision, at }: RecordedRestore): string[] {
  const note = `(changes after revision ${backupRevision} are lost)`;
  return [`${revision}`, ...authorCells({ at, by: "" }), "restore", note, "", ""];
}

function changeToJson(change: RecordedChange): Json {
  const { revision, at, by, cause, key, before, after, keyCount } = change;
  const start = { revision, at: at?.toISOString() ?? null, by, cause };
  if (cause === "too large") return { ...start, keyCount };
  const versions = {
    before: before && keyValueToJson(before),
    after: after && keyValueToJson(after),
  };
  return { ...start, key: bytesToJson(key), ...versions };
}

/** The command for the past of a key or a prefix. */
export const HISTORY_COMMAND: Command = {
  name: "history",
  usage: "KEY",
  help: "Show the changes of a key or a prefix, newest first",
  description: "Includes deletions, and says where compaction has cut off the history. If a " +
    "journal covers the key, it shows who made each change and when, and reaches past " +
    `compaction. The table shows the first ${SHOWN_BYTES_MAX} bytes of a value; only --json ` +
    "prints values exactly.",
  examples: [
    ["Find an overwritten value", "kvorum history greeting"],
    ["Find who changed a setting", "kvorum history flags/ --prefix"],
  ],
  flags: [
    booleanFlag("prefix", "Show every key that starts with KEY. It needs a journal."),
    numberFlag("limit", "The most changes to show; 0 shows all.", 100),
    numberFlag("rev", "The newest revision to show; 0 is the current one."),
  ],
  run: history,
};
