/** Queries about Deno's permission sandbox. Node.js and Bun have none, so they allow everything. */
import { RUNTIME } from "./runtime.ts";

/** Whether this process may use an environment variable or, without a name, list all of them. */
export function mayUseEnvironment(variable?: string): boolean {
  if (RUNTIME !== "deno") return true;
  const scope = variable === undefined ? {} : { variable };
  return Deno.permissions.querySync({ name: "env", ...scope }).state === "granted";
}

/** Whether this process may start any program. */
export function mayRunPrograms(): boolean {
  return RUNTIME !== "deno" || Deno.permissions.querySync({ name: "run" }).state === "granted";
}

/** Whether the sandbox caused an error. */
export function isSandboxDenial(error: unknown): boolean {
  return error instanceof Error && error.name === "NotCapable";
}
