import { assertEquals, assertLess } from "@std/assert";
import { equalBytes } from "../../../src/base/bytes.ts";
import { PEER_MESSAGE_BYTES_MAX } from "../../../src/base/limits.ts";
import { configurationOf } from "../../../src/core/raft/configuration.ts";
import type { SnapshotMessage } from "../../../src/core/raft/message.ts";
import type { Segment } from "../../../src/core/raft/snapshot.ts";
import {
  type FetchedSnapshot,
  SnapshotFetch,
} from "../../../src/backend/member/snapshots/snapshot_fetch.ts";
import { SnapshotSource } from "../../../src/backend/member/snapshots/snapshot_source.ts";
import { peerMessageBytesMax } from "../../../src/net/peer/peer_codec.ts";
import type { PeerMessage } from "../../../src/net/peer/peer_message.ts";

const configuration = configurationOf([1n, 2n]);
const offer = (index: number): SnapshotMessage => ({
  type: "snapshot",
  from: 1n,
  to: 2n,
  term: 3,
  snapshot: { index, term: 3, configuration },
});

Deno.test("SnapshotFetch stops once complete, and accepts the same leader's next offer", () => {
  const sent: PeerMessage[] = [];
  const fetch = new SnapshotFetch((_, messages) => sent.push(...messages));
  const bytes = Uint8Array.of(1, 2, 3);
  const segments = [{ id: "a", byteLength: 3 }];
  fetch.offer(offer(10), 0);
  const manifest = { ...offer(10).snapshot, header: bytes, segments };
  fetch.onManifest(1n, { type: "manifestAnswer", index: 10, manifest }, () => [], 0);
  const chunk = { type: "chunkAnswer", index: 10, segmentId: "a", offset: 0, bytes } as const;
  assertEquals(fetch.onChunk(1n, chunk, 0)?.segments, [{ ...segments[0], bytes }]);
  assertEquals(fetch.isActive, false);
  fetch.tick(5_000, 0);
  assertEquals(sent.map(({ type }) => type), ["manifestRequest", "chunkRequest"]);
  fetch.offer(offer(20), 5_000);
  assertEquals(sent.at(-1), { type: "manifestRequest", index: 20 });
  // The segments of a completed snapshot are not kept.
  const next = { ...manifest, ...offer(20).snapshot };
  fetch.onManifest(1n, { type: "manifestAnswer", index: 20, manifest: next }, () => [], 5_000);
  assertEquals(sent.at(-1)?.type, "chunkRequest");
});

/** Member 2 as the fetching side. `sent` records its requests. */
class Fixture {
  sent: string[] = [];
  readonly fetch = new SnapshotFetch((to, [message]) => {
    const place = message.type === "chunkRequest" ? ` ${message.segmentId}@${message.offset}` : "";
    const index = "index" in message ? message.index : "";
    this.sent.push(`${to}: ${message.type} ${index}${place}`);
  });

  offer(index: number, from = 1n, term = 3, nowMs = 0): void {
    this.fetch.offer({ ...offer(index), from, term }, nowMs);
  }

  /** Delivers a manifest with segments of these lengths. */
  manifest(
    index: number,
    lengths: Record<string, number>,
    from = 1n,
    local: Segment[] = [],
    nowMs = 0,
  ) {
    const segments = Object.entries(lengths).map(([id, byteLength]) => ({ id, byteLength }));
    const manifest = { ...offer(index).snapshot, header: new Uint8Array(), segments };
    return this.fetch.onManifest(
      from,
      { type: "manifestAnswer", index, manifest },
      () => local,
      nowMs,
    );
  }

  /** Delivers a chunk. Returns the segment IDs once the snapshot is complete. */
  chunk(
    segmentId: string,
    offset: number,
    byteLength: number | null,
    nowMs = 0,
    from = 1n,
    index = 10,
  ) {
    const bytes = byteLength === null ? null : new Uint8Array(byteLength);
    const response = { type: "chunkAnswer", index, segmentId, offset, bytes } as const;
    return this.fetch.onChunk(from, response, nowMs)?.segments.map(({ id }) => id) ?? null;
  }

  /** The requests since the last call. */
  requested(): string[] {
    return this.sent.splice(0);
  }

  /** Ticks at `nowMs`, and returns the requests. */
  tick(nowMs: number): string[] {
    this.fetch.tick(nowMs, 0);
    return this.requested();
  }
}

