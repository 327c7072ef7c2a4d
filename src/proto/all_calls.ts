import { AUTH } from "./auth.ts";
import { CLOCK } from "./clock.ts";
import { CLUSTER } from "./cluster.ts";
import { DATABASES } from "./database.ts";
import { ELECTION } from "./election.ts";
import { FEED } from "./feed.ts";
import { JOBS } from "./jobs.ts";
import { JOURNAL } from "./journal.ts";
import { KEYS } from "./keys.ts";
import { KV } from "./kv.ts";
import { LEASE } from "./lease.ts";
import { LOCK } from "./lock.ts";
import { MAINTENANCE } from "./maintenance.ts";
import type { Rpc } from "./rpc.ts";
import { TOKENS } from "./tokens.ts";
import { WATCH } from "./watch.ts";

const SERVICES = {
  KV,
  KEYS,
  JOBS,
  WATCH,
  FEED,
  LEASE,
  CLUSTER,
  MAINTENANCE,
  AUTH,
  LOCK,
  ELECTION,
  DATABASES,
  CLOCK,
  TOKENS,
  JOURNAL,
};

/** Every service of a cluster. `Guard` accepts no other, so no other can be served. */
export type Services = typeof SERVICES;

/** Every call that a cluster serves. */
export const ALL_CALLS: readonly Rpc[] = Object.values(SERVICES).flatMap(Object.values);
