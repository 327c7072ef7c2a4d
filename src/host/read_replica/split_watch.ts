import { BaseStream } from "../../api/base_stream.ts";
import type { BidiStream } from "../../api/contract.ts";
import type { RpcError } from "../../base/rpc_error.ts";
import type { WatchRequest, WatchResponse } from "../../proto/watch.ts";

/** Forwarded watches without a client-chosen ID are numbered from here, clear of local IDs. */
const FIRST_REMOTE_ID = 2 ** 40;

type Watches = BidiStream<WatchRequest, WatchResponse>;

/** The two places that can serve a watch: the copy and the cluster. */
export interface WatchSides {
  /** Whether the copy can serve a watch. */
  isLocal(request: NonNullable<WatchRequest["createRequest"]>): boolean;
  openLocal(): Watches;
  openRemote(): Watches;
}

/**
 * One client's watch stream on a read replica. The copy serves watches of replicated keys; the
 * cluster serves all others, including those that start before the copy's history.
 */
export class SplitWatch extends BaseStream implements Watches {
  readonly #sides: WatchSides;
  #local: Watches | null = null;
  #remote: Watches | null = null;
  #nextRemoteId = FIRST_REMOTE_ID;
  /** The first side's response to a progress request, held until the other side responds. */
  #progress: { readonly side: Watches; readonly response: WatchResponse } | null = null;

  /** The watches that the client knows to be running, by ID. A side without any reports nothing. */
  readonly #running = new Map<Watches, Set<number>>();
  /** The number of each side's create requests that have no response yet. */
  readonly #creating = new Map<Watches, number>();
  /** The highest revision in the header of any response so far. */
  #newestRevision = 0;
  /** The side whose last response was a fragment with more to follow. */
  #fragmented: Watches | null = null;
  /** The side that sent the last response. The other goes first, so that neither is starved. */
  #last: Watches | null = null;

  constructor(sides: WatchSides) {
    super();
    this.#sides = sides;
  }

  override get ended(): boolean {
    return super.ended || this.#open.some((side) => side.ended);
  }

  override get failure(): RpcError | null {
    return super.failure ?? this.#open.find((side) => side.ended)?.failure ?? null;
  }

  get full(): boolean {
    return this.#open.some((side) => side.full);
  }

  get #open(): Watches[] {
    return [this.#local, this.#remote].filter((side) => side !== null);
  }

  send(request: WatchRequest): void {
    if (this.ended) return;
    const { createRequest } = request;
    if (createRequest === undefined) {
      if (request.progressRequest !== undefined) this.#progress = null;
      for (const side of this.#open) side.send(request);
    } else if (this.#sides.isLocal(createRequest)) {
      this.#create(this.#local ??= this.#sides.openLocal(), request);
    } else {
      const watchId = createRequest.watchId || this.#nextRemoteId++;
      this.#remote ??= this.#sides.openRemote();
      this.#create(this.#remote, { createRequest: { ...createRequest, watchId } });
    }
    this.wakeUp();
  }

  notifyProgress(): void {
    this.#local?.notifyProgress?.();
  }

  #create(side: Watches, request: WatchRequest): void {
    this.#creating.set(side, (this.#creating.get(side) ?? 0) + 1);
    side.send(request);
  }

  /**
   * The sides from which the next response may come. Safety: etcd's Go client discards another
   * watch's response between two fragments.
   */
  get #next(): Watches[] {
    if (this.#fragmented !== null) return [this.#fragmented];
    return this.#last === this.#local ? this.#open.reverse() : this.#open;
  }

  take(): WatchResponse | null {
    for (let response; (response = this.#takeAny()) !== null;) {
      const revision = revisionOf(response);
      // Safety: etcd's Go client resumes after a reported revision, so one that lies behind the
      // other side's events would repeat them. The client must then request progress again.
      if (isReport(response) && revision < this.#newestRevision) continue;
      this.#newestRevision = Math.max(this.#newestRevision, revision);
      return response;
    }
    return null;
  }

  #takeAny(): WatchResponse | null {
    const progress = this.#progress;
    if (progress !== null && this.#fragmented === null && !this.#hasOtherWatches(progress.side)) {
      this.#progress = null;
      return progress.response;
    }
    for (const side of this.#next) {
      for (let response; (response = side.take()) !== null;) {
        const whole = isReport(response)
          ? this.#mergeProgress(side, response)
          : this.#note(side, response);
        if (whole !== null) return whole;
      }
    }
    return null;
  }

  /** Records what a response tells the client about one of its watches. */
  #note(side: Watches, response: WatchResponse): WatchResponse {
    const { watchId, created, canceled, fragment } = response;
    this.#last = side;
    this.#fragmented = fragment ? side : null;
    if (created) this.#creating.set(side, this.#creating.get(side)! - 1);
    if (canceled) this.#running.get(side)?.delete(watchId);
    else if (created) {
      this.#running.set(side, (this.#running.get(side) ?? new Set()).add(watchId));
      // Safety: a held response says nothing about the history that the new watch has yet to send.
      if (this.#progress?.side === side) this.#progress = null;
    }
    return response;
  }

  #hasOtherWatches(side: Watches): boolean {
    const countOf = (other: Watches) =>
      this.#creating.get(other)! + (this.#running.get(other)?.size ?? 0);
    return this.#open.some((other) => other !== side && countOf(other) > 0);
  }

  /** Merges progress responses: the stream's progress is the lower revision of the two sides. */
  #mergeProgress(side: Watches, response: WatchResponse): WatchResponse | null {
    if (!this.#hasOtherWatches(side)) return response;
    const other = this.#progress;
    this.#progress = { side, response };
    if (other === null || other.side === side) return null;
    this.#progress = null;
    return revisionOf(other.response) < revisionOf(response) ? other.response : response;
  }

  readable(): Promise<void> {
    if (this.ended) return Promise.resolve();
    return new Promise((resolve) => {
      this.wake = resolve;
      for (const side of this.#next) side.readable().then(resolve);
    });
  }

  override async drained(): Promise<void> {
    if (!this.ended) await Promise.all(this.#open.map((side) => side.drained()));
  }

  release(failure: RpcError | null): void {
    for (const side of this.#open) side.end(failure);
  }
}

/** Whether it is the response to a progress request. */
function isReport({ watchId, created, canceled }: WatchResponse): boolean {
  return watchId === -1 && !created && !canceled;
}

function revisionOf({ header }: WatchResponse): number {
  return header?.revision ?? 0;
}
