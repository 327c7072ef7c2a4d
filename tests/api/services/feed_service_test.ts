import { assert, assertEquals, assertThrows } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import type { BidiStream } from "../../../src/api/contract.ts";
import { FEED_CONFIRM_MS } from "../../../src/api/services/feeds.ts";
import { createServices } from "../../../src/api/services/services.ts";
import { FEED_INTERVALS_MAX, FEEDS_MAX, WATCHED_KEYS_BYTES_MAX } from "../../../src/base/limits.ts";
import { RpcError } from "../../../src/base/rpc_error.ts";
import { create } from "../../../src/proto/codec.ts";
import {
  FeedOpenRequest,
  type FeedRequest,
  type FeedResponse,
  type KeySpan,
} from "../../../src/proto/feed.ts";
import { CompactionRequest, PutRequest } from "../../../src/proto/kv.ts";
import { Login } from "../../../src/proto/login.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { LocalMember } from "../../support/local_member.ts";
import { until } from "../../support/until.ts";
import { GuardedMember } from "../users.ts";
import { fullSizeTest } from "../../support/size.ts";

type Feed = BidiStream<FeedRequest, FeedResponse>;

const encoder = new TextEncoder();

function span(key: string, rangeEnd: string): KeySpan {
  return { key: encoder.encode(key), rangeEnd: encoder.encode(rangeEnd) };
}

function open(feed: Feed, fields: Partial<FeedOpenRequest> = {}): void {
  feed.send({ openRequest: create(FeedOpenRequest, fields) });
}

/** Waits for the next response. Returns null at the end. */
async function next(feed: Feed): Promise<FeedResponse | null> {
  while (!feed.ended) {
    const response = feed.take();
    if (response !== null) return response;
    await feed.readable();
  }
  return null;
}

/** The keys changed in a response. */
function keysOf(response: FeedResponse | null): string[] {
  return response!.events.map(({ kv }) => new TextDecoder().decode(kv!.key));
}

/** The spans of a feed, as text. */
function spansOf(response: FeedResponse | null): string[] {
  const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
  return response!.opened!.spans.map(({ key, rangeEnd }) => `${text(key)}-${text(rangeEnd)}`);
}

function setUp(clock?: ManualClock) {
  const member = new LocalMember(clock);
  const services = createServices(member);
  const put = (key: string, value = "") =>
    services.kv.put(
      create(PutRequest, { key: encoder.encode(key), value: encoder.encode(value) }),
      ANONYMOUS_CONTEXT,
    );
  return { member, services, put };
}

Deno.test("FeedService.follow() reports changes to the selected keys", async () => {
  const { services, put } = setUp();
  await put("a/1");
  const feed = services.feed.follow(ANONYMOUS_CONTEXT);
  open(feed, { spans: [span("a/", "a0"), span("c", "")] });
  const opened = await next(feed);
  assertEquals(opened?.opened?.revision, 2);
  assertEquals(opened?.header?.revision, 2);
  assertEquals(spansOf(opened), ["a/-a0", "c-c\0"]);
  assertEquals(feed.take(), null);
  const readable = feed.readable();
  await put("b");
  await put("a/2");
  await put("c");
  await readable;
  const changed: string[] = [];
  for (let revision = 0; revision < 5;) {
    const change = await next(feed);
    changed.push(...keysOf(change));
    revision = change!.revision;
  }
  assertEquals(changed, ["a/2", "c"]);
  feed.end();
  assert(feed.ended);
});

Deno.test("FeedService.follow() resumes after a revision if it can, and otherwise starts at the current one", async () => {
  const { member, services, put } = setUp();
  for (const key of ["a", "b", "c", "d"]) await put(key);
  const later = services.feed.follow(ANONYMOUS_CONTEXT);
  open(later, { afterRevision: 3 });
  assertEquals((await next(later))?.opened?.revision, 3);
  assertEquals(keysOf(await next(later)), ["c", "d"]);
  later.end();

  await services.kv.compact(create(CompactionRequest, { revision: 5 }), ANONYMOUS_CONTEXT);
  const late = services.feed.follow(ANONYMOUS_CONTEXT);
  open(late, { afterRevision: 3 });
  assertEquals((await next(late))?.opened?.revision, 5);
  late.end();

  // A future revision may only mean that this member lags, so it linearizes before deciding.
  const early = services.feed.follow(ANONYMOUS_CONTEXT);
  open(early, { afterRevision: 7 });
  assertEquals(early.take(), null);
  assertEquals(member.linearized, 1);
  assertEquals((await next(early))?.opened?.revision, 5);
  early.end();
});

