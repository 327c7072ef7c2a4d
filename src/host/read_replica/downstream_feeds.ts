import type { CallContext } from "../../api/call_context.ts";
import type { BidiStream } from "../../api/contract.ts";
import { rpcError } from "../../api/errors.ts";
import { Feeds } from "../../api/services/feeds.ts";
import type { UserRights } from "../../core/state_machine/auth/user_rights.ts";
import { EVERY_KEY, KeySet } from "../../core/mvcc/key_set.ts";
import type { FeedRequest, FeedResponse } from "../../proto/feed.ts";
import { Login } from "../../proto/login.ts";
import type { Copy } from "./copy.ts";
import type { Replicator } from "./replicator.ts";

/** The keys that each caller may read. */
export interface ReadableKeys {
  readonly isEnabled: boolean;
  readonly version: number;
  /** Resolves once the known rights are current as of this call. */
  confirm(): Promise<void>;
  rightsOf(login: number): Pick<UserRights, "readable"> | "user name empty" | "old auth revision";
}

/** Serves feeds to downstream read replicas whose selection this replica's copy covers. */
export class DownstreamFeeds {
  readonly #replicator: Replicator;
  readonly #callers: ReadableKeys;
  /** The feeds of the current copy. */
  #feeds: Feeds | null = null;
  #copy: Copy | null = null;

  constructor(replicator: Replicator, callers: ReadableKeys) {
    this.#replicator = replicator;
    this.#callers = callers;
  }

  /** Opens a feed, or returns null if it must be forwarded to the cluster. */
  follow(
    { openRequest }: FeedRequest,
    context: CallContext,
  ): BidiStream<FeedRequest, FeedResponse> | null {
    const { copy } = this.#replicator;
    const readable = this.#readableBy(context.caller);
    if (copy === null || openRequest === undefined || typeof readable === "string") return null;
    const { spans } = openRequest;
    const wanted = spans.length === 0 ? readable : readable.commonWith(new KeySet(spans));
    if (wanted.intervals.length === 0 || !copy.keys.includes(wanted)) return null;
    return this.#feedsOf(copy).follow(context);
  }

  /** Ends all feeds after a change of rights. Downstream replicas reopen them. */
  noteRights(): void {
    this.#end("rights changed");
  }

  /** Ends all feeds. */
  close(): void {
    this.#end("stopped");
  }

  #end(reason: "rights changed" | "stopped"): void {
    this.#feeds?.close(rpcError(reason));
    this.#feeds = this.#copy = null;
  }

  #readableBy(caller: number): KeySet | "user name empty" | "old auth revision" {
    if (!this.#callers.isEnabled || caller === Login.Internal) return EVERY_KEY;
    const rights = this.#callers.rightsOf(caller);
    return typeof rights === "string" ? rights : rights.readable;
  }

  #feedsOf(copy: Copy): Feeds {
    if (this.#feeds !== null && copy === this.#copy) return this.#feeds;
    this.#end("stopped");
    const replicator = this.#replicator;
    const callers = this.#callers;
    const feeds = this.#feeds = new Feeds({
      store: copy.store,
      knownAfter: copy.beganAt,
      get instances() {
        return copy.instances;
      },
      get history() {
        return copy.history;
      },
      slices: replicator.slices,
      get rightsVersion() {
        return callers.version;
      },
      // `noteRights` ends the feeds instead.
      observeRights: () => {},
      readableBy: (caller) => this.#readableBy(caller),
      async linearize() {
        // Safety: a revoked permission applies to linearizable reads through any chain of replicas.
        const [isConfirmed] = await Promise.all([replicator.confirm(), callers.confirm()]);
        if (!isConfirmed || replicator.copy !== copy) throw rpcError("no leader");
      },
      headerAt: (revision) => copy.headerAt(revision),
    });
    this.#copy = copy;
    copy.readers.add({
      retire: () => feeds.close(),
      interrupt: () => feeds.endAll(rpcError("leader changed")),
    });
    return feeds;
  }
}
