/**
 * The `kvorum` command without a sandbox of its own. Importing it runs the command, because in a
 * bundle with shared chunks `import.meta.main` cannot tell which entry point is running.
 */
import process from "node:process";
import { kvorum } from "./kvorum.ts";
import { runProgram } from "./serve/program.ts";

await runProgram("kvorum", () => kvorum(process.argv.slice(2)));
