/**
 * The declaration of a flag of `kvorum serve`, which does not compile without its facts. The
 * sandbox, the checks of settings and the manual read those, so none of them lists flags.
 */
import type { BackendTarget } from "./backend_target.ts";
import {
  booleanFlag,
  durationFlag,
  type FlagSpec,
  type FlagValues,
  type Guard,
  numberFlag,
  partsOf,
  textFlag,
} from "./flags.ts";

/** What Deno's sandbox must allow for one flag. An empty path is skipped. */
export interface Needs {
  readonly read?: readonly string[];
  readonly write?: readonly string[];
  /** The member's own URLs, which may name Unix sockets. */
  readonly ownUrls?: readonly string[];
  /** The URLs at which the member dials its peers. */
  readonly peerUrls?: readonly string[];
  /** Whether the member may use hosts that no URL above names. */
  readonly reachesAnyHost?: boolean;
  /** A database or bucket, whose driver has needs of its own. */
  readonly store?: BackendTarget | null;
}

/** The facts of a flag. */
export interface FlagFacts {
  /**
   * `etcd` if some release from 3.4 to 3.7 has the flag. etcd ignores flags beside a configuration
   * file, so only Kvorum's own are refused there.
   */
  readonly origin: "etcd" | "kvorum";
  /** Returns what the flag's value needs, which may be its default. Null if no value needs more. */
  readonly needs: ((value: string, flags: FlagValues) => Needs) | null;
  /** Null unless the flag guards access or locates the data. */
  readonly guard: Guard | null;
}

/** A flag of `kvorum serve`. */
export type ServeFlag = FlagSpec & FlagFacts;

/** A flag of etcd that names no file or host, and guards nothing. */
export const ETCD: FlagFacts = { origin: "etcd", needs: null, guard: null };
/** The same for one of Kvorum's own. */
export const OWN: FlagFacts = { ...ETCD, origin: "kvorum" };
/** A flag of etcd that names a file to read. */
export const ETCD_FILE: FlagFacts = { ...ETCD, needs: (path) => ({ read: [path] }) };
/** The same for one of Kvorum's own. */
export const OWN_FILE: FlagFacts = { ...ETCD_FILE, origin: "kvorum" };
/** A flag of etcd that lists URLs of this member. */
export const ETCD_URLS: FlagFacts = { ...ETCD, needs: (list) => ({ ownUrls: partsOf(list) }) };

/** The needs of files or directories that the member reads and writes. */
export function readWrite(...paths: string[]): Needs {
  return { read: paths, write: paths };
}

function withFacts<Rest extends unknown[]>(
  declare: (name: string, ...rest: Rest) => FlagSpec,
): (name: string, facts: FlagFacts, ...rest: Rest) => ServeFlag {
  return (name, facts, ...rest) => ({ ...declare(name, ...rest), ...facts });
}

/** {@linkcode textFlag}, with the facts after the name. */
export const serveText = withFacts(textFlag);
/** {@linkcode booleanFlag}, with the facts after the name. */
export const serveBoolean = withFacts(booleanFlag);
/** {@linkcode numberFlag}, with the facts after the name. */
export const serveNumber = withFacts(numberFlag);
/** {@linkcode durationFlag}, with the facts after the name. */
export const serveDuration = withFacts(durationFlag);
