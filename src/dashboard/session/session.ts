/**
 * Signing in to the dashboard. `DashboardSession` holds the login, `SignIn` is its form, and
 * `permitted_ranges.ts` limits requests to the keys that the user may access.
 */
import { failedWith } from "../../client/errors.ts";
import {
  authStatus,
  connect,
  type Credentials,
  KvorumError,
  logIn,
  type Permission,
  Roles,
  Users,
} from "../../client/mod.ts";
import { revocableToken, revokeToken } from "./revocation.ts";
import {
  hasSignInRecord,
  newSignInId,
  recordSignIn,
  removeSignInRecord,
  watchSignInRecords,
} from "./sign_in_records.ts";
import { storePath } from "./store_address.ts";

/** Interval between token renewals, well within a token's lifetime. */
const RENEW_MS = 30_000;
const REQUEST_TIMEOUT_MS = 3_000;
/** Delay before the next check after no member has responded. */
const RETRY_MS = 5_000;

/** A role with its permissions. */
export interface HeldRole {
  readonly name: string;
  readonly permissions: readonly Permission[];
}

/** The signed-in user and their permissions. */
export interface Principal {
  /** The user name, or an empty string while authentication is disabled. */
  readonly user: string;
  /** Whether the user has full access. */
  readonly isRoot: boolean;
  readonly roles: readonly HeldRole[];
}

/** The sign-in state of the page. */
export interface SessionState {
  /** Null if the user has to sign in, and undefined until that is known. */
  readonly principal: Principal | null | undefined;
  /** Why the user has to sign in again, or why a sign-out is incomplete, or an empty string. */
  readonly problem: string;
}

interface Login {
  /** Identifies the sign-in. A duplicated tab has the same. */
  readonly id: string;
  /** Whether the sign-in has a record. Without one, the login stays in this page's memory. */
  readonly isRecorded: boolean;
  readonly user: string;
  readonly token: string;
  /** The last known value, for a reload during an outage. */
  readonly isRoot: boolean;
}

/** The state while authentication is disabled. */
const AUTH_DISABLED: SessionState = {
  principal: { user: "", isRoot: true, roles: [] },
  problem: "",
};
const SIGNED_OUT: SessionState = { principal: null, problem: "" };

/**
 * The dashboard's login. Safety: the password is discarded at once. The token ends at the sign-out,
 * or soon after its last use. It is kept only in session storage, never in a URL or a log.
 */
export class DashboardSession {
  /** The cluster's client URLs. */
  endpoints: readonly string[];
  readonly #listeners = new Set<(state: SessionState) => void>();
  #state: SessionState = { principal: undefined, problem: "" };
  #login: Login | null = readLogin();
  /** Counts sign-ins and sign-outs. */
  #generation = 0;
  #signOutCount = 0;
  #isRefreshing = false;
  /** Why the token of the last sign-out may still be valid, or an empty string. */
  #signOutProblem = "";

