import { assert } from "../../../base/assert.ts";
import type { MemberId } from "../../../base/ids.ts";
import { messageOf } from "../../../base/error_message.ts";
import type { SnapshotMessage } from "../../../core/raft/message.ts";
import type { SnapshotMeta } from "../../../core/raft/snapshot.ts";
import type {
  ChunkRequest,
  ChunkResponse,
  ManifestRequest,
  ManifestResponse,
} from "../../../net/peer/peer_message.ts";
import type { OpenedParts } from "../open.ts";
import { type FetchedSnapshot, SnapshotFetch } from "./snapshot_fetch.ts";
import { SnapshotSource } from "./snapshot_source.ts";

/** The peer messages that transfer a snapshot's data. */
export type SnapshotDataMessage = ManifestRequest | ManifestResponse | ChunkRequest | ChunkResponse;

/** A fetched snapshot that the state machine has decoded. */
export interface ReadSnapshot extends FetchedSnapshot {
  /** Replaces the state machine's contents with it. */
  readonly adopt: () => void;
}

/**
 * Until a fetched snapshot is installed, its sender gets a keep-alive at this interval, so that it
 * retains the following entries. After an election timeout of silence it would offer another
 * snapshot.
 */
const KEEP_ALIVE_MS = 500;

/** What the exchange needs from its member. */
interface ExchangeContext extends Pick<OpenedParts, "raft" | "machine" | "transport" | "slices"> {
  /** Called when a snapshot is fetched and decoded, so that its message may be passed to Raft. */
  onRead(message: SnapshotMessage): void;
  /** Called when a fetched snapshot cannot be decoded. */
  onUnreadable(message: SnapshotMessage, reason: string): void;
}

/**
 * Serves snapshots to followers, fetches them from the leader, and passes a fetched one to Raft.
 */
export class SnapshotExchange {
  readonly #context: ExchangeContext;
  readonly #source = new SnapshotSource();
  readonly #fetch: SnapshotFetch;
  /** A snapshot that is fetched but not installed, and the time of the last keep-alive. */
  #held: { readonly message: SnapshotMessage; keepAliveMs: number } | null = null;
  /** That snapshot after Raft has accepted it, until Raft requests its installation. */
  #read: ReadSnapshot | null = null;

  constructor(context: ExchangeContext) {
    this.#context = context;
    this.#fetch = new SnapshotFetch((to, messages) => context.transport.send(to, messages));
  }

  /**
   * Retains the current state for a follower that is being offered a snapshot. Safety: the state
   * machine is exactly at the message's index; nothing was applied since.
   */
  pin({ snapshot }: SnapshotMessage, nowMs: number): void {
    if (this.#source.has(snapshot.index)) return;
    this.#source.pin(snapshot, this.#context.machine.snapshot(), nowMs);
  }

  /**
   * Handles a snapshot offer from the leader.
   * @returns false if the snapshot is not needed.
   */
  offer(message: SnapshotMessage, nowMs: number): boolean {
    if (message.snapshot.index <= this.#context.raft.commit) return false;
    if (this.#held === null) this.#fetch.offer(message, nowMs);
    return true;
  }

  /** Handles a transfer request or response. */
  receive(from: MemberId, message: SnapshotDataMessage, nowMs: number): void {
    const { raft, machine, transport } = this.#context;
    switch (message.type) {
      case "manifestRequest":
        raft.reportSnapshotProgress(from);
        return transport.send(from, [this.#source.manifest(message.index, nowMs)]);
      case "chunkRequest":
        raft.reportSnapshotProgress(from);
        return transport.send(from, [this.#source.chunk(message, nowMs)]);
      case "manifestAnswer": {
        const local = () => machine.snapshot().segments;
        return this.#readAll(this.#fetch.onManifest(from, message, local, nowMs), nowMs);
      }
      case "chunkAnswer":
        return this.#readAll(this.#fetch.onChunk(from, message, nowMs), nowMs);
    }
  }

  /** Returns the snapshot that Raft wants installed. */
  take({ index }: SnapshotMeta): ReadSnapshot {
    const read = this.#read;
    assert(
      read !== null && read.manifest.index === index,
      "Raft accepted a snapshot whose data was not fetched",
    );
    this.#read = null;
    const adopt = () => {
      this.#held = null;
      read.adopt();
    };
    return { ...read, adopt };
  }

  /** The lowest index of a snapshot that a follower is fetching, or Infinity. */
  get neededFrom(): number {
    return this.#source.neededFrom;
  }

  /** Drives retries and keep-alives, and releases snapshots that are no longer fetched. */
  tick(nowMs: number): void {
    this.#source.tick(nowMs);
    this.#fetch.tick(nowMs, this.#context.raft.commit);
    const held = this.#held;
    if (held === null || nowMs - held.keepAliveMs < KEEP_ALIVE_MS) return;
    held.keepAliveMs = nowMs;
    const { from, snapshot: { index } } = held.message;
    // No segment has an empty ID, but the request tells the sender that the snapshot is in use.
    this.#context.transport.send(from, [{ type: "chunkRequest", index, segmentId: "", offset: 0 }]);
  }

  /** Releases the snapshots retained for followers. */
  stopServing(): void {
    this.#source.clear();
  }

  /**
   * Decodes a fetched snapshot. Safety: this precedes passing it to Raft and storing it, because a
   * member with an unreadable stored snapshot could never start again.
   */
  #readAll(fetched: FetchedSnapshot | null, nowMs: number): void {
    if (fetched === null) return;
    const { machine, slices, onUnreadable } = this.#context;
    const { message, manifest, segments } = fetched;
    this.#held = { message, keepAliveMs: nowMs };
    const steps = machine.readInSteps(manifest.header, segments);
    const adopted = slices.finish(() => {
      const step = steps.next();
      return step.done === true ? step.value : null;
    });
    adopted.then((adopt) => {
      this.#step({ ...fetched, adopt });
    }, (error) => {
      this.#held = null;
      onUnreadable(message, messageOf(error));
    });
  }

  #step(read: ReadSnapshot): void {
    const { raft, onRead } = this.#context;
    onRead(read.message);
    if (raft.pendingSnapshot?.index === read.manifest.index) {
      this.#read = read;
      return;
    }
    // Raft got the entries from the log meanwhile, or there is a new leader with its own snapshot.
    this.#held = null;
    this.#fetch.keep(read.segments);
  }
}
