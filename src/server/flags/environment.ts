/** The process's `ETCD_*` variables. */
import process from "node:process";
import { mayUseEnvironment } from "../runtime/sandbox.ts";

/** Looks up a variable. With `names`, misspelt variables are reported. */
export interface Environment {
  (name: string): string | undefined;
  /** The variables that look like flags: `ETCD_*` except `ETCD__*`, and `KVORUM_*` that are set. */
  readonly names?: readonly string[];
  /** Whether this is the `etcd` command, which ignores the settings that etcd ignores. */
  readonly isEtcd?: boolean;
}

/** A confined server may read `ETCD_*` but not list them, so its parent lists them in this one. */
export const NAMES_VARIABLE = "ETCD__NAMES";

/** Whether a `KVORUM_*` variable is set. An empty password counts, as a secret that is missing. */
export function isSet(name: string, value: string | undefined): boolean {
  return name.includes("ROOT_PASSWORD") ? value !== undefined : Boolean(value);
}

/** The environment of this process. */
export function processEnvironment(
  { isEtcd = false }: Pick<Environment, "isEtcd"> = {},
): Environment {
  const counts = ([name, value]: [string, string | undefined]) =>
    name.startsWith("ETCD_") || (isEtcd ? Boolean(value) : isSet(name, value));
  const all = mayUseEnvironment()
    ? Object.entries(process.env).filter(counts).map(([name]) => name)
    : process.env[NAMES_VARIABLE]?.split("=");
  const names = all?.filter((name) => /^(ETCD_(?!_)|KVORUM_)/.test(name)) ?? [];
  return Object.assign((name: string) => process.env[name], { names, isEtcd });
}
