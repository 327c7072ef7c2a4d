/** Determines who a tab's credentials stand for, and so which worker and stored copy it may use. */
import { KvorumError } from "../../client/errors.ts";
import { openTransport } from "../../client/transport/open_transport.ts";
import { bearerOf, checkUserId, quotaOf, subjectOf } from "../../client/transport/token_bearer.ts";
import { pause, waitAtMost } from "../../platform/wait.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import { isStorageBlocked } from "../../platform/page.ts";
import { FEED } from "../../proto/feed.ts";
import { passwordOwner, scopeOf, tokenOwner } from "../read_replica/copy_owner.ts";
import { StorageError } from "../../storage/errors.ts";
import { bearerName, type Evidence, type Identity, isSameUser } from "./identity.ts";
import type { TabOptions } from "./options.ts";
import { type RecentOwner, recentOwners, rememberOwner } from "./recent_owners.ts";
import { awaitsErasure, resumeErasure } from "./erasure.ts";
import { databaseOf } from "./names.ts";
import { isNetworkSilent } from "./silent_network.ts";
import { withSignals } from "../../client/calls/signals.ts";
import { aborted } from "../../client/recipes/wait.ts";

/**
 * How long to wait for the token function, and then for the cluster, before starting the worker.
 */
const RESPONSE_WAIT_MS = 5_000;
const CONNECT_WAIT_MS = 2_000;
/** How long to wait for the list of recent owners. */
const STORAGE_WAIT_MS = 2_000;
/** How long the token that identified the tab is reused for its worker's first login. */
const TOKEN_REUSE_MS = 10_000;
/** How long a token request may be pending before the network is probed. */
const PROBE_DELAY_MS = 1_000;
/** Captures the subject in the name of a scoped token's bearer. */
const SUBJECT = /\/(.*)/s;

/** A tab's access to its token function. */
export interface TabTokens {
  /** Calls the function. The result is part of the evidence by the time that it is returned. */
  request(): Promise<string>;
  /** What the tab knows now. */
  evidence(): Evidence;
}

/** The user for whom a tab runs or shares a worker. */
export interface TabUser extends Identity {
  /**
   * What names the user: a `token`; a `secret`, which is a password or text that only the cluster
   * can read; or the `guess` that the last user is still there. With `none`, no copy opens.
   */
  readonly basis: "token" | "secret" | "guess" | "none";
  /**
   * The owner of this user's last copy under other permissions, if there is one. The worker takes
   * from it the keys that the cluster still lets the user read.
   */
  readonly predecessor?: string | undefined;
  /**
   * Whether the tab may share a worker with other tabs of this owner. Safety: a worker acts with
   * its own tab's credentials, so sharing takes the same password or a token that the cluster has
   * accepted.
   */
  readonly mayShare: boolean;
  /** The `quotaBytes` of the tokens that this user's worker logs in with, once one is known. */
  readonly quotaBytes?: number | undefined;
  /** Whether this user's worker may log in with a token. */
  readonly accepts: (token: string) => boolean;
  /** Returns a token for a login. Throws if the token has another owner. */
  readonly nextToken?: () => Promise<string>;
  /** Called after the first attempt to open the replica. Erases the user's outdated copies. */
  readonly afterOpen?: (isOpen: boolean) => void;
}

/**
 * Identifies a tab's user.
 * @throws {KvorumError} if the cluster rejects the token
 */
export async function identify(
  options: TabOptions,
  tokens: TabTokens,
  signal: AbortSignal,
): Promise<TabUser> {
  await tryStorage(options, signal, () => resumeErasure(options.name));
  if (!options.token) return await passwordUser(options, signal);
  const isOffline = !tokens.evidence().isUnused && await awaitToken(options, tokens, signal);
  // If the request has failed or is slow, an earlier token stands in.
  const { token, user, mayGuess } = tokens.evidence();
  if (token !== null) return await tokenUser(options, signal, token, tokens);
  const scope = scopeOf(options);
  const last = isOffline && mayGuess
    ? await tryStorage(options, signal, () => lastUser(options, user))
    : null;
  const identity = last ?? { owner: tokenOwner(scope, crypto.randomUUID()), name: "" };
  return {
    ...identity,
    ...loginsOf(scope, identity.owner, !!last, tokens.request),
    basis: last ? "guess" : "none",
    mayShare: false,
  };
}

