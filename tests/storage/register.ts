import { fullSizeTest } from "../support/size.ts";

/**
 * Registers a test of the conformance suite. Storing the largest request takes a second, so the
 * quick run leaves that test to the file log.
 */
export function registerSized(name: string, run: () => Promise<void>): void {
  if (name.endsWith("accept the largest request")) fullSizeTest(name, run);
  else Deno.test(name, run);
}