Deno.test("FeedService.follow() reports a change that immediately follows a delivery", async () => {
  const clock = new ManualClock();
  const { services, put } = setUp(clock);
  const [first, second] = ["a", "b"].map((key) => {
    const feed = services.feed.follow(ANONYMOUS_CONTEXT);
    open(feed, { spans: [span(key, "")] });
    assertEquals(feed.take()?.opened?.revision, 1);
    assertEquals(feed.take(), null);
    return feed;
  });
  const readable = second.readable();
  const firstPut = put("a");
  clock.settle();
  // In the same tick, before any waiter for the delivery resumes.
  const secondPut = put("b");
  await Promise.all([firstPut, secondPut]);
  clock.settle();
  await readable;
  assertEquals(keysOf(second.take()), ["b"]);
  for (const feed of [first, second]) feed.end();
});

Deno.test("FeedService.follow() shares one read barrier among concurrent confirm requests", async () => {
  const { member, services, put } = setUp();
  const feeds = Array.from({ length: 5 }, () => services.feed.follow(ANONYMOUS_CONTEXT));
  for (const feed of feeds) {
    open(feed);
    await next(feed);
  }
  await put("a");
  member.linearized = 0;
  feeds.forEach((feed, i) => feed.send({ confirmRequest: { id: i + 1 } }));
  for (const [i, feed] of feeds.entries()) {
    assertEquals(keysOf(await next(feed)), ["a"]);
    const { confirmedId, revision } = (await next(feed))!;
    assertEquals([confirmedId, revision], [i + 1, 2]);
  }
  // The first barrier was already in flight when the other requests arrived.
  assertEquals(member.linearized, 2);
  const only = services.feed.follow(ANONYMOUS_CONTEXT);
  open(only, { afterRevision: 1, confirmId: 9 });
  assertEquals((await next(only))?.opened?.revision, 1);
  assertEquals(keysOf(await next(only)), ["a"]);
  assertEquals((await next(only))?.confirmedId, 9);
  for (const feed of [...feeds, only]) feed.end();
});

Deno.test("FeedService.follow() periodically confirms that nothing has changed", async () => {
  const clock = new ManualClock();
  const { member, services } = setUp(clock);
  const feed = services.feed.follow(ANONYMOUS_CONTEXT);
  open(feed);
  await next(feed);
  assertEquals(feed.take(), null);
  clock.advance(FEED_CONFIRM_MS);
  let mark: FeedResponse | null = null;
  await clock.settleUntil(() => (mark = feed.take()) !== null);
  mark = mark as FeedResponse | null;
  assertEquals([mark?.revision, mark?.events, mark?.confirmedId], [1, [], 0]);

  const demanding = services.feed.follow({ ...ANONYMOUS_CONTEXT, requireLeader: true });
  open(demanding);
  await next(demanding);
  member.state.refusal = new MemberError("timed out", "no quorum");
  const last = next(demanding);
  clock.advance(FEED_CONFIRM_MS);
  assertEquals(await last, null);
  assertEquals(demanding.failure?.message, "etcdserver: no leader");
  assert(!feed.ended);
  assertEquals(clock.timers, 1);
  feed.end();
  assertEquals(clock.timers, 0);
});

Deno.test("FeedService.follow() limits a feed to readable keys, and ends it when permissions change", async () => {
  const member = await GuardedMember.with({
    ann: [["READ", "a", "c"], ["READ", "d", "e"]],
    bob: [["WRITE", "a", "z"]],
  });
  const { feed: service } = member.services;
  const feed = service.follow(member.as("ann"));
  open(feed, { spans: [span("b", "dd")] });
  assertEquals(spansOf(await next(feed)), ["b-c", "d-dd"]);
  const all = service.follow(member.as("ann"));
  open(all);
  assertEquals(spansOf(await next(all)), ["a-c", "d-e"]);
  const root = service.follow(member.as("root"));
  open(root);
  assertEquals(spansOf(await next(root)), ["\0-\0"]);

  const end = next(all);
  await member.grant("ann", ["READ", "x"]);
  assertEquals(await end, null);
  assertEquals(all.failure?.message, "kvorum: the caller's read permissions have changed");
  assertEquals(feed.take(), null);
  assert(!feed.ended, "the selected keys are unaffected");
  await member.change({ userRevokeRole: { name: "ann", role: "ann" } });
  assertEquals(feed.take(), null);
  assertEquals(feed.failure?.message, "etcdserver: permission denied");

  for (
    const [context, text] of [
      [member.as("bob"), "etcdserver: permission denied"],
      [ANONYMOUS_CONTEXT, "etcdserver: user name is empty"],
    ] as const
  ) {
    const refused = service.follow(context);
    open(refused);
    assertEquals(await next(refused), null);
    assertEquals(refused.failure?.message, text);
  }
  root.end();
});

