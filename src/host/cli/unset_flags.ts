/** Warnings about flags that are empty, as in a script with an unset variable. */
import type { FlagValues } from "../flags/flags.ts";
import type { Command } from "./command.ts";
import type { Terminal } from "./io/terminal.ts";

const DEFAULT_SERVER = "the command uses the server on this machine";

/** What it means that each flag is empty. A command's name limits an entry to that command. */
const EFFECTS: Readonly<Record<string, string>> = {
  "endpoints": DEFAULT_SERVER,
  "endpoint": "--endpoints or its default selects the server",
  "lease": "the key has no lease",
  "ttl": "the key does not expire",
  "expire": "entries without a known expiry time never expire",
  "backend-schema": "the store is in the database's default schema",
  "cacert": "it neither enables TLS nor limits the trusted certificates",
  "config-file": "no file is read",
  "data-dir": "the data directory is NAME.kvorum in the working directory",
  "initial-cluster": "the member forms a cluster of its own",
  "import prefix": "the keys keep the exported prefix",
};

/** Variables that look as if they chose the store, and the setting that does. */
const IGNORED_VARIABLES: Readonly<Record<string, string>> = {
  KVORUM_ENDPOINT: "set KVORUM_ENDPOINTS",
  KVORUM_BACKEND: "pass --backend to a command that has that flag",
};

/** The warnings for the flags of a command, or of a line of a transaction. */
export function emptyFlagWarnings(command: string, flags: FlagValues): string[] {
  return Object.entries(EFFECTS).flatMap(([key, effect]) => {
    const name = key.replace(`${command} `, "");
    const isEmpty = flags.isGiven(name) && flags.get(name) === "";
    return isEmpty ? [`--${name} is empty, so ${effect}: give it a value, or omit it`] : [];
  });
}

/** The warnings for variables that leave a command with the default server. */
export function defaultServerWarnings(
  { isOffline }: Command,
  flags: FlagValues,
  terminal: Terminal,
): string[] {
  if (isOffline || ["endpoints", "endpoint", "backend"].some((name) => flags.isGiven(name))) {
    return [];
  }
  return [
    ...["KVORUM_ENDPOINTS", "ETCDCTL_ENDPOINTS"].filter((name) => terminal.env(name) === "")
      .map((name) => `${name} is empty, so ${DEFAULT_SERVER}: give it a value, or unset it`),
    ...Object.entries(IGNORED_VARIABLES).filter(([name]) => terminal.env(name))
      .map(([name, advice]) => `${name} is ignored, so ${DEFAULT_SERVER}: ${advice}`),
  ];
}
