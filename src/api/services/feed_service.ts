import { EVERY_KEY } from "../../core/mvcc/key_set.ts";
import type { Permission } from "../../proto/auth.ts";
import { FEED, type RightsResponse } from "../../proto/feed.ts";
import type { Empty } from "../../proto/rpc.ts";
import { type CallContext, proposeOptions, requireServing } from "../call_context.ts";
import type { Auditor } from "../audit.ts";
import { rpcError } from "../errors.ts";
import { type Backend, NO_LEASES } from "../../backend/backend.ts";
import type { FeedCall, FeedSource } from "./feed_call.ts";
import { Feeds } from "./feeds.ts";
import { responseHeader } from "./header.ts";
import { watchedHistoryOf } from "./history.ts";

/** Kvorum's Feed service, which read replicas follow. */
export class FeedService {
  readonly #backend: Backend;
  readonly #feeds: Feeds;

  /** @param auditor Receives every feed. */
  constructor(backend: Backend, auditor?: Auditor) {
    this.#backend = backend;
    this.#feeds = new Feeds(sourceOf(backend, auditor));
    // Safety: only a new feed tells its read replica that the history has changed.
    backend.observeFailovers?.(() => this.#feeds.endAll(rpcError("leader changed")));
  }

  /**
   * Opens a feed of the changes to some keys. The caller must end it.
   * @throws {RpcError} if this member cannot serve it
   */
  follow(context: CallContext): FeedCall {
    requireServing(this.#backend, context, { allowLearner: false });
    return this.#feeds.follow(context);
  }

  /** Returns the caller's permissions, after a linearizable read. */
  async rights(_request: Empty, context: CallContext): Promise<RightsResponse> {
    requireServing(this.#backend, context, { allowLearner: false });
    await this.#backend.linearize({ ...proposeOptions(context), ...NO_LEASES });
    const { auth, store } = this.#backend.machine;
    const user = auth.rightsOf(context.caller);
    // A client must learn that its token has become invalid.
    if (user === "old auth revision") throw rpcError(user);
    const isKnown = typeof user !== "string";
    const bearer = auth.scopedRightsOf(context.caller);
    const permissions = isKnown
      ? user.roles.flatMap((role): readonly Permission[] => auth.permissions(role) ?? [])
      : [];
    return {
      header: responseHeader(this.#backend, store.revision),
      enabled: auth.isEnabled,
      name: isKnown ? user.name : "",
      isRoot: isKnown && user.isRoot,
      permissions: [...bearer?.permissions ?? permissions],
      authRevision: auth.revision + auth.signOuts.count,
      expiresInMs: bearer
        ? Math.max(1, Math.floor(bearer.expiresAtMs - this.#backend.clock.wallMs()))
        : 0,
    };
  }

  /** Ends all feeds and rejects new ones, because the server is stopping. */
  close(): void {
    this.#feeds.close();
  }
}

function sourceOf(backend: Backend, auditor?: Auditor): FeedSource {
  const { store, auth } = backend.machine;
  return {
    store,
    get instances() {
      return watchedHistoryOf(backend).members.map(({ instance }) => instance);
    },
    get history() {
      return watchedHistoryOf(backend);
    },
    slices: backend.slices,
    get rightsVersion() {
      return auth.version;
    },
    observeRights: (observer) => auth.observe(observer),
    readableBy(caller) {
      if (!auth.isEnabled) return EVERY_KEY;
      const user = auth.rightsOf(caller);
      return typeof user === "string" ? user : user.readable;
    },
    async linearize() {
      await backend.linearize();
      // A read replica must not be told that it is current while it holds expired keys.
      const blocked = backend.onDemand?.blockedExpiry();
      if (blocked) throw blocked.error;
    },
    headerAt: (revision) => responseHeader(backend, revision),
    audit(request, context, refusal) {
      const user = auditor?.nameOf(context.caller) ?? "";
      auditor?.record(FEED.Follow.name, user, request, context, refusal ?? undefined);
    },
  };
}
