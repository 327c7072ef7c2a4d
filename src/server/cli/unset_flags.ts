/** Warnings about flags that are empty, as in a script with an unset variable. */
import type { FlagValues } from "../flags/flags.ts";
import type { Command } from "./command.ts";
import type { Terminal } from "./io/terminal.ts";

const DEFAULT_SERVER = "the command uses the server on this machine";

/**
 * The flags whose empty value lets a command change other data or drop TLS, and what it means. A
 * command's name limits an entry to that command.
 */
const EFFECTS: Readonly<Record<string, string>> = {
  "endpoints": DEFAULT_SERVER,
  "endpoint": "--endpoints or its default selects the server",
  "backend-schema": "the store is in the database's default schema",
  "cacert": "it neither enables TLS nor limits the trusted certificates",
  "import prefix": "the keys keep the exported prefix",
};

/** Variables that look as if they chose the store, and the setting that does. */
const IGNORED_VARIABLES: Readonly<Record<string, string>> = {
  KVORUM_ENDPOINT: "set KVORUM_ENDPOINTS",
  KVORUM_BACKEND: "pass --backend to a command that has that flag",
};

/** The warnings for the flags of a command. */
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
