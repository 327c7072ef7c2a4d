/**
 * Watches the keys of a `leasing` cache, to notice the writes of clients that revoke no ownership.
 * A cache has thousands of keys, so their watches share one stream.
 */
import { latin1Bytes } from "../../base/bytes.ts";
import type { Stoppable } from "../../base/clock.ts";
import { create } from "../../proto/codec.ts";
import {
  WATCH,
  WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "../../proto/watch.ts";
import type { KvorumClient } from "../client.ts";
import { KvorumError } from "../errors.ts";
import type { ClientStream } from "../transport/transport.ts";

/** The pause before the stream is opened again. */
const REOPEN_MS = 1_000;

/** Receives what the watches report. Keys have their `latin1` names. */
export interface KeyListener {
  onWrite(name: string, revision: number): void;
  /** The key's watch has ended, and may have missed a write. */
  onLost(name: string): void;
}

interface WatchedKey {
  readonly name: string;
  readonly id: number;
  /** Every write through this revision is known. */
  revision: number;
}

type Stream = ClientStream<WatchResponse, WatchRequest>;

/** The watches of one cache. */
export class KeyWatches {
  readonly #client: KvorumClient;
  readonly #listener: KeyListener;
  readonly #byName = new Map<string, WatchedKey>();
  readonly #byId = new Map<number, WatchedKey>();
  /** The watches that the server has yet to confirm. Its refusal does not name the watch. */
  #unconfirmed: number[] = [];
  #lastId = 0;
  #stream: Stream | null = null;
  #reopening: Stoppable | null = null;

  constructor(client: KvorumClient, listener: KeyListener) {
    this.#client = client;
    this.#listener = listener;
  }

  /** Reports the writes of a key after a revision. */
  add(name: string, revision: number): void {
    this.delete(name);
    const key = { name, id: ++this.#lastId, revision };
    this.#byName.set(name, key);
    this.#byId.set(key.id, key);
    if (this.#stream !== null) this.#send(this.#createRequestOf(key));
    else if (this.#reopening === null) this.#open();
  }

  /** Ends the watch of a key, if it has one. */
  delete(name: string): void {
    const key = this.#byName.get(name);
    if (key === undefined) return;
    this.#byName.delete(name);
    this.#byId.delete(key.id);
    if (this.#byId.size === 0) this.clear();
    else this.#send({ cancelRequest: { watchId: key.id } });
  }

  /** Ends all watches. */
  clear(): void {
    this.#byName.clear();
    this.#byId.clear();
    this.#close();
  }

  #close(): void {
    this.#reopening?.stop();
    this.#stream?.cancel();
    this.#reopening = this.#stream = null;
    this.#unconfirmed = [];
  }

  #open(): void {
    this.#close();
    const [first, ...others] = Array.from(this.#byId.values(), (it) => this.#createRequestOf(it));
    this.#follow(first, others);
  }

  #createRequestOf({ name, id: watchId, revision }: WatchedKey): WatchRequest {
    this.#unconfirmed.push(watchId);
    const fields = { key: latin1Bytes(name), watchId, startRevision: revision + 1 };
    return { createRequest: create(WatchCreateRequest, fields) };
  }

  #send(request: WatchRequest): void {
    try {
      this.#stream?.send(request);
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      // Over `fetch`, a stream takes requests only when it opens.
      this.#reopenSoon();
    }
  }

  #reopenSoon(): void {
    this.#reopening ??= this.#client.clock.after(REOPEN_MS, () => this.#open());
  }

  /** Never rejects. */
  async #follow(first: WatchRequest, others: readonly WatchRequest[]): Promise<void> {
    let stream: Stream | null = null;
    let mayResume = true;
    try {
      stream = this.#stream = this.#client.transport.open(WATCH.Watch, first);
      for (const request of others) stream.send(request);
      for (let response; (response = await stream.next()) !== null && this.#stream === stream;) {
        this.#onResponse(response);
      }
    } catch (error) {
      // After any other failure, the cache drops its keys. Its next read then reports the cause.
      mayResume = error instanceof KvorumError && error.retryable;
    }
    if (this.#stream !== stream) return;
    this.#close();
    if (mayResume) this.#reopenSoon();
    else for (const { name } of [...this.#byId.values()]) this.#lose(name);
  }

  #onResponse({ watchId, created, canceled, events }: WatchResponse): void {
    const key = this.#byId.get(created ? this.#unconfirmed.shift()! : watchId);
    if (key === undefined) return;
    if (canceled) return this.#lose(key.name);
    const last = events.at(-1);
    if (last === undefined) return;
    key.revision = last.kv!.modRevision;
    this.#listener.onWrite(key.name, key.revision);
  }

  #lose(name: string): void {
    this.delete(name);
    this.#listener.onLost(name);
  }
}
