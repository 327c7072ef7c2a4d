/**
 * Gives every test a time limit, so that a hang fails the test by name. A test's own `timeout`
 * option takes precedence. `deno task test` preloads this file.
 */
import { compileFunction } from "node:vm";
import { sized } from "./size.ts";

/** Several times what the longest test takes on a loaded machine. */
const LIMIT_SECONDS = Number(
  Deno.env.get("KVORUM_TEST_SECONDS") ?? sized(600, 1_200),
);

/** Merges the arguments of any overload of `Deno.test()` into one definition. */
function definitionOf(args: readonly unknown[]): Deno.TestDefinition {
  const fn = args.find((arg) => typeof arg === "function");
  const name = args.find((arg) => typeof arg === "string") ?? fn?.name;
  const options = args.find((arg) => typeof arg === "object");
  return { name, fn, timeout: LIMIT_SECONDS * 1_000, ...options } as Deno.TestDefinition;
}

// Why: Deno locates a test at the innermost caller whose script name does not start with "node:".
// An ordinary wrapper would locate every failure in this file.
const limited = compileFunction(
  "return (...args) => test(definitionOf(args));",
  ["test", "definitionOf"],
  { filename: "node:time_limit" },
)(Deno.test, definitionOf);

Object.assign(Deno, { test: Object.assign(limited, Deno.test) });
