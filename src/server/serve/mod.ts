/**
 * The server process: run `kvorum serve` or `kvorum start` inside a program, on Deno, Node.js or
 * Bun.
 *
 * `serve.ts` assembles a member from `ports/` (clients), `peers/`, `data/`, `secure/` and
 * `monitoring/`. `serve_backend.ts` and `read_replica.ts` put the other two backends behind the
 * same ports, and `start.ts` supervises a local cluster.
 *
 * @module
 */
import { checkRuntime } from "./program.ts";

// Fails at import on a runtime that is too old.
checkRuntime();

export type { Backups, ListedBackup, ReadBackupOptions } from "../../backend/backups.ts";
export { CommandError } from "../../base/command_error.ts";
export { serve, type ServeSettings } from "./serve.ts";
export { start } from "./start.ts";
