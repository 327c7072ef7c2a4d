/**
 * Importing this module fails each test in which a page or a program logs a warning of the library.
 * It is for the programs that users copy: a warning there teaches them to ignore the others.
 */
import { assertEquals } from "@std/assert";
import { pageWarnings } from "./chromium.ts";
import { warningsIn } from "./warnings.ts";

const programWarnings: string[] = [];

Deno.test.afterEach(() => {
  assertEquals([...pageWarnings.splice(0), ...programWarnings.splice(0)], [], "A false warning");
});

/** Reads a program's standard error until it ends, and passes it on to the test's own. */
export async function expectNoWarnings(stderr: ReadableStream<Uint8Array>): Promise<void> {
  const text = await new Response(stderr).text();
  programWarnings.push(...warningsIn(text));
  await Deno.stderr.write(new TextEncoder().encode(text));
}
