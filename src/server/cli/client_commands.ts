/** The commands that scripts call most. They only call a server, so they need little code. */
import type { Command } from "./command.ts";
import { BROWSE_COMMANDS } from "./keys/browse_commands.ts";
import { COUNTER_COMMANDS } from "./keys/counter_commands.ts";
import { JOURNAL_COMMANDS } from "./keys/journal_commands.ts";
import { KV_COMMANDS } from "./keys/kv_commands.ts";
import { LEASE_COMMANDS } from "./keys/lease_commands.ts";
import { REVERT_COMMAND } from "./keys/revert_command.ts";
import { TXN_COMMAND } from "./keys/txn_command.ts";

/** The npm launcher runs these on its own Node.js. The build gives it their names. */
export const CLIENT_COMMANDS: readonly Command[] = [
  ...KV_COMMANDS,
  ...BROWSE_COMMANDS,
  ...COUNTER_COMMANDS,
  TXN_COMMAND,
  ...LEASE_COMMANDS,
  ...JOURNAL_COMMANDS,
  REVERT_COMMAND,
];
