/** Keeps the command's changes to its own environment from the user's programs. */
import process from "node:process";
import { UTF8_VARIABLE } from "./arguments.ts";
import { ADDED_VARIABLE } from "./launcher_contract.ts";

type Variables = Record<string, string | undefined>;

const originals: Variables = {};

/** Gives variables a value for this process only. */
export function overrideVariables(names: readonly string[], value: string): void {
  // Windows ignores the case of variable names, so all old values are saved before any is
  // overwritten.
  for (const name of names) originals[name] = process.env[name];
  for (const name of names) process.env[name] = value;
}

/** The environment with which this process started. */
export function startingEnvironment(): Variables {
  const entries = Object.entries({ ...process.env, ...originals });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** The environment with which the user ran the command. */
export function callerEnvironment(): Variables {
  // `UTF8_VARIABLE` describes only this command's arguments, so programs must not inherit it.
  const { [UTF8_VARIABLE]: _vouched, [ADDED_VARIABLE]: added, ...rest } = startingEnvironment();
  if (added !== undefined) delete rest[added];
  return rest;
}
