import { assertEquals } from "@std/assert";
import { msSince } from "../../../src/base/clock_reading.ts";
import { SliceScheduler } from "../../../src/base/slice_scheduler.ts";
import { SeededPrng } from "../../../src/base/prng.ts";
import type { ClientStream, ClientTransport } from "../../../src/client/transport/transport.ts";
import { Copy } from "../../../src/host/read_replica/copy.ts";
import { Replicator } from "../../../src/host/read_replica/replicator.ts";
import { EVERY_KEY } from "../../../src/core/mvcc/key_set.ts";
import { create } from "../../../src/proto/codec.ts";
import { FEED, FeedOpened, FeedResponse } from "../../../src/proto/feed.ts";
import { ResponseHeader } from "../../../src/proto/header.ts";
import { Event, KeyValue, RangeResponse } from "../../../src/proto/kv.ts";
import { type ManualClock, TurningClock } from "../../support/manual_clock.ts";
import { turn } from "../../support/until.ts";

/** A stream that yields the given responses and then hangs until it is cancelled. */
class StallingStream implements ClientStream<object> {
  readonly #ended = Promise.withResolvers<null>();
  readonly #responses: object[];

  constructor(responses: object[]) {
    this.#responses = responses;
  }

  next(): Promise<object | null> {
    const response = this.#responses.shift();
    return response === undefined ? this.#ended.promise : Promise.resolve(response);
  }

  send(): void {}

  cancel(): void {
    this.#ended.resolve(null);
  }
}

function openingAt(revision: number, instance = 1): FeedResponse {
  const opened = create(FeedOpened, { spans: EVERY_KEY.spans, revision, instances: [instance] });
  return create(FeedResponse, { header: create(ResponseHeader), opened, revision });
}

function replicatorOf(
  clock: ManualClock,
  open: (rpc: unknown) => StallingStream,
  options = {},
): Replicator {
  const replicator = new Replicator({
    transport: { open } as unknown as ClientTransport,
    slices: new SliceScheduler(clock),
    prng: new SeededPrng(1),
    selection: [],
    ...options,
    onChange: () => {},
    onError: (error) => {
      throw error;
    },
  });
  replicator.start();
  return replicator;
}

Deno.test("Replicator.close() cancels a running load", async () => {
  const clock = new TurningClock();
  const replicator = replicatorOf(
    clock,
    (rpc) => new StallingStream(rpc === FEED.Follow ? [openingAt(7)] : []),
  );
  await turn();
  await replicator.close();
  assertEquals(clock.timers, 0);
});

Deno.test("Replicator.has() gives up a revision when the cluster is recreated", async () => {
  const clock = new TurningClock();
  const header = create(ResponseHeader);
  const feeds: StallingStream[] = [];
  const replicator = replicatorOf(clock, (rpc) => {
    if (rpc !== FEED.Follow) {
      return new StallingStream([{ rangeResponse: create(RangeResponse, { header }) }]);
    }
    const [instance, revision] = feeds.length === 0 ? [1, 7] : [2, 3];
    const live = create(FeedResponse, { revision, confirmedId: feeds.length + 1 });
    feeds.push(new StallingStream([openingAt(revision, instance), live]));
    return feeds[feeds.length - 1];
  });
  await turn();
  let isOver = false;
  const mark = replicator.mark(8);
  replicator.waitUntil(() => replicator.has(mark), 60_000).then(() => isOver = true);
  await turn();
  assertEquals([replicator.state, isOver], ["live", false]);
  feeds[0].cancel();
  await turn();
  clock.advance(1_000);
  await turn();
  assertEquals([replicator.state, replicator.copy?.revision, isOver], ["live", 3, true]);
  await replicator.close();
});

Deno.test("Replicator drops keys that its user may no longer read before it loads others", async () => {
  const clock = new TurningClock();
  const feeds: StallingStream[] = [];
  const replicator = replicatorOf(clock, (rpc) => {
    if (rpc !== FEED.Follow) {
      const rangeResponse = create(RangeResponse, { header: create(ResponseHeader) });
      // The second load never finishes.
      return new StallingStream(feeds.length === 1 ? [{ rangeResponse }] : []);
    }
    const opening = openingAt(7 + feeds.length);
    const [span] = opening.opened.spans;
    if (feeds.length > 0) opening.opened.spans = [{ ...span, key: Uint8Array.of(100) }];
    feeds.push(
      new StallingStream([opening, create(FeedResponse, { revision: 7, confirmedId: 100 })]),
    );
    return feeds[feeds.length - 1];
  });
  await turn();
  assertEquals(replicator.copy?.revision, 7);
  feeds[0].cancel();
  await turn();
  clock.advance(1_000);
  await turn();
  assertEquals([feeds.length, replicator.copy === null], [2, true]);
  await replicator.close();
});

