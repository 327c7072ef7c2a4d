/**
 * Opens an instance of an object's store. The open store and its guests differ only by their role.
 */
import { warnOfOwnTables } from "./own_tables.ts";
import { BodyIntake } from "../../../api/gateway/body_intake.ts";
import { createServices, type Services } from "../../../api/services/services.ts";
import type { FetchHandler } from "../../../api/serving_stack.ts";
import type { SqlDatabase } from "../../../backend/serverless/adapters/sql_database.ts";
import type { StoreEvent } from "../../../backend/serverless/events.ts";
import { SharedLog, type SharedLogOptions } from "../../../backend/serverless/shared_log.ts";
import type { Clock } from "../../../base/clock.ts";
import { createSha256 } from "../../../platform/hashes.ts";
import { forCaller } from "../../../host/serverless/caller_error.ts";
import { applyRootPassword } from "../../../host/serverless/root_user.ts";
import { type ObjectOptions, storeOptionsOf } from "../options.ts";
import type { ObjectState } from "../platform.ts";
import { deriveHash } from "./derive_hash.ts";
import { logSettingsOf } from "./object_database.ts";
import { deriveNoHash, failureStoreOf, rootPasswordOf } from "./object_passwords.ts";
import { attachBackups, limitsOf } from "../../../host/serverless/service_options.ts";
import { type HostBackups, planOf } from "../../../host/backups/plan.ts";
import type { DeriveHash } from "../../../api/auth/password_hash.ts";

/** The requests that are still arriving may take this much of the isolate's 128 MB. */
export const INTAKE_BYTES_MAX = 16 * 1_048_576;

/** What an object is constructed with. */
export interface ObjectContext {
  readonly state: ObjectState;
  readonly env: unknown;
  /** As the subclass gave them, without defaults. */
  readonly options: ObjectOptions;
  readonly dashboard: (rest: FetchHandler) => FetchHandler;
}

/** How an instance runs. It cannot override the object's options. */
interface Role
  extends
    Pick<SharedLogOptions, "earlySnapshotMs" | "expiresOnDemand" | "newClusterId" | "signal"> {
  readonly database: SqlDatabase;
  readonly clock: Clock;
  /** Whether another instance has applied `rootPassword`, and logged its warnings. */
  readonly hasRoot?: boolean;
  /** Whether it takes the backups. */
  readonly backsUp?: boolean;
  onLoaded?(): void;
  isReported(event: StoreEvent): boolean;
}

/** The log and the services of one instance. */
export interface StoreInstance {
  readonly log: SharedLog;
  readonly services: Services;
  readonly backups: HostBackups | null;
}

/**
 * Creates a missing store.
 * @throws if the options are invalid, or the storage is unusable or corrupt
 */
export async function openInstance(
  { state: { storage }, env, options: given }: ObjectContext,
  { database, clock, hasRoot, backsUp, isReported, onLoaded, ...role }: Role,
): Promise<StoreInstance> {
  const options = storeOptionsOf(given, env);
  const settings = logSettingsOf(options, database, clock);
  const onEvent = (event: StoreEvent) => isReported(event) && settings.onEvent(event);
  const reportError = (error: unknown) => onEvent({ type: "internalError", error });
  let log: SharedLog | null = null;
  try {
    log = await SharedLog.open({ ...settings, ...role, onEvent });
    onLoaded?.();
    const derive: DeriveHash = options.tokensOnly
      ? deriveNoHash
      : (...input) => deriveHash(...input, clock);
    const onBackup = () => warnOfOwnTables(storage);
    const plan = backsUp ? planOf(options.backup) : null;
    if (plan !== null) await plan.prepare();
    const backups = attachBackups(plan, log, onEvent, { onBackup });
    const services = createServices(log, {
      ...limitsOf(options),
      ...backups && { backups: backups.monitor },
      createSha256,
      onBackup,
      intake: new BodyIntake(clock, INTAKE_BYTES_MAX),
      deriveHash: derive,
      ...!options.tokensOnly && { failureStore: failureStoreOf(storage, reportError) },
      onInternalError: (error) => reportError(error.cause ?? error),
      onTokenRefused: (problem) => onEvent({ type: "tokenRefused", error: new Error(problem) }),
    });
    if (backups !== null) services.metrics.add(...backups.monitor.metrics());
    const rootPassword = rootPasswordOf(options, log.machine.auth.isEnabled);
    if (!hasRoot) {
      await applyRootPassword(log, services, rootPassword, settings.onEvent, {
        version: options.rootPasswordVersion,
        versionSetting: given.rootPassword === undefined
          ? "KVORUM_ROOT_PASSWORD_VERSION"
          : "rootPasswordVersion",
        deriveHash: derive,
        isPlaceholder: options.tokensOnly === true,
      });
    }
    return { log, services, backups };
  } catch (error) {
    await log?.close();
    throw forCaller("open the store", error);
  }
}
