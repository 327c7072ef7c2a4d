/** The process's `ETCD_*` variables. */
import process from "node:process";
import { mayUseEnvironment } from "../runtime/sandbox.ts";

/** Looks up a variable. With `names`, misspelt variables are reported. */
export interface Environment {
  (name: string): string | undefined;
  /** The variables that look like flags: `ETCD_*` except `ETCD__*`, and non-empty `KVORUM_*`. */
  readonly names?: readonly string[];
}

/** A confined server may read `ETCD_*` but not list them, so its parent lists them in this one. */
export const NAMES_VARIABLE = "ETCD__NAMES";

/** The environment of this process. */
export function processEnvironment(): Environment {
  const all = mayUseEnvironment()
    ? Object.keys(process.env).filter((name) => name.startsWith("ETCD_") || process.env[name])
    : process.env[NAMES_VARIABLE]?.split("=");
  const names = all?.filter((name) => /^(ETCD_(?!_)|KVORUM_)/.test(name)) ?? [];
  return Object.assign((name: string) => process.env[name], { names });
}
