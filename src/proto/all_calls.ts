import { AUTH } from "./auth.ts";
import { CLOCK } from "./clock.ts";
import { CLUSTER } from "./cluster.ts";
import { DATABASES } from "./database.ts";
import { ELECTION } from "./election.ts";
import { FEED } from "./feed.ts";
import { JOBS } from "./jobs.ts";
import { KEYS } from "./keys.ts";
import { KV } from "./kv.ts";
import { LEASE } from "./lease.ts";
import { LOCK } from "./lock.ts";
import { MAINTENANCE } from "./maintenance.ts";
import type { Rpc } from "./rpc.ts";
import { TOKENS } from "./tokens.ts";
import { WATCH } from "./watch.ts";

/** Every call that a cluster serves. */
export const ALL_CALLS: readonly Rpc[] = [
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
].flatMap((service) => Object.values<Rpc>(service as Record<string, Rpc>));