Deno.test("SnapshotFetch requests four segments at first, chunk by chunk, and skips those it has", () => {
  const fixture = new Fixture();
  fixture.offer(10);
  const local = { id: "l", byteLength: 9, bytes: new Uint8Array(9) };
  fixture.manifest(10, { a: 3, b: 1, l: 9, c: 1, d: 1, e: 1 }, 1n, [local]);
  const request = (id: string, offset = 0) => `1: chunkRequest 10 ${id}@${offset}`;
  assertEquals(fixture.requested().slice(1), [
    request("a"),
    request("b"),
    request("c"),
    request("d"),
  ]);
  assertEquals([fixture.manifest(10, { a: 3, z: 1 }), fixture.requested()], [null, []]);
  assertEquals(fixture.chunk("a", 0, 2), null);
  assertEquals(fixture.requested(), [request("a", 2), request("e")]);
  // A duplicate, and a chunk from another member.
  assertEquals(
    [fixture.chunk("a", 0, 2), fixture.chunk("a", 2, 1, 0, 3n), fixture.requested()],
    [null, null, []],
  );
  assertEquals([fixture.chunk("a", 2, 1), fixture.requested()], [null, []]);
  for (const id of ["b", "d", "e"]) assertEquals(fixture.chunk(id, 0, 1), null);
  assertEquals(fixture.chunk("c", 0, 1), ["a", "b", "l", "c", "d", "e"]);
  assertEquals([fixture.requested(), fixture.fetch.isActive], [[], false]);
});

Deno.test("SnapshotFetch widens its window while chunks arrive quickly, and narrows it after", () => {
  const fixture = new Fixture();
  fixture.offer(10);
  fixture.requested();
  fixture.manifest(10, Object.fromEntries(Array.from({ length: 200 }, (_, id) => [id, 1])));
  let receivedCount = 0;
  const windows = [100, 200, 300, 400, 1_400, 2_400].map((nowMs) => {
    for (const _ of fixture.requested()) fixture.chunk(`${receivedCount++}`, 0, 1, nowMs);
    return fixture.sent.length;
  });
  assertEquals(windows, [8, 16, 32, 32, 4, 4]);
});

Deno.test("SnapshotFetch resends a request once a later probe has returned", () => {
  const fixture = new Fixture();
  const probe = (number: number) => `1: chunkRequest 10 @${number}`;
  const request = (id: string, offset = 0) => `1: chunkRequest 10 ${id}@${offset}`;
  /** Returns a probe, and lists the requests that this triggers. */
  const received = (number: number) => {
    assertEquals([fixture.chunk("", number, null), fixture.fetch.isActive], [null, true]);
    return fixture.requested();
  };
  fixture.offer(10);
  assertEquals(fixture.requested(), ["1: manifestRequest 10"]);
  assertEquals([499, 500, 999, 1_000].map(fixture.tick, fixture), [[], [probe(1)], [], [probe(2)]]);
  assertEquals(received(1), ["1: manifestRequest 10"]);
  assertEquals(received(2), [], "the request was resent after this probe");
  fixture.manifest(10, { a: 3, b: 1 });
  assertEquals(fixture.requested(), [request("a"), request("b")]);
  assertEquals([fixture.tick(1_500), fixture.chunk("a", 0, 1)], [[probe(3)], null]);
  assertEquals(
    [fixture.requested(), received(3), received(3)],
    [[request("a", 1)], [request("b")], []],
  );
  assertEquals([fixture.tick(2_000), received(4)], [[probe(4)], [request("a", 1), request("b")]]);
});

Deno.test("SnapshotFetch abandons a transfer after five minutes of silence", () => {
  const fixture = new Fixture();
  fixture.offer(10);
  fixture.manifest(10, { a: 3 }, 1n, [], 1_000);
  fixture.tick(300_999);
  assertEquals(fixture.fetch.isActive, true);
  fixture.chunk("", 0, null, 301_000);
  // The same leader's repeated offer does not restart the transfer.
  fixture.requested();
  fixture.offer(12, 1n, 3, 310_000);
  assertEquals([fixture.requested(), fixture.fetch.isActive], [[], true]);
  fixture.tick(600_999);
  assertEquals(fixture.fetch.isActive, true);
  assertEquals([fixture.tick(601_000), fixture.fetch.isActive], [[], false]);
  fixture.offer(12, 1n, 3, 602_000);
  assertEquals([fixture.requested(), fixture.tick(602_100)], [["1: manifestRequest 12"], []]);
  assertEquals(fixture.fetch.isActive, true);
});

Deno.test("SnapshotFetch switches to a newer leader, and keeps the segments already fetched", () => {
  const fixture = new Fixture();
  fixture.offer(10);
  fixture.manifest(10, { a: 1, b: 1 });
  fixture.chunk("a", 0, 1);
  fixture.requested();
  fixture.offer(11, 3n, 2);
  assertEquals(fixture.requested(), []);
  fixture.offer(11, 3n, 4);
  assertEquals(fixture.requested(), ["3: manifestRequest 11"]);
  assertEquals([fixture.manifest(11, { c: 1 }), fixture.requested()], [null, []]);
  fixture.manifest(11, { a: 1, c: 1 }, 3n);
  assertEquals(fixture.requested(), ["3: chunkRequest 11 c@0"]);
  assertEquals(fixture.chunk("c", 0, 1, 0, 3n, 11), ["a", "c"]);
});

