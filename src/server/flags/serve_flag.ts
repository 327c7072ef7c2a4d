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

/** Declares flags that share their facts. Its methods are those of flags.ts, such as `textFlag`. */
class FlagKind {
  readonly facts: FlagFacts;

  constructor(facts: FlagFacts) {
    this.facts = facts;
  }

  /** The kind that differs from this one in some facts. */
  with(facts: Partial<FlagFacts>): FlagKind {
    return new FlagKind({ ...this.facts, ...facts });
  }

  readonly text = this.#adding(textFlag);
  readonly boolean = this.#adding(booleanFlag);
  readonly number = this.#adding(numberFlag);
  readonly duration = this.#adding(durationFlag);

  #adding<Args extends unknown[]>(
    declare: (...args: Args) => FlagSpec,
  ): (...args: Args) => ServeFlag {
    return (...args) => ({ ...declare(...args), ...this.facts });
  }
}

/** Flags of etcd that name no file or host, and guard nothing. */
export const ETCD: FlagKind = new FlagKind({ origin: "etcd", needs: null, guard: null });
/** The same for Kvorum's own. */
export const OWN: FlagKind = ETCD.with({ origin: "kvorum" });
/** Flags of etcd that name a file to read. */
export const ETCD_FILE: FlagKind = ETCD.with({ needs: (path) => ({ read: [path] }) });
/** The same for Kvorum's own. */
export const OWN_FILE: FlagKind = ETCD_FILE.with({ origin: "kvorum" });
/** Kvorum's own flags that guard access or locate the data, and that no other flag replaces. */
export const OWN_GUARD: FlagKind = OWN.with({ guard: { ifEmpty: "refuse" } });
/** Flags of etcd that list URLs of this member. */
export const ETCD_URLS: FlagKind = ETCD.with({ needs: (list) => ({ ownUrls: partsOf(list) }) });

/** The needs of files or directories that the member reads and writes. */
export function readWrite(...paths: string[]): Needs {
  return { read: paths, write: paths };
}
