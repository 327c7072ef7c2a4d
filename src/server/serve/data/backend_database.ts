import { writeFile } from "node:fs/promises";
import { codeOf } from "../../../storage/file/file_error.ts";
import { DENO_KV_PROBLEM, openDenoKv } from "../../runtime/deno_kv.ts";
import type { SharedDatabase } from "../../../backend/serverless/database.ts";
import { DenoKvDatabase } from "../../../backend/serverless/adapters/deno_kv_database.ts";
import { StoreDataError } from "../../../backend/serverless/errors.ts";
import { forCaller } from "../../../host/serverless/caller_error.ts";
import { KvorumError } from "../../../client/errors.ts";
import { checkEnvironment } from "../../../storage/deno_kv/local_database.ts";
import { PRIVATE_FILE_MODE } from "../../../storage/file/private_files.ts";
import { retryWhileLocked } from "../../../storage/sqlite_retry.ts";
import type { BackendSettings } from "../../flags/backend_flags.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { DenoKvFile } from "./deno_kv_file.ts";
import { rejectSqliteStore } from "../../../storage/deno_kv/sqlite_store.ts";

/**
 * Connects to the database of `--backend`. Disposing `resources` closes it.
 * @throws {CommandError}
 */
export async function openBackendDatabase(
  { kind, location, name, schema, listenUrl, poolSize, isPaged }: BackendSettings,
  resources: AsyncDisposableStack,
): Promise<SharedDatabase> {
  try {
    if (kind === "postgres") {
      // Loading the driver would slow down every other command.
      const { postgresDatabase } = await import(
        "../../../backend/serverless/adapters/postgres/mod.ts"
      );
      const database = postgresDatabase(location, { name, schema, listenUrl, poolSize });
      return resources.adopt(database, (it) => it.close());
    }
    if (kind === "sqlite") {
      const { sqliteDatabase } = await import("../../../backend/serverless/adapters/sqlite/mod.ts");
      return resources.adopt(
        sqliteDatabase(location, { name, paged: isPaged }),
        (it) => it.close(),
      );
    }
    if (kind === "bucket") {
      const { openBucket } = await import("./backend_bucket.ts");
      return resources.adopt(await openBucket(location, name), (it) => it.close());
    }
    if (DENO_KV_PROBLEM !== null) {
      throw new Error(
        `${DENO_KV_PROBLEM}. Nothing was changed. Install Deno and set KVORUM_RUNTIME=deno. To ` +
          "leave Deno KV, run kvorum snapshot save FILE against that instance, then kvorum " +
          "snapshot restore FILE --backend URL with another kind of database",
      );
    }
    if (kind === "file") await prepareFile(location);
    const kv = await retryWhileLocked(() => openDenoKv(location));
    resources.use(kv);
    return kind === "file" ? new DenoKvFile(kv, name, location) : new DenoKvDatabase(kv, name);
  } catch (error) {
    throw new CommandError(`Cannot open the --backend database: ${reasonOf(error)}`);
  }
}

/** Turns an expected failure of a serverless store into a one-line error of the command. */
export function asCommandError(action: string, thrown: unknown): unknown {
  const error = forCaller(action, thrown);
  const isExpected = error instanceof KvorumError || error instanceof StoreDataError;
  return isExpected ? new CommandError(error.message) : error;
}

/**
 * Creates a missing file with a private mode, which SQLite copies to the files beside it. Rejects
 * the file of a SQLite store.
 */
async function prepareFile(path: string): Promise<void> {
  checkEnvironment(path);
  try {
    await writeFile(path, "", { flag: "wx", mode: PRIVATE_FILE_MODE });
  } catch (error) {
    if (codeOf(error) !== "EEXIST") throw error;
    await retryWhileLocked(() => checkKind(path));
  }
}

async function checkKind(path: string): Promise<void> {
  const { DatabaseSync } = await import("node:sqlite");
  // Not read-only, because only a writer can roll back the journal that a crash has left.
  using database = new DatabaseSync(path);
  rejectSqliteStore(path, database.prepare("SELECT name FROM sqlite_schema").all());
}
