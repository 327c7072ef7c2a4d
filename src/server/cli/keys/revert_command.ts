import { CommandError } from "../../../base/command_error.ts";
import { keyToText } from "../../../base/key_text.ts";
import { decodeUtf8 } from "../../../base/utf8.ts";
import { type KeyRange, revert, type RevertedKey, type RevertResult } from "../../../client/mod.ts";
import { leasedIn, refuseLeased, revertAsShown } from "../../../client/revert/revert.ts";
import { undoWarnings } from "../../../client/revert/undo.ts";
import { booleanFlag, textFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import { bytesToJson, type Json, keyValueToJson } from "../io/output.ts";
import { versionCell } from "./change_text.ts";

/** A time without a zone would mean different moments on different machines. */
const TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/;

function parseTarget(text: string): number | Date {
  if (/^[1-9]\d*$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  const [, day] = TIME.exec(text) ?? [];
  const time = new Date(text.replace(" ", "T"));
  // A runtime may read February 31 as a day in March.
  if (day !== undefined && !Number.isNaN(+time) && new Date(day).toJSON()?.startsWith(day)) {
    return time;
  }
  throw new CommandError(
    `--to needs a revision, or a time with a zone such as 2027-01-31T09:00:00Z: it is "${text}"`,
  );
}

function rangeOf({ args: [key], flags }: Invocation): KeyRange {
  if (key === "") throw new CommandError("KEY is empty: name a key or a prefix");
  if (flags.boolean("prefix") || key.endsWith("/")) return { prefix: key };
  if (/[:.]$/.test(key)) throw new CommandError("KEY ends in a separator: add --prefix");
  return key;
}

async function run(invocation: Invocation): Promise<number> {
  const { flags, wait } = invocation;
  const [range, to] = [rangeOf(invocation), parseTarget(flags.get("to"))];
  const dryRun = flags.boolean("dry-run");
  const asks = !dryRun && !flags.boolean("yes");
  if (asks && invocation.isJson) throw new CommandError("--json needs --yes or --dry-run");
  const client = invocation.client();
  const skipLeased = flags.boolean("skip-leased");
  let result = await revert(client, range, { ...wait, to, dryRun: dryRun || asks, skipLeased });
  if (invocation.isJson) {
    invocation.printJson(resultToJson(result));
    return 0;
  }
  printDifference(invocation, result);
  for (const warning of undoWarnings(result)) invocation.print(warning);
  const count = result.put.length + result.deleted.length;
  const action = `${keysText(count)} to revision ${result.to}`;
  if (dryRun && !skipLeased && leasedIn(result).length > 0) {
    invocation.print("With --yes, this revert also needs --skip-leased");
  }
  if (count === 0) {
    // No question follows, by which the user could choose to skip.
    if (asks && !skipLeased) refuseLeased(result);
    invocation.print(`Nothing to revert to revision ${result.to}${skipNote(result)}`);
  } else if (dryRun) invocation.print(`Would revert ${action}${skipNote(result)}`);
  else {
    if (asks) {
      await confirm(invocation, `Revert ${action}${skipNote(result)}? [y/N]`);
      result = await revertAsShown(client, range, result, wait);
    }
    invocation.print(`Reverted ${action}${skipNote(result)}. ${undoAdvice(result)}`);
  }
  return 0;
}

function keysText(count: number): string {
  return `${count} ${count === 1 ? "key" : "keys"}`;
}

function skipNote({ skipped }: RevertResult): string {
  return skipped.length === 0 ? "" : `, skipping ${keysText(skipped.length)}`;
}

function undoAdvice(result: RevertResult): string {
  const before = result.revision - 1;
  const replacesTtl = [...result.put, ...result.deleted].some((it) => it.before?.lease);
  if (result.undo === "too large" || replacesTtl) return `The previous state is revision ${before}`;
  const deadline = result.undo === "history" ? " before the next compaction" : "";
  return `To undo that${deadline}, revert --to ${before}`;
}

function printDifference(invocation: Invocation, { put, deleted, skipped }: RevertResult): void {
  const rowsOf = (action: string, keys: readonly RevertedKey[]) =>
    keys.map(({ key, before, after, isLock }) => [
      isLock ? `${action} (lock)` : action,
      keyToText(key),
      ...[before, after].map((kv) => kv === null ? "(none)" : versionCell(kv)),
    ]);
  const rows = [...rowsOf("put", put), ...rowsOf("delete", deleted), ...rowsOf("skip", skipped)];
  if (rows.length > 0) invocation.printTable(["ACTION", "KEY", "NOW", "THEN"], rows);
}

/** @throws {CommandError} unless the first line of standard input agrees */
async function confirm({ terminal }: Invocation, question: string): Promise<void> {
  terminal.printError(question);
  let reply = "";
  for await (const chunk of terminal.input) {
    reply += decodeUtf8(chunk);
    if (reply.includes("\n") || reply.length > "yes\r\n".length) break;
  }
  if (/^y(es)?$/i.test(reply.split("\n")[0].trim())) return;
  throw new CommandError(`Nothing was reverted${reply === "" ? ": in a script, add --yes" : ""}`);
}

function resultToJson({ revision, to, put, deleted, skipped, undo }: RevertResult): Json {
  const listOf = (keys: readonly RevertedKey[]) =>
    keys.map(({ key, before, after, isLock }) => ({
      key: bytesToJson(key),
      ...isLock && { isLock },
      before: before && keyValueToJson(before),
      after: after && keyValueToJson(after),
    }));
  return {
    revision,
    to,
    put: listOf(put),
    deleted: listOf(deleted),
    skipped: listOf(skipped),
    undo,
  };
}

/** The command that makes keys what they were. */
export const REVERT_COMMAND: Command = {
  name: "revert",
  usage: "KEY",
  help: "Make a key or a prefix what it was at a revision or a time",
  description: "Shows the difference, asks, and writes it in one transaction. A KEY that ends " +
    "in / is a prefix. The entries of locks are skipped. The target must be in the history " +
    "or in a journal, and a time needs a journal.",
  examples: [
    ["Undo revision 42 and all later changes of a prefix", "kvorum revert flags/ --to 41"],
    ["Preview a revert to a time", "kvorum revert flags/ --to 2027-01-31T09:00:00Z --dry-run"],
  ],
  flags: [
    textFlag("to", "The target: a revision, or a time with a zone. Required."),
    booleanFlag("prefix", "Revert every key that starts with KEY."),
    booleanFlag("dry-run", "Only show the difference."),
    booleanFlag(
      "skip-leased",
      "Skip keys that have or had a lease, instead of failing with --yes.",
    ),
    booleanFlag("yes", "Do not ask."),
  ],
  run,
};
