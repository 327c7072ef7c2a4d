import type { Stoppable } from "../../base/clock.ts";
import { concatBytes } from "../../base/bytes.ts";
import { isCutOff } from "../call_context.ts";
import { entriesPrefix } from "../../core/state_machine/databases/layout.ts";
import type { WatchStream } from "../../core/mvcc/watch/watch_stream.ts";
import { create, encodeToBytes } from "../../proto/codec.ts";
import { SnapshotReadStatus, WatchOutput } from "../../proto/kv_connect.ts";
import { WatchCreateRequest } from "../../proto/watch.ts";
import type { Backend } from "../../backend/backend.ts";
import type { EntryReader } from "./entry_reader.ts";

/** The interval between keep-alive frames. Ref: denoland/denokv, denokv/main.rs. */
const HEARTBEAT_MS = 5_000;
/**
 * After this many intervals without a leader the watch ends, so that the client tries another
 * member.
 */
const LEADER_MISSED_MAX = 2;

/** Options of {@linkcode watchEntries}. */
interface EntryWatchOptions {
  readonly backend: Backend;
  readonly reader: EntryReader;
  readonly databaseId: Uint8Array;
  readonly keys: readonly Uint8Array[];
  /** Whether the client's token is still valid. Called before each message. */
  readonly isAllowed: () => boolean;
  /** Aborts when the server stops. */
  readonly signal: AbortSignal | undefined;
}

/**
 * The body of a watch response: all watched entries, resent whenever one changes. Changes are
 * coalesced if the client reads slowly. The body ends when the client must reconnect.
 */
export function watchEntries(options: EntryWatchOptions): ReadableStream<Uint8Array> {
  const watch = new EntryWatch(options);
  return new ReadableStream(
    {
      pull: async (controller) => {
        // A stream whose `pull` fails does not call `cancel`.
        const frame = await watch.next().catch((error) => {
          watch.close();
          throw error;
        });
        if (frame === null) controller.close();
        else controller.enqueue(frame);
      },
      cancel: () => watch.close(),
    },
    { highWaterMark: 0 },
  );
}

class EntryWatch {
  readonly #options: EntryWatchOptions;
  readonly #stream: WatchStream;
  readonly #timer: Stoppable;
  readonly #replayId: number | undefined;
  readonly #onAbort = () => this.close();
  #hasChanged = true;
  #isHeartbeatDue = false;
  #leaderMissed = 0;
  #isClosed = false;
  #failure: { readonly error: unknown } | null = null;
  #wake = () => {};

  constructor(options: EntryWatchOptions) {
    this.#options = options;
    const { backend, databaseId, keys, signal } = options;
    this.#replayId = backend.replayId;
    this.#stream = backend.machine.watches.openStream(() => this.#onEvents());
    const prefix = entriesPrefix(databaseId);
    for (const key of keys) {
      this.#stream.create(create(WatchCreateRequest, { key: concatBytes([prefix, key]) }));
    }
    this.#timer = backend.clock.every(HEARTBEAT_MS, () => this.#tick());
    signal?.addEventListener("abort", this.#onAbort, { once: true });
    if (signal?.aborted === true) this.close();
  }

  /** The next length-prefixed frame, which is empty for a keep-alive; null at the end. */
  async next(): Promise<Uint8Array | null> {
    while (!this.#hasChanged && !this.#isHeartbeatDue && !this.#isClosed) {
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    if (this.#failure !== null) throw this.#failure.error;
    if (this.#isClosed || !this.#options.isAllowed()) {
      this.close();
      return null;
    }
    this.#isHeartbeatDue = false;
    if (!this.#hasChanged) return framed(new Uint8Array(0));
    this.#hasChanged = false;
    // Send every entry: Deno treats an unchanged entry as deleted.
    const { keys, reader } = this.#options;
    const entries = keys.map((key) => {
      const entryIfChanged = reader.get(key);
      return entryIfChanged === null ? { changed: true } : { changed: true, entryIfChanged };
    });
    const { SUCCESS: status } = SnapshotReadStatus;
    return framed(encodeToBytes(WatchOutput, { status, keys: entries }));
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer.stop();
    this.#stream.close();
    this.#options.signal?.removeEventListener("abort", this.#onAbort);
    this.#wake();
  }

  /** Drains the watch stream. Events only signal a change; the entries are read from the store. */
  #onEvents(): void {
    // Deferred, because this may be called in the middle of a commit.
    this.#options.backend.clock.defer(() => {
      if (this.#isClosed) return;
      try {
        this.#drain();
      } catch (error) {
        // A page of the store is unreadable. Only this response fails.
        this.#failure = { error };
        this.close();
      }
    });
  }

  #drain(): void {
    for (let taken = this.#stream.take(); taken !== null; taken = this.#stream.take()) {
      // An installed snapshot may have compacted the watcher's revision; the client then
      // reconnects.
      if (taken.canceled) return this.close();
      if (taken.events.length > 0) this.#hasChanged = true;
    }
    this.#wake();
  }

  #tick(): void {
    const { backend } = this.#options;
    // A failover may have undone a write without an event. The next response has every entry.
    if (backend.replayId !== this.#replayId) return this.close();
    this.#leaderMissed = isCutOff(backend) ? this.#leaderMissed + 1 : 0;
    if (this.#leaderMissed >= LEADER_MISSED_MAX) return this.close();
    this.#isHeartbeatDue = true;
    this.#wake();
  }
}

/** Prefixes a message with its length, as four little-endian bytes. */
function framed(message: Uint8Array): Uint8Array {
  const frame = new Uint8Array(4 + message.length);
  new DataView(frame.buffer).setUint32(0, message.length, true);
  frame.set(message, 4);
  return frame;
}
