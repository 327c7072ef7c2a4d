import { backoffMs } from "../../base/backoff.ts";
import { openTransport } from "../../client/transport/open_transport.ts";
import type { Channel } from "../../net/channel/channel.ts";
import { PortChannel } from "../../net/channel/port_channel.ts";
import { KvorumClient } from "../../client/client.ts";
import { KvorumError } from "../../client/errors.ts";
import { leaveLeasesAtUnload, revokeLeftLeases } from "../../client/left_leases.ts";
import { pause } from "../../platform/wait.ts";
import { USER_LEAVING_EVENT } from "../../client/recipes/live/live.ts";
import { setUpstream } from "../../client/stores/upstream.ts";
import type { ConnectionState } from "../../client/transport/connection_status.ts";
import { TokenRejectedError } from "../../client/transport/login.ts";
import { abortable } from "../../platform/abortable.ts";
import { PLATFORM_CLOCK } from "../../platform/clock.ts";
import * as ChannelCode from "../../proto/multiplex/channel_code.ts";
import { forgetLearners } from "./legacy/learners.ts";
import { toJoinError } from "./legacy/join_error.ts";
import { databaseOf } from "./names.ts";
import {
  type BrowserReplicaOptions,
  checkEnvironment,
  type TabOptions,
  withDefaults,
} from "./options.ts";
import { RESTART, TabElection } from "./tab_election.ts";
import { joinSession } from "./session.ts";
import { recordSignIn } from "./recent_owners.ts";
import {
  eraseAfterSignOut,
  hasLaterSignIn,
  isCopyOfLaterSignIn,
  isStillSignedIn,
  signOutBrowserReplica,
  untilSignOutIsDurable,
} from "./sign_out.ts";
import {
  type BrowserReplicaStatus,
  emptyStatus,
  laterStatus,
  type WorkerStatus,
} from "./status.ts";
import { identify, type OwnerChange, tryStorage } from "./tab_user.ts";
import { WorkerScript } from "./worker_script.ts";

const OPENING = "the replica is opening";
const SIGNED_OUT = "the user has signed out";
/**
 * A worker reports `catching up` both while it connects and while it is offline. After this long in
 * that state, it counts as offline.
 */
const CONNECTING_MS_MAX = 1_000;

/**
 * A tab's handle on a read replica that runs in a worker of this tab or of another one. Created by
 * {@linkcode openBrowserReplica}.
 *
 * @example Show the age of the data
 * ```ts
 * import type { BrowserReplica } from "@kvorum/kvorum/browser";
 *
 * export function describe({ status }: BrowserReplica): string {
 *   return status.state === "live" ? "live" : `${Math.round(status.ageMs / 1000)} s old`;
 * }
 * ```
 */
export class BrowserReplica implements AsyncDisposable {
  /**
   * A client of the replica. Watches, live views and reads with `serializable: true` use the local
   * copy and work offline. All other calls need the cluster.
   */
  readonly client: KvorumClient;
  readonly #options: TabOptions;
  readonly #script: WorkerScript;
  readonly #opened = Promise.withResolvers<void>();
  readonly #closing = new AbortController();
  readonly #closed: Promise<void>;
  #isOpen = false;
  #isSignedOut = false;
  /** Whether a sign-out and a new sign-in both happened while the page was not running. */
  #isSuperseded = false;
  /** Resolves when the listeners have been told of the sign-out. */
  #signOutReported: Promise<void> | null = null;
  /** The record that lets the replica resume after a suspension. */
  #signIn: string | null = null;
  #election: TabElection | null = null;
  /** The database of the last election's user. */
  #database: string | null = null;
  /** Whether the page was suspended since that election. */
  #wasSuspended = false;
  /** Whether the site's data was cleared, and this page's Web Locks exclude no newer page. */
  #hasOutdatedLocks = false;
  /** The client's current connection, and the worker at its other end. */
  #link: Channel | null = null;
  #holder = "";
  /** The user whom the client's views and writes belong to. Null after a reported change. */
  #userName: string | null = null;
  #upstreamProblem = "";
  #status: WorkerStatus = emptyStatus("catching up", OPENING);
  #statusAtMs = 0;
  /** When the worker's status stopped being `live`. */
  #notLiveSinceMs: number | null = null;

