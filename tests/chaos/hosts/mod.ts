import type { Host } from "../host.ts";
import { BROWSER_HOSTS } from "./browsers.ts";
import { BUCKET_HOST } from "./bucket.ts";
import { DATABASE_HOSTS } from "./databases.ts";
import { DURABLE_OBJECT } from "./durable_object.ts";
import { EMBEDDED_HOSTS } from "./embedded.ts";
import { RAFT_HOSTS } from "./raft.ts";

/** Every host of the contract suite, in the order of the manual's table. */
export const HOSTS: readonly Host[] = [
  ...RAFT_HOSTS,
  ...EMBEDDED_HOSTS,
  ...DATABASE_HOSTS,
  BUCKET_HOST,
  DURABLE_OBJECT,
  ...BROWSER_HOSTS,
];
