import type { Mutant } from "./mutant_source.ts";

const RANDOM = ["host/browser/simulation/simulation_test.ts", "keep their users apart"] as const;
const SCOPE = "host/browser/simulation/user_scope_test.ts";
const SIGN_OUT = "host/browser/simulation/sign_out_test.ts";

/** Bugs in a browser replica's change of user and sign-out. */
export const TAB_MUTANTS: readonly Mutant[] = [
  {
    name: "tabs: a change of user keeps the scope",
    file: "host/browser/tab_state.ts",
    search: "tab.user !== null && !isSameUser(tab.user, user)",
    replace: "false",
    caughtBy: RANDOM,
  },
  {
    name: "tabs: views keep the previous user's keys",
    file: "client/recipes/live/live.ts",
    search: 'this.#status.addEventListener("userchange", this.#onUserChange);',
    replace: "",
    caughtBy: RANDOM,
  },
  {
    name: "tabs: two users share a worker",
    file: "host/browser/tab_election.ts",
    search: "${user.owner} ${maxAgeMs}",
    replace: "${maxAgeMs}",
    caughtBy: RANDOM,
  },
  {
    name: "tabs: a write is resent as the next user",
    file: "client/transport/multiplex_transport.ts",
    search: "() => this.#abandonWrites(userChangedError())",
    replace: "() => {}",
    caughtBy: [SCOPE, "is not resent as the next user"],
  },
  {
    name: "tabs: a lock passes to the next user",
    file: "host/browser/user_scope.ts",
    search: "client.shutdown.releaseAll(USER_CHANGED)",
    replace: "[]",
    caughtBy: [SCOPE, "but not its user"],
  },
  {
    name: "tabs: a login waits for one hung token request",
    file: "client/transport/multiplex_transport.ts",
    search: "(TOKEN_RETRY_MS, attempt)",
    replace: "(TOKEN_RETRY_MS, () => {})",
    caughtBy: [SCOPE, "outlasts a hung token"],
  },
  {
    name: "tabs: a late token replaces a newer one",
    file: "host/browser/browser_replica.ts",
    search: "number >= requests.current",
    replace: "true",
    caughtBy: [SCOPE, "does not bring back the previous user"],
  },
  {
    name: "tabs: a resumed page keeps an unproven user",
    file: "host/browser/tab_state.ts",
    search: 'before.kind === "suspended" && user.basis === "none"',
    replace: "false",
    caughtBy: [SCOPE, "does not take the user of another tab"],
  },
  {
    name: "tabs: userId admits any token",
    file: "host/browser/tab_user.ts",
    search: "bearerOf(first)?.subject !== userId",
    replace: "false",
    caughtBy: [SCOPE, "userId refuses another user's token"],
  },
  {
    name: "tabs: a revoked prefix stays stored",
    file: "host/browser/tab_user.ts",
    search: "superseded.length > 0 && remember(isSuperseded)",
    replace: "{}",
    caughtBy: [SCOPE, "erases a revoked one's values"],
  },
  {
    name: "tabs: a client stays connected during a sign-out",
    file: "host/browser/user_scope.ts",
    search: "this.#disconnect(reason);",
    replace: "",
    caughtBy: [SIGN_OUT, "ends access at once"],
  },
  {
    name: "tabs: a sign-out calls its listeners before it is durable",
    file: "host/browser/browser_replica.ts",
    search: "await untilSignOutIsDurable(this.#options.name, this.#database);",
    replace: "await null;",
    caughtBy: [SIGN_OUT, "does not cancel a sign-out"],
  },
  {
    name: "tabs: a sign-out posts no message",
    file: "host/browser/session.ts",
    search: 'channel.postMessage("sign out");',
    replace: "",
    caughtBy: [SIGN_OUT, "a tab with other Web Locks"],
  },
  {
    name: "tabs: a missing sign-in record counts as signed in",
    file: "host/browser/sign_out.ts",
    search: "return (await signInRecords(name)).includes(record);",
    replace: "return true;",
    caughtBy: [SIGN_OUT, "emptied its caches"],
  },
  {
    name: "tabs: a closing tab ignores a sign-out",
    file: "host/browser/browser_replica.ts",
    search: 'if (before.kind === "signed out") return;',
    replace: "if (!isOpen(before)) return;",
    caughtBy: [SIGN_OUT, "a closing tab leaves no copy"],
  },
  {
    name: "tabs: a late tab erases the next sign-in's copy",
    file: "host/browser/browser_replica.ts",
    search: "!await this.#hasLaterSignIn(before)",
    replace: "true",
    caughtBy: [SIGN_OUT, "keeps the next sign-in's copy"],
  },
];