Deno.test("SnapshotFetch drops its segments once the log has reached the snapshot's index", () => {
  const fixture = new Fixture();
  fixture.offer(10);
  fixture.manifest(10, { a: 1, b: 1 });
  fixture.chunk("a", 0, 1);
  fixture.fetch.tick(0, 9);
  assertEquals(fixture.fetch.isActive, true);
  fixture.fetch.tick(0, 10);
  assertEquals(fixture.fetch.isActive, false);
  fixture.offer(12);
  fixture.requested();
  fixture.manifest(12, { a: 1 });
  assertEquals(fixture.requested(), ["1: chunkRequest 12 a@0"]);
});

Deno.test("SnapshotFetch abandons a snapshot that the leader has released or that is invalid", () => {
  const ends: ((fixture: Fixture) => unknown)[] = [
    (fixture) => fixture.chunk("a", 0, null),
    (fixture) => fixture.chunk("a", 0, 0),
    (fixture) => fixture.chunk("a", 0, 4),
  ];
  for (const end of ends) {
    const fixture = new Fixture();
    fixture.offer(10);
    fixture.manifest(10, { a: 3 });
    assertEquals([end(fixture), fixture.fetch.isActive], [null, false]);
  }
  const fixture = new Fixture();
  fixture.offer(10);
  assertEquals([fixture.manifest(10, { a: 2 ** 40 }), fixture.fetch.isActive], [null, false]);
  fixture.offer(10);
  fixture.fetch.onManifest(1n, { type: "manifestAnswer", index: 10, manifest: null }, () => [], 0);
  assertEquals(fixture.fetch.isActive, false);
});

Deno.test("SnapshotFetch requests nothing twice on a slow link", () => {
  const segments = Array.from({ length: 8 }, (_, i) => {
    const bytes = new Uint8Array(1_048_576);
    return { id: `${i}`, byteLength: bytes.length, bytes };
  });
  const source = new SnapshotSource();
  source.pin(offer(10).snapshot, { header: new Uint8Array(4 * 1_048_576), segments }, 0);
  // The leader's responses arrive in order, at 1 Mbit/s.
  const line: { message: PeerMessage; leftMs: number }[] = [];
  let nowMs = 0;
  const fetch = new SnapshotFetch((_, [request]) => {
    if (request.type === "manifestRequest") {
      const message = source.manifest(request.index, nowMs);
      line.push({ message, leftMs: (message.manifest?.header.length ?? 0) / 125 });
    } else if (request.type === "chunkRequest") {
      const message = source.chunk(request, nowMs);
      line.push({ message, leftMs: (message.bytes?.length ?? 0) / 125 });
    }
  });
  fetch.offer(offer(10), 0);
  let isDone = false;
  for (; !isDone && nowMs < 115_000; nowMs += 25) {
    fetch.tick(nowMs, 0);
    if (!fetch.isActive) fetch.offer(offer(10), nowMs);
    if (line.length === 0 || (line[0].leftMs -= 25) > 0) continue;
    const { message } = line.shift()!;
    isDone = message.type === "manifestAnswer"
      ? fetch.onManifest(1n, message, () => [], nowMs) !== null
      : message.type === "chunkAnswer" && fetch.onChunk(1n, message, nowMs) !== null;
  }
  assertEquals(isDone, true, "a transfer without duplicates takes 101 seconds");
});

Deno.test("SnapshotFetch transfers a header that is longer than a message", () => {
  // The header size of two million leases.
  const header = new Uint8Array(34 * 1_048_576);
  for (let i = 0; i < 34; i++) header[i * 1_048_576] = i;
  const bytes = Uint8Array.of(1, 2, 3);
  const source = new SnapshotSource();
  source.pin(
    offer(10).snapshot,
    { header, segments: [{ id: "a", byteLength: 3, bytes }] },
    0,
  );
  const responses: PeerMessage[] = [];
  const fetch = new SnapshotFetch((_, [request]) => {
    if (request.type === "manifestRequest") responses.push(source.manifest(request.index, 0));
    else if (request.type === "chunkRequest") responses.push(source.chunk(request, 0));
  });
  fetch.offer(offer(10), 0);
  let fetched: FetchedSnapshot | null = null;
  while (fetched === null) {
    const response = responses.shift() as PeerMessage;
    assertLess(peerMessageBytesMax(response), PEER_MESSAGE_BYTES_MAX);
    if (response.type === "manifestAnswer") fetched = fetch.onManifest(1n, response, () => [], 0);
    else if (response.type === "chunkAnswer") fetched = fetch.onChunk(1n, response, 0);
  }
  const { manifest, segments } = fetched;
  assertEquals(equalBytes(manifest.header, header), true);
  assertEquals(
    [manifest.segments, segments],
    [[{ id: "a", byteLength: 3 }], [{ id: "a", byteLength: 3, bytes }]],
  );
});