  private constructor(options: TabOptions) {
    this.#options = options;
    this.#script = new WorkerScript(options.worker, this.#closing.signal);
    const context = { upstreamProblem: () => this.#upstreamProblem };
    const { transport, ...settings } = openTransport(() => this.#dial(), {}, null, context);
    this.client = new KvorumClient(transport, settings);
    leaveLeasesAtUnload(this.client, options.name);
    this.#closed = this.#run();
  }

  /** See {@linkcode openBrowserReplica}. */
  static async open(options: BrowserReplicaOptions): Promise<BrowserReplica> {
    checkEnvironment("open a browser replica");
    const replica = new BrowserReplica(withDefaults(options));
    try {
      await replica.#opened.promise;
    } catch (error) {
      await replica.close();
      throw error instanceof KvorumError ? toJoinError(error) : error;
    }
    const { name, onError } = replica.#options;
    forgetLearners(name).catch(onError);
    revokeLeftLeases(replica.client, name).catch(onError);
    return replica;
  }

  /** The latest status. */
  get status(): BrowserReplicaStatus {
    return laterStatus(this.#status, PLATFORM_CLOCK.nowMs() - this.#statusAtMs);
  }

  /** Whether this tab runs the worker. */
  get isHolder(): boolean {
    return this.#election?.isHolder ?? false;
  }

  /**
   * Closes the replica in this tab and keeps the stored copy. Another tab takes over the worker.
   */
  async close(): Promise<void> {
    await this.client.close();
    this.#closing.abort();
    await this.#closed;
  }

  /**
   * Closes the replica in all tabs and deletes its stored copies: see
   * {@linkcode signOutBrowserReplica}.
   */
  async signOut(): Promise<void> {
    const signingOut = signOutBrowserReplica(this.#options.name);
    this.#onSignOut();
    await signingOut.finally(() => this.#closed);
  }

  /** Calls {@linkcode BrowserReplica.close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(): Promise<void> {
    const { name, onError } = this.#options;
    await joinSession(name, {
      left: this.#closing.signal,
      onSignOut: () => this.#onSignOut(),
      work: (signal, hasLocks) => this.#runElections(signal, hasLocks),
    }).catch(this.#opened.reject);
    this.#status = emptyStatus("closed", this.#isSignedOut ? SIGNED_OUT : "the replica is closed");
    await this.#signOutReported;
    if (this.#isSignedOut && !this.#isSuperseded) {
      await eraseAfterSignOut(name, this.#database).catch(onError);
    }
  }

  /** Joins the tab election of each user that the credentials stand for, one after the other. */
  async #runElections(signal: AbortSignal, hasLocks: boolean): Promise<void> {
    for (let attempt = 0; !signal.aborted; attempt++) {
      const startMs = PLATFORM_CLOCK.nowMs();
      try {
        await this.#runElection(signal, hasLocks && !this.#hasOutdatedLocks);
      } catch (error) {
        if (!signal.aborted) this.#onFailure(error as Error);
      }
      if (PLATFORM_CLOCK.nowMs() - startMs > RESTART.maxMs) attempt = 0;
      if (attempt > 0) await pause(PLATFORM_CLOCK, backoffMs(RESTART, attempt - 1), signal);
    }
    if (this.#closing.signal.aborted) return;
    this.#wasSuspended = true;
    this.#setStatus(emptyStatus("catching up", "the page was suspended"), "");
  }

  /** Uses one user's worker until the user changes or the signal aborts. */
  async #runElection(signal: AbortSignal, hasLocks: boolean): Promise<void> {
    const { name } = this.#options;
    const isResuming = this.#wasSuspended && this.#isOpen;
    if (isResuming && !await abortable(isStillSignedIn(name, this.#signIn), signal)) {
      return this.#onSignOut();
    }
    const user = await identify(this.#options, signal);
    await tryStorage(this.#options, signal, async () => {
      this.#signIn ??= await recordSignIn(name);
    });
    if (signal.aborted) return;
    const database = databaseOf(name, user.owner);
    // Safety: another user may have signed in meanwhile.
    const isSameName = user.name !== "" && user.name === this.#userName;
    const mayBeOther = this.#wasSuspended || this.#userName !== null && !isSameName;
    if (mayBeOther && database !== this.#database) this.client.status.userChanged();
    this.#userName = user.name;
    this.#wasSuspended = false;
    this.#database = database;
    // The refusal concerned earlier credentials, so calls wait for the worker again.
    if (this.client.status.refusal) this.#setStatus(emptyStatus("catching up", OPENING), "");
    // A listener may have signed out.
    if (signal.aborted) return;
    const over = Promise.withResolvers<void>();
    const onAbort = () => over.resolve();
    signal.addEventListener("abort", onAbort);
    let { afterOpen } = user;
    let isOver = false;
    const onOwnerChange = ({ isSameUser }: OwnerChange) => {
      if (isOver || signal.aborted) return;
      isOver = true;
      if (!isSameUser) {
        this.#userName = null;
        this.client.status.userChanged();
      }
      const reason = isSameUser ? "the user's permissions have changed" : "the user has changed";
      this.#setStatus(emptyStatus("catching up", reason), "");
      over.resolve();
    };
    user.lateChange?.then(onOwnerChange);
    const election = this.#election = new TabElection(this.#options, this.#script, user, hasLocks, {
      onStatus: (status, holder) => {
        if (isOver || signal.aborted) return;
        afterOpen?.(true);
        afterOpen = undefined;
        this.#isOpen = true;
        this.#opened.resolve();
        this.#setStatus(status, holder);
      },
      onFailure: (error) => {
        afterOpen?.(false);
        this.#onFailure(error);
      },
      onOwnerChange,
      onLocksOutdated: () => {
        this.#hasOutdatedLocks = true;
        over.resolve();
      },
    });
    await over.promise;
    signal.removeEventListener("abort", onAbort);
    this.#election = null;
    const isSuspended = signal.aborted && !this.#closing.signal.aborted;
    if (this.#isSignedOut) await election.close("sign-out");
    else await election.close(isSuspended ? "suspension" : "close");
  }

  #onFailure(error: Error): void {
    if (!this.#isOpen) return this.#opened.reject(error);
    const isRefusal = error instanceof KvorumError && toJoinError(error).reason === "refused";
    // Safety: the user's session may have ended while the page was suspended.
    if (isRefusal && this.#wasSuspended) this.client.status.userChanged();
    if (isRefusal) this.#setStatus(emptyStatus("refused", error.message), "", toRefusal(error));
    else this.#setStatus(emptyStatus("catching up", error.message), "");
    if (!(error instanceof KvorumError)) this.#options.onError(error);
  }

  #onSignOut(): void {
    if (this.#isSignedOut) return;
    // Safety: a tab that is already closing may store its copy after the sign-out has erased it.
    this.#isSignedOut = true;
    const wasClosing = this.#closing.signal.aborted;
    this.#closing.abort();
    this.#status = emptyStatus("closed", SIGNED_OUT);
    // Safety: the listeners are notified later, but access to the user's data must end now.
    // Clearing `#election` keeps later calls from reaching a worker.
    this.#election = null;
    this.#link?.close(ChannelCode.Unavailable, SIGNED_OUT);
    // A caller might leave the page at a rejection, so calls wait until the sign-out is durable.
    this.client.status.setRefusal(undefined);
    this.client.status.dispatchEvent(new Event(USER_LEAVING_EVENT));
    this.#signOutReported = this.#reportSignOut(wasClosing);
  }

  /** Whether a user has signed in since the sign-out. This tab must not erase that user's copy. */
  async #hasLaterSignIn(): Promise<boolean> {
    const { name } = this.#options;
    if (this.#wasSuspended) return await hasLaterSignIn(name, this.#signIn);
    // Safety: if storage fails or is blocked, the result is false, so the copy is erased.
    const check = () => isCopyOfLaterSignIn(name, this.#signIn, this.#database);
    return await tryStorage(this.#options, new AbortController().signal, check) ?? false;
  }

  /**
   * Ends the client's calls and views and calls `onStatus`, all of which run the application's
   * code.
   */
  async #reportSignOut(wasClosing: boolean): Promise<void> {
    const { name } = this.#options;
    try {
      this.#isSuperseded = await this.#hasLaterSignIn();
      if (!this.#isSuperseded) await untilSignOutIsDurable(name, this.#database);
    } catch (error) {
      this.#options.onError(error as Error);
    }
    this.client.status.userChanged();
    if (wasClosing) return;
    this.#opened.reject(new KvorumError("CANCELLED", SIGNED_OUT));
    // Unlike `client.close()`, this does not wait to revoke leases. They expire by their TTL.
    this.client.transport.close();
    this.#setStatus(emptyStatus("closed", SIGNED_OUT), "");
  }

  #setStatus(status: WorkerStatus, holder: string, refusal?: KvorumError): void {
    this.#status = status;
    this.#statusAtMs = PLATFORM_CLOCK.nowMs();
    if (holder !== this.#holder) {
      this.#holder = holder;
      // A terminated worker cannot close its connections.
      this.#link?.close(
        ChannelCode.Unavailable,
        status.reason || "the worker has moved to another tab",
      );
    }
    this.#upstreamProblem = status.reason && `the replica is offline: ${status.reason}`;
    this.client.status.servedBy(status.clusterId);
    if (status.state === "live") this.#notLiveSinceMs = null;
    else this.#notLiveSinceMs ??= this.#statusAtMs;
    setUpstream(this.client.status, this.#upstreamState(), refusal);
    try {
      if (this.#isOpen) this.#options.onStatus?.(this.status);
    } catch (error) {
      this.#options.onError(error as Error);
    }
  }

  #upstreamState(): ConnectionState {
    if (this.#isSignedOut) return "closed";
    if (this.#notLiveSinceMs === null) return "connected";
    const isBrief = this.#statusAtMs - this.#notLiveSinceMs < CONNECTING_MS_MAX;
    return isBrief && this.#status.state !== "refused" ? "connecting" : "lost";
  }

  #dial(): Channel {
    // Without an election the port has no peer. The first status from a worker closes it.
    const port = this.#election?.connect() ?? new MessageChannel().port1;
    return this.#link = new PortChannel(port, false);
  }
}

/**
 * Returns the error for the calls of a user whose worker did not open. A later token may be
 * accepted, so the error is retryable: watches then resume, and locks are still released.
 */
function toRefusal(error: KvorumError): KvorumError {
  return new TokenRejectedError(error.code, error.message, { retryable: true });
}

/**
 * Opens a read replica in a worker, with its copy stored in IndexedDB. Tabs with the same user,
 * endpoints and selection share one worker and one copy; tabs of different users share nothing.
 *
 * @throws {KvorumError} if the cluster rejects the credentials, if it is unreachable and this user
 * has no stored copy, or with `FAILED_PRECONDITION` outside a browser and on a plain HTTP origin
 *
 * @example Read locally and write through the cluster
 * ```ts
 * import { openBrowserReplica } from "@kvorum/kvorum/browser";
 *
 * export async function greet(token: () => Promise<string>) {
 *   const replica = await openBrowserReplica({
 *     worker: "/replica_worker.js",
 *     endpoints: ["https://a.example:2379"],
 *     select: { prefix: "shop/" },
 *     token,
 *   });
 *   await replica.client.put("shop/greeting", "hello");
 *   const local = await replica.client.get("shop/greeting", { serializable: true });
 *   console.log(local?.text(), replica.status.state);
 *   await replica.close();
 * }
 * ```
 */
export function openBrowserReplica(options: BrowserReplicaOptions): Promise<BrowserReplica> {
  return BrowserReplica.open(options);
}