Deno.test("FeedService.follow() rejects invalid requests and too many spans", async () => {
  const { services } = setUp();
  const spans = Array.from({ length: FEED_INTERVALS_MAX + 1 }, (_, i) => span(`${i}`, ""));
  const bad: FeedRequest[] = [
    {},
    { confirmRequest: { id: 1 } },
    { openRequest: create(FeedOpenRequest, { spans: [span("b", "a")] }) },
    { openRequest: create(FeedOpenRequest, { spans }) },
  ];
  for (const request of bad) {
    const feed = services.feed.follow(ANONYMOUS_CONTEXT);
    feed.send(request);
    assertEquals(await next(feed), null);
    assert(feed.failure?.message.startsWith("kvorum: "));
  }
  const twice = services.feed.follow(ANONYMOUS_CONTEXT);
  open(twice);
  open(twice);
  assert(twice.ended);
});

Deno.test("Services.close() ends all feeds", async () => {
  const { services, member } = setUp();
  const feed = services.feed.follow(ANONYMOUS_CONTEXT);
  open(feed);
  await next(feed);
  const last = next(feed);
  services.close();
  assertEquals(await last, null);
  assertEquals(feed.failure?.message, "etcdserver: server stopped");
  assertThrows(() => services.feed.follow(ANONYMOUS_CONTEXT), RpcError, "server stopped");
  assertEquals(member.machine.store.listeners, [member.machine.watches]);
});

Deno.test("FeedService.rights() reports the caller's permissions", async () => {
  const member = await GuardedMember.with({ ann: [["READ", "a", "c"]] });
  const { feed } = member.services;
  const ann = await feed.rights({}, member.as("ann"));
  assertEquals(
    [ann.enabled, ann.name, ann.isRoot, ann.permissions.length],
    [true, "ann", false, 1],
  );
  const root = await feed.rights({}, member.as("root"));
  assertEquals([root.name, root.isRoot], ["root", true]);
  const anonymous = await feed.rights({}, ANONYMOUS_CONTEXT);
  assertEquals([anonymous.enabled, anonymous.name, anonymous.permissions], [true, "", []]);
});

fullSizeTest(
  "FeedService rejects feeds once the selected keys reach the server's memory limit",
  async () => {
    const { feed } = setUp().services;
    const key = new Uint8Array(1_048_576).fill(97);
    const begin = async () => {
      const call = feed.follow(ANONYMOUS_CONTEXT);
      open(call, { spans: [{ key, rangeEnd: Uint8Array.of(98) }] });
      return await next(call) === null ? call.failure?.message : call;
    };
    const calls: unknown[] = [];
    while (typeof calls.at(-1) !== "string") calls.push(await begin());
    assertEquals(
      calls.pop(),
      "kvorum: the limit of 134217728 bytes of selected keys per server is reached: too many requests",
    );
    assertEquals(calls.length, WATCHED_KEYS_BYTES_MAX / key.length - 1);
    for (const call of calls) (call as Feed).end();
    const last = await begin();
    assert(typeof last === "object");
    last.end();
  },
);

Deno.test("FeedService admits a permitted reader however many anonymous feeds are idle", async () => {
  const member = await GuardedMember.with({ ann: [["READ", "a"]], eve: [] });
  const { feed } = member.services;
  const anonymous = { caller: Login.Anonymous, requireLeader: false };
  const silent = Array.from({ length: FEEDS_MAX }, () => feed.follow(anonymous));
  const [eve, ann] = ["eve", "ann"].map((name) => feed.follow(member.as(name)));
  for (const one of [eve, ann]) open(one);
  assertEquals((await next(ann))?.opened?.spans.length, 1);
  await until(() => eve.ended);
  for (const one of [ann, ...silent]) one.end();
});

Deno.test("FeedService.follow() confirms a request only by a read barrier that began after it", async () => {
  const { member, services } = setUp();
  const feeds = [0, 1].map(() => services.feed.follow(ANONYMOUS_CONTEXT));
  for (const feed of feeds) {
    open(feed);
    await next(feed);
  }
  const barriers: (() => void)[] = [];
  member.linearize = () => new Promise<void>((resolve) => barriers.push(resolve));
  feeds.forEach((feed, i) => feed.send({ confirmRequest: { id: i + 1 } }));
  barriers[0]();
  assertEquals((await next(feeds[0]))?.confirmedId, 1);
  assertEquals(feeds[1].take(), null);
  barriers[1]();
  assertEquals((await next(feeds[1]))?.confirmedId, 2);
  for (const feed of feeds) feed.end();
});
