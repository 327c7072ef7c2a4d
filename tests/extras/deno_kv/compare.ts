import { assertEquals } from "@std/assert";
import { runProgram } from "./random_program.ts";

export const STEPS = 150;

/** Asserts that a program's lines equal those of the same program on Deno's own database. */
export async function assertLikeDeno(seed: number, lines: readonly string[]): Promise<void> {
  using kv = await Deno.openKv(":memory:");
  const expected = await runProgram(kv, Deno.KvU64, seed, STEPS);
  assertEquals(lines.length, expected.length);
  expected.forEach((line, at) => assertEquals(lines[at], line, `seed ${seed}, step ${at}`));
}
