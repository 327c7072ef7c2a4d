/** The messages between a tab's page and its worker. */
import type { Role } from "@kvorum/kvorum/embedded";

/** The time for which the lock outlives a closed tab. It must outlast an election. */
export const LOCK_TTL_SECONDS = 5;

/** Keeps the list short enough for a small window. */
export const ITEMS_MAX = 5;

/** What a running member tells the other tabs about itself, for their pictures. */
export interface MemberReport {
  /** Tells this tab from an earlier one that ran the same member. */
  readonly tab: string;
  readonly role: Role;
  readonly term: number;
  /** The IDs of this member and of the peers that it is connected to. */
  readonly id: string;
  readonly peers: readonly string[];
}

/** One of the three members. */
export interface MemberView {
  readonly name: string;
  /** Whether a tab has taken its name. */
  readonly isOpen: boolean;
  /** Null unless it is running. */
  readonly report: MemberReport | null;
}

/** An item of the shared list. */
export interface Item {
  readonly key: string;
  readonly text: string;
  /** The member whose tab added it. */
  readonly author: string;
}

/** A tab that holds or awaits the lock. */
export interface Claim {
  readonly member: string;
  readonly tab: string;
  /** The fencing token that it has, or will have. */
  readonly token: number;
}

/** The contents of the store. */
export interface SharedData {
  readonly count: number;
  readonly items: readonly Item[];
  /** The lock's holder, and then its waiters. */
  readonly claims: readonly Claim[];
}

/** This tab's hold on the lock. */
export interface Hold {
  readonly token: number;
  /** Its lease lasts at least until this value of `Date.now()`. */
  readonly untilMs: number;
}

/** Everything that the page shows. */
export interface TabState {
  /** A spare tab waits for a member's name. A tab has stopped after a failure. */
  readonly phase: "starting" | "spare" | "running" | "stopped";
  /** The name of this tab's member, or "" while it has none. */
  readonly name: string;
  readonly members: readonly MemberView[];
  /** Null until the member has reached a majority for the first time. */
  readonly data: SharedData | null;
  /** This tab's writes that are not yet committed. */
  readonly pendingWrites: readonly Write[];
  /** This tab's part in the lock. */
  readonly lock: "none" | "waiting" | "holding";
  /** Null unless it holds the lock. */
  readonly hold: Hold | null;
  readonly error: string;
}

/** The state of a tab whose worker has not reported yet. */
export const INITIAL_STATE: TabState = {
  phase: "starting",
  name: "",
  members: [],
  data: null,
  pendingWrites: [],
  lock: "none",
  hold: null,
  error: "",
};

/** A change of the counter or the list. */
export type Write =
  | { readonly type: "increment" }
  | { readonly type: "addItem"; readonly key: string; readonly text: string }
  | { readonly type: "removeItem"; readonly key: string };

/** What the user can do. */
export type Command = Write | { readonly type: "lock" } | { readonly type: "unlock" };