Deno.test("Replicator.skipBackoff() ends the reconnect backoff", async () => {
  const clock = new TurningClock();
  let feeds = 0;
  const replicator = replicatorOf(clock, () => {
    feeds++;
    const broken = new StallingStream([]);
    broken.cancel();
    return broken;
  });
  for (let seconds = 0; seconds < 60; seconds++) {
    await turn();
    clock.advance(1_000);
  }
  await turn();
  const before = feeds;
  replicator.skipBackoff();
  await turn();
  assertEquals(feeds, before + 1);
  await replicator.close();
});

Deno.test("Replicator.silentMs keeps counting across reopened feeds", async () => {
  const clock = new TurningClock();
  const replicator = replicatorOf(clock, () => new StallingStream([]));
  for (let seconds = 0; seconds < 40; seconds++) {
    clock.advance(1_000);
    await turn();
  }
  assertEquals(replicator.silentMs, 40_000);
  await replicator.close();
});

Deno.test("Copy.apply() completes after the process was suspended", async () => {
  const clock = new TurningClock();
  const slices = new SliceScheduler(clock);
  const about = {
    keys: EVERY_KEY,
    header: create(ResponseHeader),
    instances: [],
    asOf: [0, 0] as const,
  };
  const copy = await Copy.of([], 1, 7, about, slices);
  const events = Array.from({ length: 5_000 }, (_, i) => {
    const key = new TextEncoder().encode(`${i}`);
    const revision = i + 2;
    const kv = create(KeyValue, {
      key,
      version: 1,
      createRevision: revision,
      modRevision: revision,
    });
    return create(Event, { kv });
  });
  const applying = copy.apply(events, 6_000, slices);
  clock.sleep(3_600_000);
  const end = applying.then(() => "whole", (error: Error) => error.name);
  for (let isOver = false; !isOver;) {
    clock.advance(1);
    isOver = await Promise.race([end.then(() => true), turn().then(() => false)]);
  }
  // Let the timer that lost the last race fire.
  await turn();
  assertEquals([await end, copy.revision, copy.store.keyCount], ["whole", 6_000, 5_000]);
});

Deno.test("Replicator does not date a loaded copy before the cluster confirms it", async () => {
  const clock = new TurningClock();
  const rangeResponse = create(RangeResponse, { header: create(ResponseHeader) });
  const replicator = replicatorOf(
    clock,
    (rpc) => new StallingStream([rpc === FEED.Follow ? openingAt(7) : { rangeResponse }]),
  );
  await turn();
  assertEquals([replicator.copy.revision, msSince(replicator.copy.asOf, clock)], [7, Infinity]);
  await replicator.close();
});

const SILENT_FEEDS = [
  { name: "lets a server hibernate", mayHibernate: true, feedCount: 1 },
  { name: "leaves any other silent server", mayHibernate: false, feedCount: 2 },
  {
    name: "wakes a server to keep to maxAgeMs",
    mayHibernate: true,
    maxAgeMs: 60_000,
    feedCount: 2,
  },
  { name: "leaves a server that does not wake", mayHibernate: true, confirms: true, feedCount: 2 },
];

for (const { name, mayHibernate, maxAgeMs, confirms, feedCount } of SILENT_FEEDS) {
  Deno.test(`Replicator ${name}`, async () => {
    const clock = new TurningClock();
    let feeds = 0;
    const replicator = replicatorOf(clock, (rpc) => {
      const rangeResponse = create(RangeResponse, { header: create(ResponseHeader) });
      if (rpc !== FEED.Follow) return new StallingStream([{ rangeResponse }]);
      const live = create(FeedResponse, { revision: 7, confirmedId: 1 });
      const responses = ++feeds === 1 ? [openingAt(7), live] : [];
      return Object.assign(new StallingStream(responses), { mayHibernate });
    }, { maxAgeMs });
    await turn();
    const { asOf } = replicator.copy;
    if (confirms) replicator.confirm();
    for (let seconds = 0; seconds < 20; seconds++) {
      clock.advance(1_000);
      await turn();
    }
    assertEquals([feeds, replicator.copy.asOf], [feedCount, asOf]);
    await replicator.close();
  });
}
