import { assertEquals } from "@std/assert";
import type { RuntimeName } from "../../src/server/runtime/runtime.ts";
import { kvorumCommand } from "./server_runtime.ts";

/** Runs `kvorum` on a runtime to its end. */
export async function runKvorum(
  runtime: RuntimeName,
  args: readonly string[],
  env: Record<string, string> = {},
): Promise<{ code: number; stdout: string; stderr: string }> {
  const [program, ...flags] = await kvorumCommand(runtime);
  const command = new Deno.Command(program, { args: [...flags, ...args], env, stdin: "null" });
  const { code, stdout, stderr } = await command.output();
  const decoder = new TextDecoder();
  return { code, stdout: decoder.decode(stdout), stderr: decoder.decode(stderr) };
}

/** Runs a command that must succeed, and returns its output. */
export async function kvorumOutput(runtime: RuntimeName, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runKvorum(runtime, args);
  assertEquals(code, 0, `kvorum ${args.join(" ")}: ${stderr}`);
  return stdout;
}
