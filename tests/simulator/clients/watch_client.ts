import { equalBytes } from "../../../src/base/bytes.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import type { Prng } from "../../../src/base/prng.ts";
import type { WatchStream } from "../../../src/core/mvcc/watch/watch_stream.ts";
import type { WatchResponse } from "../../../src/core/mvcc/watch/watcher.ts";
import { type ModelEvent, text } from "../model/kv_model.ts";
import type { CheckedCluster } from "../cluster/checked_cluster.ts";
import type { CheckedNode } from "../cluster/checked_node.ts";

interface Watched {
  readonly key: string;
  readonly rangeEnd: string;
}

const WATCHED: readonly Watched[] = [
  { key: "k0", rangeEnd: "" },
  { key: "k", rangeEnd: "l" },
  { key: "a", rangeEnd: "\0" },
];

/**
 * Watches from the first revision, and resumes through another member after a disconnect. Checks
 * that every event arrives once, in order, with revisions unsplit, and that progress notifications
 * never overtake events.
 */
export class WatchClient {
  /** The next expected revision. */
  nextRevision = 2;
  readonly #cluster: CheckedCluster;
  readonly #prng: Prng;
  readonly #name: string;
  readonly #watched: Watched;
  readonly #hasPrevious: boolean;
  #stream: WatchStream | null = null;
  #eventCount = 0;
  #sleepUntilMs = 0;

  constructor(cluster: CheckedCluster, number: number) {
    this.#cluster = cluster;
    this.#name = `w${number}`;
    this.#prng = cluster.world.prng.fork(this.#name);
    this.#watched = WATCHED[this.#prng.between(0, WATCHED.length)];
    this.#hasPrevious = this.#prng.chance(0.3);
    this.#connect();
  }

  get eventCount(): number {
    return this.#eventCount;
  }

  /** Whether the whole log has been delivered. */
  get isComplete(): boolean {
    return this.#expected(this.#cluster.oracle.model.revision).length === 0;
  }

  /** Describes what is missing, for a violation message. */
  describe(): string {
    return `${this.#name} has not received revision ${this.nextRevision}`;
  }

  stop(): void {
    this.#stream?.close();
    this.#stream = null;
  }

