/** Builds what the jobs share, so that the cost does not fall on the first job that needs it. */
import { installedTarball } from "../../tests/package/installed.ts";
import { kvorumCommand } from "../../tests/support/server_runtime.ts";

await installedTarball();
await kvorumCommand("deno");
