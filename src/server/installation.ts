/** Where the program's own files are: in a checkout, in an npm package, or on JSR. */
import process from "node:process";
import { fileURLToPath } from "node:url";
import { RUNTIME_FLAGS } from "./runtime/launcher_contract.ts";
import { isCompiled, RUNTIME } from "./runtime/runtime.ts";

/** The folder that `deno task build` writes the dashboard to; empty for a program loaded by URL. */
export const SITE: string = import.meta.dirname === undefined
  ? ""
  : `${import.meta.dirname}/../../dist/site`;

const isSource = import.meta.url.endsWith(".ts");

/** The module that runs the command without a sandbox. */
const MAIN = new URL(isSource ? "./main.ts" : "../server/main.js", import.meta.url);

const isCheckout = isSource && MAIN.protocol === "file:";

/**
 * Limits V8's young generation, which otherwise grows past 50 MB under load. A smaller limit costs
 * throughput: see src/backend/member/README.md. `tools/etcd` repeats this flag.
 */
export const DENO_HEAP_FLAG = "--v8-flags=--max-semi-space-size=8";

/** The arguments of `deno run`, after the permissions, that start the command. */
export function denoProgram(): string[] {
  const features = ["--unstable-kv", "--unstable-net", "--unstable-no-legacy-abort"];
  // Only a checkout needs its `deno.json`; a package must not pick up that of the user's project.
  const config = isCheckout ? [] : ["--no-config", "--no-lock"];
  return [DENO_HEAP_FLAG, ...features, ...config, MAIN.href];
}

/** The arguments of `node` or `bun` that start the command. */
export function nodeProgram(): string[] {
  return [...RUNTIME_FLAGS[RUNTIME === "bun" ? "bun" : "node"], fileURLToPath(MAIN)];
}

/** What a user types to run this installation's command. */
export function typedCommand(): string {
  if (isCheckout && !isCompiled()) return "npm run deno -- task kvorum";
  return process.env.npm_command === "exec" ? "npx kvorum" : "kvorum";
}