  #connect(): void {
    const { world } = this.#cluster;
    if (this.#cluster.isOver) return;
    const node = this.#cluster.endpoint(this.#prng);
    if (node.member === null) {
      world.after(50, () => this.#connect());
      return;
    }
    const { clock, member } = node;
    clock.run(() => {
      member.ready.then((isReady) => {
        if (isReady && !clock.isDead) this.#open(node);
      });
    });
    // Try another member if this one is paused, dead or not ready.
    world.after(1_000, () => this.#stream ?? this.#connect());
  }

  #open(node: CheckedNode): void {
    if (this.#stream !== null || node.member === null) return;
    const { world } = this.#cluster;
    const { store, watches } = node.member.machine;
    node.revisionCheck.responded(store.revision);
    const stream = watches.openStream(() => world.after(this.#prng.next(), drain));
    const { clock } = node;
    const isCurrent = () => this.#stream === stream && !clock.isDead;
    const drain = () => {
      if (!isCurrent()) return;
      const waitMs = this.#sleepUntilMs - world.nowMs;
      if (waitMs > 0) world.after(waitMs, drain);
      else clock.run(() => this.#drain(stream, isCurrent, drain));
    };
    if (store.compactRevision === this.nextRevision) {
      this.#cluster.verdict.reach("a watch begins where the past is compacted");
    }
    this.#stream = stream;
    const reconnect = () => {
      if (this.#stream !== stream) return;
      stream.close();
      this.#stream = null;
      world.after(this.#prng.next() * 20, () => this.#connect());
    };
    node.onEnd.add(reconnect);
    stream.create({
      key: encodeUtf8(this.#watched.key),
      rangeEnd: encodeUtf8(this.#watched.rangeEnd),
      startRevision: this.nextRevision,
      progressNotify: true,
      filters: [],
      prevKv: this.#hasPrevious,
      watchId: 0,
      fragment: false,
    });
    // An immediate progress request must wait until the history has been delivered.
    if (this.#prng.chance(0.3)) stream.requestProgress();
    this.#progressLater(stream, node);
    world.after(this.#prng.next() * 20_000, reconnect);
  }

  #progressLater(stream: WatchStream, node: CheckedNode): void {
    this.#cluster.world.after(500 + this.#prng.next() * 2_000, () => {
      if (this.#stream !== stream) return;
      node.clock.run(() => {
        if (this.#prng.chance(0.5)) stream.requestProgress();
        else stream.progressTick();
      });
      this.#progressLater(stream, node);
    });
  }

  #drain(stream: WatchStream, isCurrent: () => boolean, again: () => void): void {
    for (let response = stream.take(); response !== null; response = stream.take()) {
      this.#onResponse(response, stream);
      if (!isCurrent()) return;
    }
    if (stream.ready) this.#cluster.world.after(1, again);
    // Stall sometimes, so that the queue fills and the watch falls back to reading history.
    else if (this.#prng.chance(0.02)) this.#sleepUntilMs = this.#cluster.world.nowMs + 4_000;
  }

  #onResponse(response: WatchResponse, stream: WatchStream): void {
    if (response.canceled) {
      this.#restart(response, stream);
    } else if (response.events.length > 0) {
      this.#compare(response);
    } else if (!response.created && response.revision >= this.nextRevision) {
      // A progress notification: no event up to this revision may be missing.
      const [missing] = this.#expected(response.revision);
      if (missing !== undefined) {
        this.#report(`progress to ${response.revision} overtakes ${missing.kv.modRevision}`);
      }
      this.nextRevision = response.revision + 1;
    }
  }

  /** Resumes at the compaction revision. */
  #restart({ compactRevision }: WatchResponse, stream: WatchStream): void {
    if (compactRevision === 0 || compactRevision < this.nextRevision) {
      this.#report(`was canceled at compact revision ${compactRevision}`);
    }
    this.nextRevision = compactRevision;
    stream.close();
    this.#stream = null;
    this.#cluster.world.after(1, () => this.#connect());
  }

  #compare({ events, revision }: WatchResponse): void {
    const last = events[events.length - 1].kv.modRevision;
    const expected = this.#expected(last);
    this.#eventCount += events.length;
    if (revision < last) this.#report(`the header's revision ${revision} is behind ${last}`);
    for (let i = 0; i < Math.max(events.length, expected.length); i++) {
      const [received, wanted] = [events[i], expected[i]];
      if (
        received !== undefined && wanted !== undefined &&
        isSameEvent(received, wanted, this.#hasPrevious)
      ) {
        continue;
      }
      this.#report(
        `received ${describeEvent(received)} instead of ${
          describeEvent(wanted)
        }, from ${this.nextRevision} on`,
      );
      break;
    }
    this.nextRevision = last + 1;
    const [covered] = this.#expected(revision);
    if (covered !== undefined) {
      this.#report(`the header's revision ${revision} covers the unsent ${describeEvent(covered)}`);
    }
  }

  /** The undelivered events through a revision. */
  #expected(through: number): ModelEvent[] {
    const { model } = this.#cluster.oracle;
    const { key, rangeEnd } = this.#watched;
    const events: ModelEvent[] = [];
    for (let revision = this.nextRevision; revision <= through; revision++) {
      for (const event of model.changesAt(revision)) {
        const name = text(event.kv.key);
        const isIn = rangeEnd === ""
          ? name === key
          : name >= key && (rangeEnd === "\0" || name < rangeEnd);
        if (isIn) events.push(event);
      }
    }
    return events;
  }

  #report(what: string): void {
    this.#cluster.verdict.report("watch", `${this.#name} ${what}`);
  }
}

/** Describes an event for a violation message. */
export function describeEvent(event: Pick<ModelEvent, "type" | "kv"> | undefined): string {
  if (event === undefined) return "nothing";
  return `${event.type === 1 ? "deletion" : "put"} of ${
    text(event.kv.key)
  } at ${event.kv.modRevision}`;
}

/** Whether a delivered event equals the model's. */
export function isSameEvent(
  received: ModelEvent,
  wanted: ModelEvent,
  hasPrevious: boolean,
): boolean {
  const [a, b] = [received.kv, wanted.kv];
  if (
    received.type !== wanted.type || a.modRevision !== b.modRevision || !equalBytes(a.key, b.key) ||
    !equalBytes(a.value, b.value) || a.version !== b.version ||
    a.createRevision !== b.createRevision || a.lease !== b.lease
  ) return false;
  // Compaction may have removed the previous version.
  if (!hasPrevious || received.prevKv === undefined) return true;
  return wanted.prevKv !== undefined && equalBytes(received.prevKv.value, wanted.prevKv.value);
}
