/**
 * Decides what a tab's replica does next. `src/host/browser/README.md` has the states in a table.
 *
 * Invariant: a scope belongs to one user for life. Every token and every identification passes
 * through `enter`, which ends the scope unless the user is provably the same.
 */
import { assert } from "../../base/assert.ts";
import type { KvorumError } from "../../client/errors.ts";
import { quotaOf, subjectOf } from "../../client/transport/token_bearer.ts";
import { type Evidence, type Identity, isSameUser, NO_EVIDENCE } from "./identity.ts";
import { emptyStatus, type WorkerStatus } from "./status.ts";
import type { TabUser } from "./tab_user.ts";

/** The state of an open replica. `workerUser` is set while the tab takes part in an election. */
type OpenTab =
  & Evidence
  & (
    | { readonly kind: "identifying" | "suspended"; readonly workerUser: null }
    | { readonly kind: "serving"; readonly workerUser: TabUser }
    | { readonly kind: "refused"; readonly workerUser: TabUser | null; readonly error: KvorumError }
  );

/** The state of a tab's replica. */
export type Tab = OpenTab | { readonly kind: "signed out" } | { readonly kind: "closed" };

/** What can happen to a tab. */
export type TabEvent =
  /** The token function has returned. `user` is null for text that is not a token. */
  | { readonly type: "token"; readonly token: string; readonly user: Identity | null }
  /** A token that was requested before the page resumed. It can disprove a user, but prove none. */
  | { readonly type: "old token"; readonly user: Identity | null }
  | { readonly type: "identified"; readonly user: TabUser }
  | { readonly type: "worker reported"; readonly status: WorkerStatus }
  | { readonly type: "refused"; readonly error: KvorumError }
  | { readonly type: "failed"; readonly reason: string }
  | { readonly type: "retry" | "election ended" | "suspended" | "signed out" | "closed" };

/** A tab's next state, and its effects in their order. */
export interface TabStep {
  readonly tab: Tab;
  /** Whether the user's views, locks and unfinished writes end. */
  readonly endsScope?: boolean;
  /** Whether only the views and writes end, because the user may still prove to be the same. */
  readonly hidesKeys?: boolean;
  /** The status to report. */
  readonly status?: WorkerStatus;
}

/** The state of a new replica. */
export const NEW_TAB: Tab = /* @__PURE__ */ withWorkerUser(NO_EVIDENCE, null);

/** The status of a tab that has not yet heard from a worker. */
export const OPENING = /* @__PURE__ */ emptyStatus("catching up", "the replica is opening");

/** Whether a replica has neither closed nor signed out. */
export function isOpen(tab: Tab): tab is OpenTab {
  return tab.kind !== "signed out" && tab.kind !== "closed";
}

/** Returns the user whose worker a tab may use, or null. */
export function workerUserOf(tab: Tab): TabUser | null {
  if (!isOpen(tab) || tab.workerUser === null) return null;
  const { user, workerUser } = tab;
  assert(
    workerUser.basis === "none" || user !== null && isSameUser(user, workerUser),
    "A tab's worker must belong to the user of its scope",
  );
  return workerUser;
}

/** Returns the step that follows an event. */
export function tabStep(tab: Tab, event: TabEvent): TabStep {
  // Safety: this also applies to a closing tab, which may store its copy after the erasure.
  if (event.type === "signed out") return { tab: { kind: "signed out" } };
  if (!isOpen(tab)) return { tab };
  switch (event.type) {
    case "token":
      return onToken(tab, event.token, event.user);
    case "old token":
      return onOldToken(tab, event.user);
    case "identified":
      return onIdentified(tab, event.user);
    case "worker reported":
      assert(
        tab.workerUser !== null,
        "A tab must ignore the worker of an election that it has left",
      );
      return { tab: withWorkerUser(tab, tab.workerUser), status: event.status };
    case "refused":
      return {
        tab: { ...tab, kind: "refused", error: event.error, token: null, isUnused: false },
        // Safety: the user's session may have ended while the page was suspended.
        hidesKeys: tab.kind === "suspended",
        status: emptyStatus("refused", event.error.message),
      };
    case "failed":
      return {
        tab: tab.kind === "refused" ? withWorkerUser(tab, tab.workerUser) : tab,
        status: emptyStatus("catching up", event.reason),
      };
    case "retry":
      return { tab: withWorkerUser({ ...tab, isUnused: true }, null), status: OPENING };
    case "election ended":
      return { tab: tab.workerUser === null ? tab : withWorkerUser(tab, null) };
    case "suspended":
      return {
        tab: { ...tab, kind: "suspended", token: null, isUnused: false, workerUser: null },
        status: emptyStatus("catching up", "the page was suspended"),
      };
    case "closed":
      return { tab: { kind: "closed" } };
  }
}

