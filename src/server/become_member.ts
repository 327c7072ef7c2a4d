/** The part of the npm launcher that starts `kvorum serve` on Deno. It runs on Node.js. */
import process from "node:process";
import { runProgram } from "./serve/program.ts";
import { sandboxedMember } from "./serve/sandboxed_member.ts";

/**
 * Replaces this process with a sandboxed member, which then needs no parent. Windows cannot
 * replace a process.
 */
export function becomeMember(denoPath: string, flags: readonly string[]): Promise<never> {
  return runProgram("kvorum", async () => {
    const { path, args, env } = await sandboxedMember(denoPath, flags);
    return process.execve!(path, [path, ...args], env);
  });
}
