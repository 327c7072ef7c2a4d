/** What the options of every serverless host mean for its services. */
import type { KvLimits } from "../../api/services/kv_service.ts";
import type { StoreEvent } from "../../backend/serverless/events.ts";
import type { StoreOptions } from "../../backend/serverless/options.ts";
import type { SharedLog } from "../../backend/serverless/shared_log.ts";
import { REQUEST_BYTES_LIMIT, TXN_OPERATIONS_MAX } from "../../base/limits.ts";
import {
  backupError,
  type BackupHost,
  type BackupPlan,
  type HostBackups,
} from "../backups/plan.ts";

/** The limits of one request. */
export function limitsOf({ maxTxnOps }: Pick<StoreOptions, "maxTxnOps">): KvLimits {
  // The log enforces the limit of bytes, with an error that names it.
  return {
    requestBytesMax: REQUEST_BYTES_LIMIT,
    txnOperationsMax: maxTxnOps ?? TXN_OPERATIONS_MAX,
  };
}

/** Prepares an instance's backups, which have yet to be started. Returns null without a plan. */
export function attachBackups(
  plan: BackupPlan | null,
  backend: SharedLog,
  onEvent: (event: StoreEvent) => void,
  host: Pick<BackupHost, "dataPath" | "onBackup">,
): HostBackups | null {
  return plan && plan.attach({
    backend,
    ...host,
    onFailure: (cause) => onEvent({ type: "backupFailed", error: backupError(plan, cause) }),
  });
}
