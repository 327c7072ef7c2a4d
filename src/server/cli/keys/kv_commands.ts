import { failedWith, isTooMuchData, KvorumError } from "../../../client/errors.ts";
import { deleteInParts, wholeRange } from "../../../client/kv/large_ranges.ts";
import type { KeyValue, RangeResult } from "../../../client/mod.ts";
import { CommandError } from "../../../base/command_error.ts";
import { booleanFlag, textFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import { parseNumber } from "../command_line.ts";
import { ttlOf } from "./counter_commands.ts";
import { explain, type Json, keyLines, keyValueToJson } from "../io/output.ts";
import {
  DEL_FLAGS,
  deletionOf,
  GET_FLAGS,
  PUT_FLAGS,
  putOptionsOf,
  rangeOf,
  rangeOptionsOf,
} from "./key_flags.ts";
import { readInput } from "../io/bounded_input.ts";

/** Reads keys. Unsorted text output is fetched in pages, all at one revision. */
async function get(invocation: Invocation): Promise<number> {
  const { args, flags, wait } = invocation;
  const range = rangeOf(args, flags);
  const options = { ...rangeOptionsOf(flags), ...wait };
  const parts = { key: !flags.boolean("print-value-only"), value: !flags.boolean("keys-only") };
  const client = invocation.client();
  const { sortBy, descending, ...pageOptions } = options;
  const isStreamed = sortBy === undefined && !descending && !options.countOnly &&
    !invocation.isJson;
  if (isStreamed) {
    for await (const kv of client.entries(range, pageOptions)) {
      invocation.write(keyLines(kv, parts));
    }
    return 0;
  }
  const result = await wholeRange(client, range, options).catch(async (error) => {
    if (!isTooMuchData(error) || options.keysOnly) throw error;
    // A sorted range has no pages, so the server sorts the keys, and the values follow one by one.
    const listed = await client.range(range, { ...options, keysOnly: true });
    const at = { ...wait, revision: options.revision || listed.revision };
    const kvs: KeyValue[] = [];
    for (const { key } of listed.kvs) kvs.push(...(await client.range(key, at)).kvs);
    return { ...listed, kvs };
  });
  if (invocation.isJson) invocation.printJson(rangeToJson(result));
  else if (options.countOnly) invocation.print(String(result.count));
  else for (const kv of result.kvs) invocation.write(keyLines(kv, parts));
  return 0;
}

/** A range as JSON. */
export function rangeToJson({ revision, count, more, kvs }: RangeResult): Json {
  return { revision, count, more, kvs: kvs.map(keyValueToJson) };
}

async function put(invocation: Invocation): Promise<number> {
  const { args: [key, text], flags, wait, terminal } = invocation;
  const value = text ?? await readInput(terminal.input);
  if (text === undefined && value.length === 0) {
    throw new CommandError('Standard input is empty: to write an empty value, pass "" as VALUE');
  }
  const lease = flags.get("lease");
  if (flags.get("ttl") !== "" && (lease !== "" || flags.boolean("ignore-lease"))) {
    throw new CommandError("--ttl cannot be combined with --lease or --ignore-lease");
  }
  const result = await invocation.client().put(key, value, {
    ...wait,
    ...ttlOf(invocation),
    ...putOptionsOf(flags),
  });
  if (invocation.isJson) {
    const { revision, previous } = result;
    invocation.printJson({ revision, ...(previous && { previous: keyValueToJson(previous) }) });
    return 0;
  }
  invocation.print("OK");
  if (result.previous !== null) invocation.write(keyLines(result.previous));
  return 0;
}

async function del(invocation: Invocation): Promise<number> {
  const { args, flags, wait } = invocation;
  const range = deletionOf(args, flags);
  const client = invocation.client();
  const withPrevious = flags.boolean("prev-kv");
  const previous: KeyValue[] = [];
  let revision = 0;
  let deleted = 0;
  try {
    const parts = flags.boolean("in-parts")
      ? deleteInParts(client, range, wait, withPrevious)
      : [await client.delete(range, { ...wait, previous: withPrevious })];
    for await (const part of parts) {
      revision = part.revision;
      deleted += part.deleted;
      for (const kv of part.previous) previous.push(kv);
      if (flags.boolean("in-parts")) invocation.progress(`Deleted ${deleted} keys`);
    }
  } catch (error) {
    if (!(error instanceof KvorumError)) throw error;
    if (deleted > 0) {
      throw new CommandError(`Stopped after deleting ${deleted} keys: ${explain(error)}`);
    }
    if (!failedWith(error, "delete too large") && !failedWith(error, "read too large")) throw error;
    throw new CommandError(
      "The range is too large for one request, so nothing was deleted: add --in-parts to " +
        "delete it in several requests, which is not atomic",
    );
  }
  if (invocation.isJson) {
    invocation.printJson({ revision, deleted, previous: previous.map(keyValueToJson) });
    return 0;
  }
  invocation.print(String(deleted));
  for (const kv of previous) invocation.write(keyLines(kv));
  return 0;
}

async function compact(invocation: Invocation): Promise<number> {
  const { args: [text], flags, wait } = invocation;
  const revision = parseNumber("revision", text);
  const physical = flags.boolean("physical");
  if (physical) invocation.progress("Compacting; waiting until the old revisions are removed …");
  await invocation.client().compact(revision, { ...wait, physical });
  return invocation.done(`compacted revision ${revision}`, { compacted: revision });
}

/** The commands for keys and compaction. */
export const KV_COMMANDS: readonly Command[] = [
  {
    name: "get",
    usage: "KEY [END]",
    help: "Read a key or a range of keys",
    description: "With END, reads the keys from KEY up to but excluding END. Prints each key and " +
      "its value on separate lines.",
    examples: [
      ["Read one key", "kvorum get greeting"],
      ["List the keys under a prefix", "kvorum get config/ --prefix --keys-only"],
      ["Read a key as of revision 2", "kvorum get greeting --rev 2"],
    ],
    flags: GET_FLAGS,
    run: get,
  },
  {
    name: "put",
    usage: "KEY [VALUE]",
    help: "Write a key",
    description:
      "Without VALUE, reads the value from standard input. Put -- before a key or value" +
      " that starts with a dash.",
    examples: [
      ["Write a value", "kvorum put greeting hello"],
      ["Write the contents of a file", "kvorum put config/app < app.json"],
      ["Write a key that expires with a lease", "kvorum put workers/1 up --lease 694d77aa9e38260f"],
    ],
    flags: [...PUT_FLAGS, textFlag("ttl", "Delete the key after this time, such as 60 or 5m.")],
    readsInput: ({ args }) => args.length === 1,
    run: put,
  },
  {
    name: "del",
    usage: "KEY [END]",
    help: "Delete a key or a range of keys",
    description:
      "With END and --range, deletes the keys from KEY up to but excluding END. Prints the number " +
      "of deleted keys.",
    examples: [
      ["Delete one key", "kvorum del greeting"],
      ["Delete every key under a prefix", "kvorum del config/ --prefix"],
    ],
    flags: [
      ...DEL_FLAGS,
      booleanFlag("in-parts", "Delete a range of any size in several requests. Not atomic."),
    ],
    run: del,
  },
  {
    name: "compact",
    usage: "REVISION",
    help: "Discard the history before a revision",
    description: "Current values are kept. Reads and watches at earlier revisions fail afterwards.",
    examples: [["Keep revision 1000 and later", "kvorum compact 1000"]],
    flags: [booleanFlag("physical", "Wait until the old revisions are removed.")],
    run: compact,
  },
];
