/** The process's `ETCD_*` variables. */
import process from "node:process";
import { mayUseEnvironment } from "../runtime/sandbox.ts";
import { IGNORED_LEVEL_VARIABLE } from "./level_flag.ts";

/** Looks up a variable. With `names`, misspelt variables are reported. */
export interface Environment {
  (name: string): string | undefined;
  /** The variables that look like flags: `KVORUM_FEATURE_LEVEL`, and `ETCD_*` except `ETCD__*`. */
  readonly names?: readonly string[];
}

/** A confined server may read `ETCD_*` but not list them, so its parent lists them in this one. */
export const NAMES_VARIABLE = "ETCD__NAMES";

/** The environment of this process. */
export function processEnvironment(): Environment {
  const all = mayUseEnvironment()
    ? Object.keys(process.env)
    : process.env[NAMES_VARIABLE]?.split("=");
  const names =
    all?.filter((name) => /^ETCD_(?!_)/.test(name) || name === IGNORED_LEVEL_VARIABLE) ?? [];
  return Object.assign((name: string) => process.env[name], { names });
}
