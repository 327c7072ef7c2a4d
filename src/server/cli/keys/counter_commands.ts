import { CommandError } from "../../../base/command_error.ts";
import { textFlag } from "../../flags/flags.ts";
import type { Command, Invocation } from "../command.ts";
import { parseTtl } from "../command_line.ts";

/**
 * The option that the flag `--ttl` selects.
 * @throws {CommandError}
 */
export function ttlOf({ flags }: Invocation): { readonly ttlSeconds?: number } {
  return flags.get("ttl") === "" ? {} : { ttlSeconds: parseSeconds(flags.get("ttl")) };
}

function parseSeconds(text: string): number {
  const seconds = parseTtl(text);
  if (seconds === 0) throw new CommandError("The TTL must be at least 1 second");
  return seconds;
}

async function increment(invocation: Invocation): Promise<number> {
  const { args: [key], flags, wait } = invocation;
  const by = flags.get("by");
  if (!/^-?\d{1,15}$/.test(by)) throw new CommandError(`--by must be an integer: it is "${by}"`);
  const options = { ...wait, ...ttlOf(invocation), by: Number(by) };
  const { revision, value } = await invocation.client().increment(key, options);
  return invocation.done(String(value), { revision, value });
}

async function touch(invocation: Invocation): Promise<number> {
  const { args: [key, seconds], wait } = invocation;
  const ttlSeconds = parseSeconds(seconds);
  const existed = await invocation.client().touch(key, { ...wait, ttlSeconds });
  if (invocation.isJson) invocation.printJson({ existed });
  else if (existed) invocation.print("OK");
  else throw new CommandError("The key does not exist");
  return existed ? 0 : 1;
}

/** The commands for counters and expiring keys. */
export const COUNTER_COMMANDS: readonly Command[] = [
  {
    name: "increment",
    usage: "KEY",
    help: "Add to a counter, and print the new count",
    description: "A missing key counts as 0.",
    examples: [[
      "Count hits in a key that expires after a minute",
      "kvorum increment hits/ann --ttl 60",
    ]],
    flags: [
      textFlag("by", "The integer to add, which may be negative.", "1"),
      textFlag("ttl", "If this creates the key, delete it after this time, such as 60 or 5m."),
    ],
    run: increment,
  },
  {
    name: "touch",
    usage: "KEY SECONDS",
    help: "Set when a key expires",
    description: "Exits with 1 if the key does not exist.",
    examples: [["Keep a session for another hour", "kvorum touch sessions/7 3600"]],
    run: touch,
  },
];