  constructor(url: string) {
    this.endpoints = [url];
    setInterval(() => this.refresh(), RENEW_MS);
    watchSignInRecords(() => this.#followSignOut());
    this.refresh();
  }

  /** The ID that the tabs of this sign-in share, or an empty string without a sign-in. */
  get signInId(): string {
    return this.#state.principal?.user ? this.#login?.id ?? "" : "";
  }

  /** How often the user has signed out, in this tab or in another one of the same sign-in. */
  get signOutCount(): number {
    return this.#signOutCount;
  }

  /** The current state. */
  get state(): SessionState {
    return this.#state;
  }

  /** The credentials for the page's clients. */
  get credentials(): Pick<Credentials, "token"> {
    if (!this.#state.principal?.user) return {};
    return {
      token: () => {
        this.#followSignOut();
        if (this.#login !== null) return this.#login.token;
        throw new KvorumError("UNAUTHENTICATED", "Not signed in");
      },
    };
  }

  /**
   * Calls `listener` with each new state.
   * @returns a function that unsubscribes
   */
  subscribe(listener: (state: SessionState) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Signs a user in.
   * @throws {KvorumError} for a wrong name or password
   */
  async signIn(user: string, password: string): Promise<void> {
    const { endpoints } = this;
    const token = await revocableToken(endpoints, await logIn(endpoints, { user, password }));
    this.#signOutProblem = "";
    this.#generation++;
    const id = newSignInId();
    this.#storeLogin({ id, isRecorded: recordSignIn(id), user, token, isRoot: false });
    await this.refresh();
  }

  /** Discards the login at once, in every tab that shares it, and then ends it on the cluster. */
  async signOut(): Promise<void> {
    const login = this.#login;
    this.#signOutProblem = "";
    this.#discardLogin();
    if (login === null) return;
    await revokeToken(this.endpoints, login.token, (problem) => {
      this.#signOutProblem = problem;
      if (this.#state.principal === null) this.#setState(SIGNED_OUT);
    });
  }

  #discardLogin(): void {
    if (this.#login?.isRecorded) removeSignInRecord(this.#login.id);
    this.#signOutCount++;
    this.#generation++;
    this.#storeLogin(null);
    this.#setState(SIGNED_OUT);
  }

  /** Reports a member's error, which may mean that the user has to sign in. */
  reportError(error: unknown): void {
    if (!requiresLogin(error)) return;
    // This also works without a quorum, when `refresh` would get no response.
    if (this.#login === null) this.#setState(SIGNED_OUT);
    else this.refresh();
  }

  /** Renews the token and reloads the user's permissions. */
  async refresh(): Promise<void> {
    this.#followSignOut();
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    let state: SessionState;
    let generation: number;
    do {
      generation = this.#generation;
      state = await this.#load().catch((error) => this.#stateAfterFailure(error));
      // Start over if the user signed in or out meanwhile.
    } while (this.#generation !== generation);
    this.#isRefreshing = false;
    if (state.principal === null) this.#storeLogin(null);
    this.#setState(state);
  }

  /** Signs out if another tab of this sign-in has. */
  #followSignOut(): void {
    if (this.#login?.isRecorded && !hasSignInRecord(this.#login.id)) this.#discardLogin();
  }

  async #load(): Promise<SessionState> {
    const limit = { deadlineMs: REQUEST_TIMEOUT_MS };
    const anonymous = connect(this.endpoints, limit);
    const { isEnabled } = await authStatus(anonymous).finally(() => anonymous.close());
    if (!isEnabled) return AUTH_DISABLED;
    const login = this.#login;
    if (login === null) return SIGNED_OUT;
    const { user } = login;
    const token = await logIn(this.endpoints, { token: login.token }, limit);
    const client = connect(this.endpoints, { ...limit, token });
    try {
      const names = await new Users(client).roles(user);
      const isRoot = names.includes("root");
      if (this.#login === login) this.#storeLogin({ ...login, token, isRoot });
      const roles = new Roles(client);
      const held = (isRoot ? [] : names).map(async (name) => ({
        name,
        permissions: await roles.permissions(name),
      }));
      return { principal: { user, isRoot, roles: await Promise.all(held) }, problem: "" };
    } finally {
      await client.close();
    }
  }

  #stateAfterFailure(error: unknown): SessionState {
    if (requiresLogin(error)) {
      return { principal: null, problem: "Your session expired. Sign in again." };
    }
    // Without a quorum the permissions are unknown. The members still enforce them.
    setTimeout(() => this.refresh(), RETRY_MS);
    const { principal } = this.#state;
    if (this.#login === null) return principal === undefined ? AUTH_DISABLED : this.#state;
    const { user, isRoot } = this.#login;
    return { principal: principal ?? { user, isRoot, roles: [] }, problem: "" };
  }

  #storeLogin(login: Login | null): void {
    this.#login = login;
    try {
      if (!login?.isRecorded) sessionStorage.removeItem(storageKey());
      else sessionStorage.setItem(storageKey(), JSON.stringify(login));
    } catch {
      // The browser blocks storage, so a reload requires another sign-in.
    }
  }

  #setState(state: SessionState): void {
    this.#state = state === SIGNED_OUT ? { ...state, problem: this.#signOutProblem } : state;
    for (const listener of this.#listeners) listener(this.#state);
  }
}

/** Whether an error means that the user has to sign in. */
function requiresLogin(error: unknown): boolean {
  return failedWith(error, "login required");
}

/**
 * The session storage key of the login, which survives a reload but not the tab. Safety: stores
 * below one origin share that storage, and one must not be sent the token of another.
 */
function storageKey(): string {
  return `kvorum-visitor${storePath()}`;
}

function readLogin(): Login | null {
  try {
    const login: Login | null = JSON.parse(sessionStorage.getItem(storageKey()) ?? "null");
    if (login !== null && hasSignInRecord(login.id)) return login;
    sessionStorage.removeItem(storageKey());
    return null;
  } catch {
    return null;
  }
}
