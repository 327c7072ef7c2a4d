import type { WatchBatch, WatchEvent } from "../../../client/mod.ts";
import { CommandError } from "../../../base/command_error.ts";
import { booleanFlag, numberFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import { bytesToJson, type Json, keyLines, keyValueToJson } from "../io/output.ts";
import { RANGE_FLAGS, rangeOf } from "./key_flags.ts";
import { runProgram } from "../programs/program.ts";

async function watch(invocation: Invocation): Promise<number> {
  const { args, flags, terminal, wait } = invocation;
  const range = rangeOf(args, flags);
  const startRevision = flags.number("rev");
  const client = invocation.client();
  // A watch retries forever, so check first that the cluster is reachable and the range is allowed.
  await client.range(range, { ...wait, countOnly: true });
  const batches = client.watch(range, {
    ...(startRevision === 0 ? {} : { startRevision }),
    previous: flags.boolean("prev-kv"),
    signal: terminal.signal,
  });
  return await invocation.untilInterrupted(async () => {
    await batches.opened();
    invocation.progress("Watching; press Ctrl-C to stop.");
    for await (const batch of batches) await handleBatch(invocation, batch);
  });
}

async function handleBatch(invocation: Invocation, batch: WatchBatch): Promise<void> {
  const { rest, terminal } = invocation;
  if (invocation.isJson) invocation.printJson(batchToJson(batch));
  else batch.events.forEach((event) => show(invocation, event));
  if (rest.length === 0) return;
  for (const event of batch.events) {
    const code = await runProgram(rest, environmentOf(batch, event), terminal);
    if (code !== 0) throw new CommandError(`${rest.join(" ")} exited with code ${code}`);
  }
}

function show(invocation: Invocation, { type, kv, previous }: WatchEvent): void {
  invocation.print(
    type === "put" ? invocation.styled("PUT", "green") : invocation.styled("DELETE", "red"),
  );
  if (previous !== null) invocation.write(keyLines(previous));
  invocation.write(keyLines(kv));
}

function batchToJson({ revision, events }: WatchBatch): Json {
  return {
    revision,
    events: events.map(({ type, kv, previous }): Json => ({
      type,
      ...(type === "put" ? keyValueToJson(kv) : { key: bytesToJson(kv.key) }),
      ...(previous && { previous: keyValueToJson(previous) }),
    })),
  };
}

/**
 * The environment that describes an event to the program. Ref:
 * etcdctl/ctlv3/command/watch_command.go.
 */
function environmentOf({ revision }: WatchBatch, { type, kv }: WatchEvent): Record<string, string> {
  return {
    ETCD_WATCH_REVISION: String(revision),
    ETCD_WATCH_EVENT_TYPE: JSON.stringify(type.toUpperCase()),
    ETCD_WATCH_KEY: JSON.stringify(kv.name),
    ETCD_WATCH_VALUE: JSON.stringify(kv.text()),
  };
}

/** `kvorum watch`. */
export const WATCH_COMMAND: Command = {
  name: "watch",
  usage: "KEY [END] [-- PROGRAM …]",
  help: "Stream changes to a key or a range of keys",
  description: "PROGRAM runs once per event, with ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE, " +
    "ETCD_WATCH_KEY and ETCD_WATCH_VALUE set. The watch stops if PROGRAM fails.",
  examples: [
    ["Watch a prefix", "kvorum watch config/ --prefix"],
    ["Replay from revision 2, then continue live", "kvorum watch greeting --rev 2"],
    ["Run a script for each event", "kvorum watch config/app -- ./reload.sh"],
  ],
  flags: [
    ...RANGE_FLAGS,
    numberFlag("rev", "Start at this revision; 0 is the next change."),
    booleanFlag("prev-kv", "Also print the previous value."),
  ],
  takesProgram: true,
  readsInput: ({ rest }) => rest.length > 0,
  run: watch,
};
