import type { AlarmTable } from "./alarms.ts";
import type { AuthTable } from "./auth/auth_table.ts";
import type { KnownDatabases } from "./databases/known_databases.ts";
import type { JournalTable } from "./journal/journal_table.ts";
import type { LargeRevocation, RevocableLeases } from "./large_revocation.ts";
import type { MembersTable } from "./members.ts";
import type { MvccStore } from "../mvcc/store.ts";
import type { LeaseExists, TxnLimits } from "../mvcc/txn.ts";
import type { PartialResponse, Reason } from "./result.ts";
import type { Resumption } from "./resumption.ts";

/** The state that commands read and modify. */
export interface MachineState extends RevocableLeases {
  /** The cluster's feature level. The state contains nothing from a higher level. */
  level: number;
  readonly resumption: Resumption;
  readonly store: MvccStore;
  readonly members: MembersTable;
  readonly alarms: AlarmTable;
  readonly auth: AuthTable;
  readonly journals: JournalTable;
  readonly databases: KnownDatabases;
  /** Whether a lease exists. The closure is created once, because every put needs it. */
  readonly leaseExists: LeaseExists;
  /** The limits on the work of one command; undefined for the defaults. */
  readonly txnLimits: TxnLimits | undefined;
  /** Work done ahead for the next batch. It is local, and never changes a result. */
  prepared: LargeRevocation | null;
}

/**
 * The result of a command: a response without its header, a partial response, or the reason why
 * nothing changed.
 */
export type Outcome = object | PartialResponse | Reason;
