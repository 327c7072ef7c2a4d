/**
 * The instances that a command with `--backend` runs in its own process. They neither compact nor
 * enforce a quota. Import this file dynamically, because it would slow down every other command.
 */
import { stat } from "node:fs/promises";
import type { SharedDatabase } from "../../../backend/serverless/database.ts";
import { DatabaseRejectedError } from "../../../backend/serverless/errors.ts";
import type { StoreEvent } from "../../../backend/serverless/events.ts";
import type { StoreOptions } from "../../../backend/serverless/options.ts";
import { effectivePin, pinWarning } from "../../../base/level.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { type KvorumClient, KvorumError, status } from "../../../client/mod.ts";
import type { BackendSettings } from "../../flags/backend_flags.ts";
import { asCommandError, openBackendDatabase } from "../../serve/data/backend_database.ts";
import { openExistingStore } from "../../../host/serverless/existing_store.ts";
import { openStore, type Store } from "../../../host/serverless/store.ts";
import type { Invocation } from "../command.ts";
import { IGNORED_LEVEL_VARIABLE, LEVEL_VARIABLE_IGNORED } from "../../flags/level_flag.ts";

/**
 * Calls `run` with a client of the store that `open` returns. If it fails after the database has,
 * its error gains the database's, which a client is not told.
 */
export async function withStore<T>(
  invocation: Invocation,
  backend: BackendSettings,
  open: typeof openExisting,
  run: (client: KvorumClient) => Promise<T>,
): Promise<T> {
  await using resources = new AsyncDisposableStack();
  let cause = "";
  const store = await open(invocation, backend, resources, (event) => {
    const error = "error" in event ? event.error : null;
    const isRejection = error instanceof Error && error.cause instanceof DatabaseRejectedError;
    if (event.type === "databaseUnavailable" || isRejection) cause = reasonOf(error);
  });
  const leastMs = invocation.flags.isGiven("command-timeout") ? 0 : store.client.deadlineMs;
  const deadlineMs = Math.max(leastMs, invocation.wait.deadlineMs!);
  try {
    const client = resources.use(store.connect({ deadlineMs }));
    await warnOfIneffectivePin(invocation, backend, client);
    return await run(client);
  } catch (error) {
    if (!(error instanceof KvorumError || error instanceof CommandError)) throw error;
    if (!error.message.includes(cause)) {
      throw new CommandError(`${error.message}. The database's last failure: ${cause}`);
    }
    if (!(error instanceof KvorumError && error.code === "DEADLINE_EXCEEDED")) throw error;
    throw new CommandError(`${error.message}. Raise --command-timeout`);
  }
}

async function warnOfIneffectivePin(
  { terminal }: Invocation,
  { featureLevel }: BackendSettings,
  client: KvorumClient,
): Promise<void> {
  if (terminal.env(IGNORED_LEVEL_VARIABLE)) {
    terminal.printError(`Warning: ${LEVEL_VARIABLE_IGNORED}`);
  }
  if (featureLevel === undefined) return;
  const warning = pinWarning("--feature-level", featureLevel, (await status(client)).level);
  if (warning !== null) terminal.printError(`Warning: ${warning}`);
}

/** Safety: a mistyped name or path must not create a store, whose empty backup would look valid. */
export async function openExistingDatabase<T>(
  backend: BackendSettings,
  resources: AsyncDisposableStack,
  open: (database: SharedDatabase) => Promise<T>,
): Promise<T> {
  if (backend.kind === "sqlite" || backend.kind === "file") {
    await stat(backend.location).catch((error) => {
      throw new CommandError(`Cannot open the --backend database: ${reasonOf(error)}`);
    });
  }
  return await open(await openBackendDatabase(backend, resources)).catch(explain);
}

/** @throws {CommandError} */
export async function openExisting(
  invocation: Invocation,
  backend: BackendSettings,
  resources: AsyncDisposableStack,
  onEvent: (event: StoreEvent) => void = () => {},
): Promise<Store> {
  const open = (database: SharedDatabase) =>
    openExistingStore({ ...optionsOf(database, backend, invocation), onEvent });
  const store = await openExistingDatabase(backend, resources, open);
  if (store !== null) return resources.use(store);
  throw new CommandError(
    `the --backend database has no store "${backend.name}"; see --backend-name`,
  );
}

/**
 * Says so if it creates the store, because that may come from a mistyped name.
 * @throws {CommandError}
 */
export async function openOrCreate(
  invocation: Invocation,
  backend: BackendSettings,
  resources: AsyncDisposableStack,
  onEvent: (event: StoreEvent) => void = () => {},
): Promise<Store> {
  const database = await openBackendDatabase(backend, resources);
  const options = { ...optionsOf(database, backend, invocation), onEvent };
  const existing = await openExistingStore(options).catch(explain);
  if (existing !== null) return resources.use(existing);
  await (await openStore(options).catch(explain)).close();
  invocation.terminal.printError(
    `kvorum: Created the empty store "${backend.name}" in the database`,
  );
  return await openExisting(invocation, backend, resources, onEvent);
}

/**
 * Opens `count` instances that share nothing but the database.
 * @throws {CommandError}
 */
export async function openInstances(
  invocation: Invocation,
  backend: BackendSettings,
  count: number,
  resources: AsyncDisposableStack,
): Promise<Pick<Store, "client" | "closed">[]> {
  const stores = [await openOrCreate(invocation, backend, resources)];
  while (stores.length < count) {
    // A paged store has one owner, so its clients share that instance.
    stores.push(backend.isPaged ? stores[0] : await openExisting(invocation, backend, resources));
  }
  const deadlineMs = invocation.wait.deadlineMs!;
  return stores.map((store) => ({ client: store.connect({ deadlineMs }), closed: store.closed }));
}

function optionsOf(
  database: SharedDatabase,
  { featureLevel, lockClockErrorMs }: BackendSettings,
  { wait }: Invocation,
): StoreOptions {
  const { signal, deadlineMs } = wait;
  const openTimeoutMs = deadlineMs && Math.ceil(deadlineMs);
  return {
    database,
    featureLevel: effectivePin(featureLevel),
    lockClockErrorMs,
    signal: signal ?? undefined,
    openTimeoutMs,
  };
}

function explain(error: unknown): never {
  throw asCommandError("open the store", error);
}
