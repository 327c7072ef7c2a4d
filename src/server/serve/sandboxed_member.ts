/** How the process outside Deno's sandbox starts a member inside it. */
import process from "node:process";
import { configVariables } from "../flags/config_source.ts";
import { NAMES_VARIABLE, processEnvironment } from "../flags/environment.ts";
import { controlGroupLimit, MEMORY_LIMIT_VARIABLE } from "../runtime/control_group.ts";
import { type ProcessCommand, sandboxedProcess } from "./serve_process.ts";

/** A member's command line, and an environment with the facts that its sandbox hides. */
export interface SandboxedMember extends ProcessCommand {
  readonly env: Record<string, string | undefined>;
}

/**
 * The process that runs `kvorum serve` in the sandbox of the Deno at `denoPath`.
 *
 * @throws {CommandError} for flags that cannot be parsed
 */
export async function sandboxedMember(
  denoPath: string,
  flags: readonly string[],
): Promise<SandboxedMember> {
  const env = {
    [MEMORY_LIMIT_VARIABLE]: String(controlGroupLimit()),
    ...process.env,
    ...configVariables(flags, (name) => process.env[name]),
  };
  // No name contains an equals sign.
  const names = processEnvironment().names!.toSorted().join("=");
  const command = await sandboxedProcess(denoPath, flags, env);
  return { ...command, env: { ...env, [NAMES_VARIABLE]: names } };
}