function onToken(before: OpenTab, token: string, user: Identity | null): TabStep {
  // Empty text means that the user is signed out, which would have opened no copy.
  const mayGuess = user !== null || before.mayGuess && token !== "";
  const { tab, endsScope: isOtherUser } = enter(
    { ...before, token, isUnused: true, mayGuess },
    user,
  );
  const endsScope = isOtherUser || !mayGuess && tab.workerUser?.basis === "guess";
  if (tab.workerUser === null) return { tab, endsScope };
  if (!endsScope && keepsWorker(tab.workerUser, token)) {
    // A token confirms a guess.
    const workerUser: TabUser = user === null
      ? tab.workerUser
      : { ...tab.workerUser, basis: "token", quotaBytes: quotaOf(token) };
    return { tab: { ...tab, isUnused: false, workerUser } };
  }
  const reason = endsScope ? "the user has changed" : "the user's permissions have changed";
  const status = tab.workerUser.basis === "none" ? OPENING : emptyStatus("catching up", reason);
  return { tab: withWorkerUser(tab, null), endsScope, status };
}

function onOldToken(before: OpenTab, user: Identity | null): TabStep {
  const { tab, endsScope } = enter(before, user);
  if (!endsScope || tab.workerUser === null) return { tab, endsScope };
  return { tab: withWorkerUser(tab, null), endsScope, status: OPENING };
}

function onIdentified(before: OpenTab, user: TabUser): TabStep {
  assert(before.workerUser === null, "A tab must leave one election before it joins the next");
  const { tab, endsScope: isOtherUser } = enter(before, user.basis === "none" ? null : user);
  // A newer token has arrived during the identification, which must therefore be repeated.
  const isOutdated = isOtherUser && user.basis !== "secret" ||
    user.basis === "guess" && !before.mayGuess ||
    before.token !== null && !keepsWorker(user, before.token);
  if (isOutdated) return { tab: before };
  return {
    tab: withWorkerUser({ ...tab, isUnused: false }, user),
    endsScope: isOtherUser,
    // Safety: another user may have signed in while the page was suspended.
    hidesKeys: before.kind === "suspended" && user.basis === "none",
    // The refusal concerned earlier credentials, so calls wait for the worker again.
    ...before.kind === "refused" && { status: OPENING },
  };
}

/**
 * Whether a tab with this token can stay with a user's worker. A worker writes with the token of
 * its own login, so another `quotaBytes` needs another worker, as other permissions do.
 */
function keepsWorker({ accepts, quotaBytes }: TabUser, token: string): boolean {
  if (!accepts(token)) return false;
  return quotaBytes === undefined || subjectOf(token) === null || quotaOf(token) === quotaBytes;
}

/** Makes `user` the user of the tab's scope. Null leaves the scope as it is. */
function enter(tab: OpenTab, user: Identity | null): { tab: OpenTab; endsScope: boolean } {
  if (user === null) return { tab, endsScope: false };
  return { tab: { ...tab, user }, endsScope: tab.user !== null && !isSameUser(tab.user, user) };
}

function withWorkerUser(evidence: Evidence, workerUser: TabUser | null): OpenTab {
  return workerUser === null
    ? { ...evidence, kind: "identifying", workerUser }
    : { ...evidence, kind: "serving", workerUser };
}
