/**
 * Imports every test file without running its tests, so that a broken import shows at once, also in
 * the files that only the full run has.
 */
import { pathToFileURL } from "node:url";
import { messageOf } from "../src/base/error_message.ts";
import { say } from "./say.ts";
import { testFiles } from "./test_files.ts";

let failedCount = 0;
for (const file of testFiles("tests")) {
  try {
    await import(pathToFileURL(file).href);
  } catch (error) {
    failedCount++;
    say(`${file}: ${messageOf(error)}`);
  }
}
Deno.exit(failedCount === 0 ? 0 : 1);
