/** What the contract suite needs to know about a host. The definitions are in `hosts/`. */
import type { Prng } from "../../src/base/prng.ts";
import type { ClientTransport, KvorumClient } from "../../src/client/mod.ts";
import type { Link } from "../../src/testing/simulated_link.ts";
import type { ProgramName } from "../support/programs.ts";
import type { Stall } from "../support/tcp_proxy.ts";
import type { Environment, Findings } from "./environment.ts";

/** The faults that only a browser has, with their headings in the manual. */
export const PAGE_FAULTS = {
  /**
   * A tab that holds a lock follows a link, another tab takes the lock, and the first returns.
   * WebKit must restore the page from its cache.
   */
  backAndForward: "Back and Forward",
  /** Reloads tabs whose worker is writing. Every database must stay usable. */
  workerReload: "Worker reload",
  /** Hides both tabs behind a third, which delays their timers. */
  hiddenTab: "Hidden tab",
  /**
   * Like `storageErased`, with `Clear-Site-Data`. A replica then has one page from before and one
   * from after.
   */
  siteDataCleared: "Site data cleared",
} as const;

/** The faults that only a cluster has. */
export const MEMBERSHIP_FAULTS = {
  /**
   * Shrinks a cluster to one member, and joins two members again, under the workloads. First, two
   * members start on empty disks with the original member list, and must stop without serving.
   */
  growth: "Growth from one member",
  /**
   * Erases both followers' data, forces a new cluster from the leader's, and joins them again.
   * Members must agree, and HashKV must be unchanged. First, two members start on empty disks with
   * the original member list, and must stop without serving. It runs once, after the workloads,
   * because a new cluster ends every watch.
   */
  twoDisksLost: "Two of three disks lost",
} as const;

/** The faults that only a replicated database has. */
export const REPLICATION_FAULTS = {
  /**
   * Promotes a standby that lacks the last writes, among them a lock whose holder still runs. No
   * session may get that lock. It runs once, after the workloads, because writes are lost.
   */
  promotedStandby: "Promoted standby that lacks writes",
} as const;

/** The faults that every host must define or omit. */
export const COMMON_FAULTS = {
  /**
   * The previous release creates the store and serves beside the current one, and is then upgraded.
   * A store with one owner is only upgraded.
   */
  previousRelease: "Previous release",
  /**
   * Kills the leader, an instance or the replica; crashes PostgreSQL; aborts the Durable Object;
   * reloads a tab, and kills Chromium.
   */
  kill: "Kill",
  /** Stops a process, or blocks a tab's thread, for 3.5 s. */
  freeze: "Freeze",
  /**
   * Drops replies while another client is busy, and then cuts, delays and fragments connections at
   * random. A retry must get its result.
   */
  lostReplies: "Lost replies",
  /**
   * Drops all traffic for 4 s without closing a connection. A `lock` call that times out meanwhile
   * must not keep the lock. Then keeps requests back, and delivers them after their client's next
   * writes. None may take effect.
   */
  silence: "Silent connection",
  /**
   * Fills the disk, or lowers the browser's quota or the object's size limit. On PostgreSQL, a
   * trigger raises `disk_full`. Processes may stop; they are restarted and alarms are disarmed once
   * there is space.
   */
  storageFull: "Storage full",
  /**
   * Reads and writes through `localClient()` inside a `storage.transaction` that rolls back. No
   * client may see those writes.
   */
  undoneWrite: "Undone write",
  /**
   * Where the data survives, erases one member's data or a replica's copy, and nothing may be lost.
   * Otherwise erases the only copy under running instances, which must not then acknowledge a write
   * that is lost too.
   */
  storageErased: "Storage erased",
} as const;

/** All faults, in the order of a run. */
export const FAULTS = {
  ...COMMON_FAULTS,
  ...MEMBERSHIP_FAULTS,
  ...REPLICATION_FAULTS,
  ...PAGE_FAULTS,
} as const;

/** The name of a fault. */
export type FaultName = keyof typeof FAULTS;

/** The faults that erase a copy of the data. */
export const ERASURES: readonly FaultName[] = ["storageErased", "siteDataCleared"];

/** How a client reaches a store. */
export interface Route {
  readonly endpoints: readonly string[];
  readonly transport?: ClientTransport;
}

/** A host that has started. */
export interface RunningHost extends AsyncDisposable {
  /** The connections that faults may break. */
  readonly links: readonly (Link & { stall(): Stall })[];
  /** The route of one more client of a workload. */
  route(): Route;
  /** A route whose calls all pass a link, if some of `route` do not. */
  plainRoute?(): Route;
  /** A route that passes no link and no read replica. */
  directRoute(): Route;
  /** Ends every process or tab abruptly, and starts it again on the stored data. */
  reopen(): Promise<void>;
  /** Returns the crashes and internal errors since the last call. */
  takeProblems(): string[];
}

/** What a fault works with. The workloads run meanwhile. */
export interface Stage {
  readonly env: Environment;
  readonly prng: Prng;
  readonly findings: Findings;
  /** The library under test. */
  readonly kvorum: typeof import("../../src/entries/serverless.ts");
  /** A client on the direct route, with a long deadline. */
  readonly truth: KvorumClient;
  /**
   * Polls until a condition holds.
   * @throws {Error} naming `what` after a minute
   */
  until(what: string, condition: () => boolean | Promise<boolean>): Promise<void>;
  /** Waits until the workloads have made 20 more writes. */
  untilWrites(): Promise<void>;
}

/** Injects a fault, and resolves once it has removed the cause. */
export type Fault<R = RunningHost> = (host: R, stage: Stage) => Promise<void>;

/** A fault that a host is not tested under, with the reason that the manual prints. */
export interface Omission {
  readonly omitted: string;
}

/** Options of {@linkcode Host.start}. */
export interface StartOptions {
  /** Lets the previous release create the store and serve, until the fault `previousRelease`. */
  readonly withPreviousRelease: boolean;
}

/** The definition of a host. */
// deno-lint-ignore no-explicit-any -- a list holds hosts of different types
export interface Host<R extends RunningHost = any> {
  /** Its name on the command line. */
  readonly name: string;
  /** Its name in the manual. */
  readonly title: string;
  /** The outside programs that it runs. */
  readonly needs?: readonly ProgramName[];
  start(options: StartOptions): Promise<R>;
  readonly faults:
    & Readonly<Record<keyof typeof COMMON_FAULTS, Fault<R> | Omission>>
    & Readonly<Partial<Record<FaultName, Fault<R> | Omission>>>;
  /**
   * Whether an erasure takes one of several copies, so that nothing may be lost. Otherwise it
   * follows the final checks, and only writes that are acknowledged afterwards must survive.
   */
  readonly survivesErasure?: boolean;
  /** The workloads that it cannot run, by name, each with the reason. */
  readonly omittedWorkloads?: Readonly<Record<string, string>>;
}