/** Requests a token and waits briefly for it. Returns whether the page appears to be offline. */
async function awaitToken(
  { endpoints }: TabOptions,
  tokens: TabTokens,
  signal: AbortSignal,
): Promise<boolean> {
  signal.throwIfAborted();
  // deno-lint-ignore kvorum/no-silent-catch -- the worker's login calls the function again, and reports it
  const first = tokens.request().catch(() => null);
  const probing = new AbortController();
  const isSilent = pause(PLATFORM_CLOCK, PROBE_DELAY_MS, probing.signal).then(() =>
    isNetworkSilent(endpoints, RESPONSE_WAIT_MS - PROBE_DELAY_MS, probing.signal)
  );
  // Null if the function has failed, and undefined if it is still running.
  const result = signal.aborted
    ? null
    : await resultUnlessLate(RESPONSE_WAIT_MS, signal, () => first);
  if (result !== undefined || signal.aborted) probing.abort();
  // deno-lint-ignore kvorum/no-silent-catch -- the worker reports an endpoint that cannot be dialled
  const isClusterSilent = await isSilent.catch(() => false);
  // Safety: a slow function may yet name another user, so the last user's copy opens only if the
  // function has failed, or hangs on a network on which the cluster is silent too.
  return result === null || isClusterSilent;
}

/**
 * The most recent user with these options, unless that user has signed out.
 * @param known The tab's user so far. Safety: a guess never replaces a user.
 */
async function lastUser(options: TabOptions, known: Identity | null): Promise<Identity | null> {
  const { name, userId } = options;
  const scope = scopeOf(options);
  const last = (await recentOwners(name)).find(({ owner, user }) =>
    owner.startsWith(`${scope}.`) && (userId === undefined || SUBJECT.exec(user)?.[1] === userId)
  );
  if (!last || await awaitsErasure(name, databaseOf(name, last.owner))) return null;
  const identity = { owner: last.owner, name: last.user };
  return known === null || isSameUser(known, identity) ? identity : null;
}

async function passwordUser(options: TabOptions, signal: AbortSignal): Promise<TabUser> {
  const { name, user = "" } = options;
  const scope = scopeOf(options);
  const owner = await passwordOwner(scope, options);
  const hasEarlierPassword = (old: RecentOwner) =>
    old.owner !== owner && old.user === user && old.owner.startsWith(`${scope}.`);
  const afterOpen = (isOpen: boolean) =>
    isOpen &&
    tryStorage(options, signal, () => rememberOwner(name, { owner, user }, hasEarlierPassword));
  return { owner, name: user, basis: "secret", mayShare: true, accepts: () => false, afterOpen };
}

async function tokenUser(
  options: TabOptions,
  signal: AbortSignal,
  first: string,
  tokens: TabTokens,
): Promise<TabUser> {
  const { name, userId } = options;
  const scope = scopeOf(options);
  const owner = tokenOwner(scope, first);
  const isReadable = subjectOf(first) !== null;
  checkUserId(userId, first);
  const verified = await verify(options, first, signal);
  const entry = { owner, user: verified || bearerName(first) };
  const remember = (outdated: (old: RecentOwner) => boolean) =>
    tryStorage(options, signal, () => rememberOwner(name, entry, outdated));
  if (isReadable || verified !== null) {
    // A recreated cluster may give the login number in a token to another user.
    await remember((old) =>
      old.owner === owner && !!old.user && !!verified && old.user !== verified
    );
  }
  const isSuperseded = supersededBy(first, scope);
  const recent = await tryStorage(options, signal, () => recentOwners(name));
  const superseded = recent?.filter(isSuperseded) ?? [];
  let reuseUntilMs = PLATFORM_CLOCK.nowMs() + TOKEN_REUSE_MS;
  const request = () => {
    const isFresh = PLATFORM_CLOCK.nowMs() < reuseUntilMs;
    reuseUntilMs = -Infinity;
    return isFresh ? Promise.resolve(first) : tokens.request();
  };
  return {
    ...loginsOf(scope, owner, isReadable, request),
    basis: isReadable ? "token" : verified === null ? "none" : "secret",
    owner,
    // Scoped tokens without a subject all have their issuer's name, whoever holds them.
    name: bearerOf(first)?.subject === "" ? "" : entry.user,
    predecessor: superseded.find((old) => old.owner.startsWith(`${scope}.`))?.owner,
    mayShare: verified !== null,
    quotaBytes: quotaOf(first),
    afterOpen: () => superseded.length > 0 && remember(isSuperseded),
  };
}

