import { assertEquals } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { DownstreamFeeds } from "../../../src/host/read_replica/downstream_feeds.ts";
import type { Replicator } from "../../../src/host/read_replica/replicator.ts";
import { SliceScheduler } from "../../../src/base/slice_scheduler.ts";
import { EVERY_KEY } from "../../../src/core/mvcc/key_set.ts";
import { MvccStore } from "../../../src/core/mvcc/store.ts";
import { create } from "../../../src/proto/codec.ts";
import { FeedOpenRequest } from "../../../src/proto/feed.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** Opens a feed that asks for a confirmation, whose two upstream checks the test resolves. */
function confirmingFeed() {
  const clock = new ManualClock();
  const [data, rights] = [Promise.withResolvers<boolean>(), Promise.withResolvers<void>()];
  const copy = {
    keys: EVERY_KEY,
    store: new MvccStore(),
    beganAt: 0,
    instances: [],
    readers: new Set(),
    headerAt: (revision: number) => ({
      clusterId: 1n,
      memberId: 1n,
      revision,
      raftTerm: 1,
      leaderId: 1n,
    }),
  };
  const replicator = { copy, slices: new SliceScheduler(clock), confirm: () => data.promise };
  const feeds = new DownstreamFeeds(replicator as unknown as Replicator, {
    isEnabled: false,
    version: 0,
    confirm: () => rights.promise,
    rightsOf: () => ({ readable: EVERY_KEY }),
  });
  const request = { openRequest: create(FeedOpenRequest, { confirmId: 7 }) };
  const feed = feeds.follow(request, ANONYMOUS_CONTEXT)!;
  feed.send(request);
  const isConfirmed = async () => {
    for (let turn = 0; turn < 20; turn++) {
      await undefined;
      clock.advance(1);
      if (feed.take()?.confirmedId === 7) return true;
    }
    return false;
  };
  return { data, rights, isConfirmed, [Symbol.dispose]: () => feeds.close() };
}

Deno.test("DownstreamFeeds confirms a feed only after refreshing permissions", async () => {
  using feed = confirmingFeed();
  feed.data.resolve(true);
  assertEquals(await feed.isConfirmed(), false);
  feed.rights.resolve();
  assertEquals(await feed.isConfirmed(), true);
});

Deno.test("DownstreamFeeds does not confirm a feed that its upstream has not confirmed", async () => {
  using feed = confirmingFeed();
  feed.data.resolve(false);
  feed.rights.resolve();
  assertEquals(await feed.isConfirmed(), false);
});
