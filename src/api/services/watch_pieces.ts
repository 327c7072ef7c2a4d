/** Splits a watch's large response into several. */
import { RESPONSE_BYTES } from "../../core/mvcc/watch/watch_history.ts";
import type { Event, KeyValue } from "../../proto/kv.ts";
import { isStored } from "../../proto/stored_message.ts";
import type { WatchResponse } from "../../proto/watch.ts";

/** An upper bound on an event's encoded size, excluding its keys and values. */
const EVENT_OVERHEAD_BYTES = 96;

/**
 * Splits a response into fragments of about `bytesMax` bytes; all but the last have `fragment` set.
 * A single event is never split. Ref: etcd v3rpc/watch.go, sendFragments.
 */
export function fragmentsOf(response: WatchResponse, bytesMax: number): WatchResponse[] {
  const pieces: Event[][] = [];
  let piece: Event[] = [];
  let byteLength = 0;
  for (const event of response.events) {
    const addedBytes = bytesOf(event);
    if (piece.length > 0 && byteLength + addedBytes >= bytesMax) {
      pieces.push(piece);
      piece = [];
      byteLength = 0;
    }
    piece.push(event);
    byteLength += addedBytes;
  }
  if (pieces.length === 0) return [response];
  pieces.push(piece);
  return pieces.map((events, i) => ({ ...response, events, fragment: i < pieces.length - 1 }));
}

function bytesOf({ kv, prevKv }: Event): number {
  return EVENT_OVERHEAD_BYTES + bytesOfKeyValue(kv) + bytesOfKeyValue(prevKv);
}

function bytesOfKeyValue(kv: KeyValue | undefined): number {
  if (kv === undefined) return 0;
  return isStored(kv) ? kv.fieldsBytes : kv.key.length + kv.value.length;
}

/**
 * Splits a batch of history between revisions, into responses of about {@linkcode RESPONSE_BYTES}.
 * The client can then decode one response while the server encodes the next.
 */
export function splitBetweenRevisions(response: WatchResponse): WatchResponse[] {
  const { header, events } = response;
  const pieces: WatchResponse[] = [];
  let start = 0;
  let byteLength = 0;
  for (let end = 1; end < events.length; end++) {
    byteLength += bytesOf(events[end - 1]);
    if (byteLength < RESPONSE_BYTES) continue;
    const revision = events[end - 1].kv!.modRevision;
    if (events[end].kv!.modRevision === revision) continue;
    // Safety: some clients resume after the header's revision, so it must not cover a later piece.
    pieces.push({
      ...response,
      header: { ...header!, revision },
      events: events.slice(start, end),
    });
    start = end;
    byteLength = 0;
  }
  pieces.push({ ...response, events: events.slice(start) });
  return pieces;
}