/**
 * Tests for copies that a scoped token's bearer loaded with other permissions, which may hold
 * revoked keys. Tokens without a subject cannot be told apart, so each supersedes the others of its
 * selection.
 */
function supersededBy(token: string, scope: string): (old: RecentOwner) => boolean {
  const bearer = bearerOf(token);
  const name = bearerName(token);
  const permissionsHash = tokenOwner("", token);
  return ({ owner, user }) =>
    bearer !== null && user === name && !owner.endsWith(permissionsHash) &&
    (bearer.subject !== "" || owner.startsWith(`${scope}.`));
}

/**
 * Returns the functions that keep the tokens of any other owner from a worker.
 * @param isKnown Whether `owner` stands for a user. Text that is no token, such as an error page,
 * then goes to the cluster, which rejects it.
 */
function loginsOf(
  scope: string,
  owner: string,
  isKnown: boolean,
  request: () => Promise<string>,
): Pick<TabUser, "accepts" | "nextToken"> {
  const accepts = (token: string) =>
    tokenOwner(scope, token) === owner || isKnown && subjectOf(token) === null;
  const nextToken = async () => {
    const token = await request();
    if (!accepts(token)) throw new Error("the token has another user or other permissions");
    return token;
  };
  return { accepts, nextToken };
}

/** A tab opens even if storage fails or hangs. The worker reports failing storage in its status. */
export function tryStorage<T>(
  { onError }: TabOptions,
  signal: AbortSignal,
  use: () => Promise<T>,
): Promise<T | undefined> {
  return resultUnlessLate(STORAGE_WAIT_MS, signal, use).catch((error): undefined => {
    if (signal.aborted || error instanceof StorageError || isStorageBlocked(error)) return;
    onError(error);
  });
}

/** Returns the name of a token's user, or null if the cluster is unreachable. */
async function verify(
  { endpoints }: TabOptions,
  token: string,
  signal: AbortSignal,
): Promise<string | null> {
  const { transport } = openTransport(endpoints, { token, connectTimeoutMs: CONNECT_WAIT_MS });
  transport.status?.addEventListener("lost", () => transport.close());
  try {
    const options = { deadlineMs: RESPONSE_WAIT_MS, signal };
    const { name, enabled } = await transport.call(FEED.Rights, {}, (rights) => rights, options);
    if (enabled && name === "") {
      throw new KvorumError("INVALID_ARGUMENT", "etcdserver: user name is empty");
    }
    return name;
  } catch (error) {
    const isOffline = error instanceof KvorumError &&
      (error.retryable || /^(CANCELLED|DEADLINE_EXCEEDED)$/.test(error.code));
    if (isOffline) return null;
    throw error;
  } finally {
    await transport.close();
  }
}

/** Returns the result of `run`, or undefined after `timeoutMs`. */
async function resultUnlessLate<T>(
  timeoutMs: number,
  signal: AbortSignal,
  run: () => Promise<T>,
): Promise<T | undefined> {
  signal.throwIfAborted();
  return await withSignals([signal], (ended) => {
    const stopped = aborted(ended) as Promise<undefined>;
    return waitAtMost(PLATFORM_CLOCK, timeoutMs, Promise.race([run(), stopped]));
  });
}
