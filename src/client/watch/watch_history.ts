import { create } from "../../proto/codec.ts";
import { DATABASE_MEMBER, type MemberInstance } from "../../proto/history.ts";
import { KV, RangeRequest } from "../../proto/kv.ts";
import type { WatchResponse } from "../../proto/watch.ts";
import { CompactedError, KvorumError } from "../errors.ts";
import { DEADLINE_MS } from "../limits.ts";
import type { ClientTransport } from "../transport/transport.ts";
import { brand } from "../realms.ts";

/**
 * Ends a watch whose cluster was restored from a backup or recreated, so that the revisions seen so
 * far no longer apply. It also ends a watch that moves to another instance after a PostgreSQL
 * failover. Read the keys again and start a new watch; `watchState` and live views do so
 * automatically. The code is `ABORTED`.
 *
 * @example Reload after the store was restored or recreated
 * ```ts
 * import { HistoryChangedError } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * const { revision } = await client.put("colour", "green");
 * try {
 *   for await (const { events } of client.watch("colour", { startRevision: revision })) {
 *     console.log(events[0].kv.text());
 *     break; // a real watcher keeps iterating
 *   }
 * } catch (error) {
 *   if (!(error instanceof HistoryChangedError)) throw error;
 *   console.log("reloaded", await client.get("colour")); // The old revisions no longer apply.
 * }
 * ```
 */
export class HistoryChangedError extends KvorumError {
  static {
    brand(this, "HistoryChangedError");
  }

  /** The name of the error class. */
  override name = "HistoryChangedError";

  /** Creates the error. */
  constructor() {
    super(
      "ABORTED",
      "the cluster was restored or recreated: read the keys again and start a new watch",
    );
  }
}

/** What tells one cluster's history from that of its restore or recreation. */
export interface HistoryIdentity {
  readonly clusterId: bigint;
  /** Empty on etcd. */
  readonly members: readonly MemberInstance[];
}

/** Whether two identities certainly belong to different histories. */
export function isOtherHistory(before: HistoryIdentity, now: HistoryIdentity): boolean {
  // `instance` identifies a member's storage, and never changes. Lists without a common member
  // prove nothing: all members may have been replaced one by one.
  const matches = now.members.flatMap(({ memberId, instance }) =>
    before.members.filter((old) => old.memberId === memberId).map((old) =>
      old.instance === instance
    )
  );
  return matches.length > 0 && !matches.includes(true) || before.clusterId !== now.clusterId;
}

/** Whether a store begins another history at each failover of its database. */
export function reportsFailovers(members: readonly MemberInstance[]): boolean {
  return members[0]?.memberId === DATABASE_MEMBER;
}

/** Whether the database has failed over between two reports, even if it has lost nothing. */
function hasFailedOver(
  before: readonly MemberInstance[],
  now: readonly MemberInstance[],
): boolean {
  return [before, now].every(reportsFailovers) && before[0].instance !== now[0].instance;
}

/** Checks that each stream of a watch continues the history of the previous ones. */
export class WatchHistory {
  /** The highest revision that a server has reported. A requested start revision does not count. */
  revision = 0;
  /**
   * The newest revision of the reads that the watch is to keep current. Another instance may have
   * served them, so a failover can lose their writes before the watch's own instance has seen any.
   */
  readRevision = 0;
  #clusterId = 0n;
  #members: readonly MemberInstance[] = [];

  /** The identity that the streams so far have reported. */
  get identity(): HistoryIdentity {
    return { clusterId: this.#clusterId, members: this.#members };
  }

  /**
   * Checks the first response of a stream.
   * @param key A key that the client may read.
   * @throws {HistoryChangedError}
   * @throws {KvorumError} a retryable one if the server is behind, and the stream must be reopened
   */
  async resume(
    { header, history }: WatchResponse,
    transport: ClientTransport,
    key: Uint8Array,
    signal: AbortSignal,
  ): Promise<void> {
    const { clusterId = 0n, revision = 0 } = header ?? {};
    const members = history?.members ?? this.#members;
    this.#clusterId ||= clusterId;
    if (isOtherHistory(this.identity, { clusterId, members })) throw new HistoryChangedError();
    if (this.revision < this.readRevision && hasFailedOver(this.#members, members)) {
      throw new HistoryChangedError();
    }
    if (revision < this.revision) {
      // Either this server lags or the revision is lost. A linearizable read at it tells which.
      const request = create(RangeRequest, { key, revision: this.revision, countOnly: true });
      try {
        await transport.call(KV.Range, request, () => {}, { signal, deadlineMs: DEADLINE_MS });
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        const { code, message } = error;
        if (code === "DEADLINE_EXCEEDED") throw new KvorumError(code, message, { retryable: true });
        if (code !== "OUT_OF_RANGE") throw error;
        if (!(error instanceof CompactedError)) throw new HistoryChangedError();
      }
      // Safety: the server may have caught up across a failover, which only a new stream reports.
      if (reportsFailovers(members)) {
        throw new KvorumError("UNAVAILABLE", "the server was behind", { retryable: true });
      }
    }
    this.#members = members;
  }
}
