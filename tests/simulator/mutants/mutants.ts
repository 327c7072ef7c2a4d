import { AUTH_MUTANTS } from "./auth_mutants.ts";
import { BACKUP_MUTANTS } from "./backup_mutants.ts";
import { CLIENT_MUTANTS } from "./client_mutants.ts";
import { CLOUDFLARE_MUTANTS } from "./cloudflare_mutants.ts";
import { EMBEDDED_MUTANTS } from "./embedded_mutants.ts";
import { ENDURANCE_MUTANTS } from "./endurance_mutants.ts";
import { GUARD_MUTANTS } from "./guard_mutants.ts";
import { HABIT_MUTANTS } from "./habit_mutants.ts";
import { JOB_MUTANTS } from "./job_mutants.ts";
import { JOURNAL_MUTANTS } from "./journal_mutants.ts";
import { NUMBERING_MUTANTS } from "./numbering_mutants.ts";
import { LOCK_QUEUE_MUTANTS } from "./lock_queue_mutants.ts";
import { LOCK_MUTANTS } from "./lock_mutants.ts";
import { LOG_HISTORY_MUTANTS } from "./log_history_mutants.ts";
import { LOST_PAST_MUTANTS } from "./lost_past_mutants.ts";
import { MACHINE_MUTANTS } from "./machine_mutants.ts";
import { MEMBER_MUTANTS } from "./member_mutants.ts";
import { NET_MUTANTS } from "./net_mutants.ts";
import { ORDERED_APPEND_MUTANTS } from "./ordered_append_mutants.ts";
import { PARTITION_MUTANTS } from "./partition_mutants.ts";
import { PEERS_MUTANTS } from "./peers_mutants.ts";
import { PEERS_SEARCH_MUTANTS } from "./peers_search_mutants.ts";
import { RAFT_MUTANTS } from "./raft_mutants.ts";
import { RANGE_MUTANTS } from "./range_mutants.ts";
import { READ_REPLICA_MUTANTS } from "./read_replica_mutants.ts";
import { FAULTY_MEMBER_MUTANTS } from "./faulty_member_mutants.ts";
import { REGION_MUTANTS } from "./region_mutants.ts";
import { RESTORE_MUTANTS } from "./restore_mutants.ts";
import { SERVERLESS_MUTANTS } from "./serverless_mutants.ts";
import { STORAGE_MUTANTS } from "./storage_mutants.ts";
import { STORE_MUTANTS } from "./store_mutants.ts";
import { TAB_MUTANTS } from "./tab_mutants.ts";
import { WATCH_MUTANTS } from "./watch_mutants.ts";
import { TRANSPORT_MUTANTS } from "./transport_mutants.ts";
import { WRITE_ORDER_MUTANTS } from "./write_order_mutants.ts";
import type { Mutant } from "./mutant_source.ts";

/** All known bugs. */
export const MUTANTS: readonly Mutant[] = [
  ...RAFT_MUTANTS,
  ...REGION_MUTANTS,
  ...FAULTY_MEMBER_MUTANTS,
  ...STORAGE_MUTANTS,
  ...BACKUP_MUTANTS,
  ...LOST_PAST_MUTANTS,
  ...RESTORE_MUTANTS,
  ...MEMBER_MUTANTS,
  ...EMBEDDED_MUTANTS,
  ...PEERS_MUTANTS,
  ...PEERS_SEARCH_MUTANTS,
  ...MACHINE_MUTANTS,
  ...RANGE_MUTANTS,
  ...ENDURANCE_MUTANTS,
  ...WATCH_MUTANTS,
  ...AUTH_MUTANTS,
  ...READ_REPLICA_MUTANTS,
  ...CLIENT_MUTANTS,
  ...TAB_MUTANTS,
  ...TRANSPORT_MUTANTS,
  ...WRITE_ORDER_MUTANTS,
  ...STORE_MUTANTS,
  ...JOB_MUTANTS,
  ...JOURNAL_MUTANTS,
  ...NUMBERING_MUTANTS,
  ...NET_MUTANTS,
  ...SERVERLESS_MUTANTS,
  ...ORDERED_APPEND_MUTANTS,
  ...LOCK_MUTANTS,
  ...LOCK_QUEUE_MUTANTS,
  ...PARTITION_MUTANTS,
  ...LOG_HISTORY_MUTANTS,
  ...CLOUDFLARE_MUTANTS,
  ...GUARD_MUTANTS,
  ...HABIT_MUTANTS,
];
