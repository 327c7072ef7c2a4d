import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { checkTxnRequest } from "../../../src/core/mvcc/check_request.ts";
import type { Event } from "../../../src/core/mvcc/results.ts";
import { MvccStore } from "../../../src/core/mvcc/store.ts";
import { executeDeleteRange, executePut, executeTxn } from "../../../src/core/mvcc/txn.ts";
import { WatchHub } from "../../../src/core/mvcc/watch/watch_hub.ts";
import type { WatchStream } from "../../../src/core/mvcc/watch/watch_stream.ts";
import { KvModel } from "../../simulator/model/kv_model.ts";
import { type Action, action, LEASES, placed, watch } from "./arbitraries.ts";
import type { WatchCreateRequest } from "../../../src/proto/watch.ts";
import { plainKeyValue } from "../state_machine/plain_result.ts";
import { sized } from "../../support/size.ts";

/**
 * Checks etcd's watch guarantees against the reference model. Whatever the consumer does, each
 * watcher receives all changes to its keys from its start revision (Reliable), once (Unique), in
 * order (Ordered) and in whole revisions (Atomic), and progress never overtakes events
 * (Bookmarkable).
 */

type WatchAction =
  | Action
  | { do: "watch"; stream: number; request: WatchCreateRequest }
  | { do: "cancel"; stream: number; watchId: number }
  | { do: "take"; stream: number; count: number }
  | { do: "progress"; stream: number }
  | { do: "tick"; stream: number }
  | { do: "flood"; count: number; spacing: number }
  | { do: "deliver"; units: number };

const stream = fc.constantFrom(0, 1);
const watchAction: fc.Arbitrary<WatchAction> = fc.oneof(
  { weight: 12, arbitrary: action.filter((action) => action.do !== "range") },
  {
    weight: 4,
    arbitrary: fc.record({ do: fc.constant("watch" as const), stream, request: watch }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant("cancel" as const),
      stream,
      watchId: fc.integer({ min: 0, max: 4 }),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant("take" as const),
      stream,
      count: fc.integer({ min: 1, max: 100 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant("progress" as const), stream }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant("tick" as const), stream }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant("flood" as const),
      count: fc.constantFrom(20, 140, 300, 1_100),
      // With few of the watched keys, the watchers that are behind need a shared scan.
      spacing: fc.constantFrom(1, 1, 100, 400),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant("deliver" as const),
      units: fc.integer({ min: 1, max: 100 }),
    }),
  },
);

function plain({ type, kv, prevKv }: Event): Event {
  const event = { type, kv: plainKeyValue(kv) };
  return prevKv === undefined ? event : { ...event, prevKv: plainKeyValue(prevKv) };
}

/** One watcher's request and what it has received. */
interface Seen {
  readonly request: WatchCreateRequest;
  readonly from: number;
  readonly events: Event[];
  ended: "" | "canceled" | "compacted";
  /** Whether the client has canceled it, which may drop queued events. */
  cancelRequested: boolean;
  lastRevision: number;
  /** Whether its "created" response has arrived. A progress response covers only such watchers. */
  announced: boolean;
}

class Consumer {
  readonly seen = new Map<number, Seen>();
  readonly stream: WatchStream;
  readonly #model: KvModel;
  readonly #hub: WatchHub;
  notified = false;

  constructor(hub: WatchHub, model: KvModel) {
    this.#model = model;
    this.#hub = hub;
    this.stream = hub.openStream(() => this.notified = true);
  }

  watch(request: WatchCreateRequest): void {
    const { revision } = this.#model;
    const id = this.stream.create(request);
    const from = request.startRevision === 0 ? revision + 1 : request.startRevision;
    const seen: Seen = {
      request,
      from,
      events: [],
      ended: "",
      cancelRequested: false,
      lastRevision: 0,
      announced: false,
    };
    if (id >= 0) this.seen.set(id, seen);
  }

  cancel(watchId: number): void {
    const seen = this.seen.get(watchId);
    this.stream.cancel(watchId);
    if (seen !== undefined) seen.cancelRequested = true;
  }

  take(): boolean {
    const response = this.stream.take({ targetBytes: 2_000, fragmentBytes: Infinity });
    if (response === null) {
      this.#hub.backlog.step({ units: 50 });
      return this.stream.ready;
    }
    const { watchId, revision, events } = response;
    assertEquals(response.created && events.length > 0, false);
    if (watchId < 0) {
      if (!response.created) this.#checkProgress(revision, [...this.seen.values()]);
      return true;
    }
    const seen = this.seen.get(watchId)!;
    if (seen.ended === "compacted" && seen.cancelRequested) {
      assert(
        response.canceled,
        "a cancel request gets a response even after compaction ended the watch",
      );
      return true;
    }
    assertEquals(seen.ended, "", "nothing comes after the end");
    if (response.canceled) {
      seen.ended = response.compactRevision > 0 ? "compacted" : "canceled";
      if (response.compactRevision > 0) assertEquals(revision, 0);
      return true;
    }
    if (response.created) {
      seen.announced = true;
      return true;
    }
    assert(seen.announced, "the created response comes first");
    if (events.length === 0) this.#checkProgress(revision, [seen]);
    else this.#checkOrder(seen, revision, events);
    return true;
  }

  #checkOrder(seen: Seen, revision: number, events: readonly Event[]): void {
    const first = events[0].kv.modRevision;
    const last = events[events.length - 1].kv.modRevision;
    assert(first > seen.lastRevision, "a revision is never split or repeated");
    assert(revision >= last);
    seen.lastRevision = last;
    seen.events.push(...events.map(plain));
    // Some clients resume after the header's revision.
    this.#checkProgress(revision, [seen]);
  }

  #checkProgress(revision: number, watchers: Seen[]): void {
    for (const seen of watchers) {
      if (!seen.announced || seen.ended !== "" || seen.cancelRequested) continue;
      const due = this.#expected(seen).filter(({ kv }) => kv.modRevision <= revision);
      assertEquals(seen.events.filter(({ kv }) => kv.modRevision <= revision), due);
      seen.lastRevision = Math.max(seen.lastRevision, revision);
    }
  }

  #expected({ from, request }: Seen): Event[] {
    return this.#model.eventsSince(from, request);
  }

  /** Drains the stream and compares the received events with the model's. */
  finish(): void {
    while (this.take());
    for (const seen of this.seen.values()) {
      const expected = this.#expected(seen);
      if (seen.ended === "") assertEquals(seen.events, expected);
      else assertEquals(seen.events, expected.slice(0, seen.events.length));
      if (seen.ended === "compacted") assert(seen.lastRevision < this.#model.compactRevision);
    }
  }
}

function leaseExists(lease: bigint): boolean {
  return LEASES.includes(lease);
}

/**
 * `prevKv` is omitted if it was compacted when the event was read. The model does not know that
 * moment, so histories with compaction do not request it.
 */
function withoutPrevKv(action: WatchAction): WatchAction {
  if (action.do !== "watch") return action;
  return { ...action, request: { ...action.request, prevKv: false } };
}

function isStoreAction(action: WatchAction): action is Action {
  return !["watch", "cancel", "take", "progress", "tick", "flood", "deliver"].includes(action.do);
}

/**
 * @param watchersAtOnceMax Watchers beyond this number are served late.
 * @param gatheredEventsMax Commits with more events than this are read from history.
 * @param matchAtOnceUnits Larger commits are matched late.
 */
function run(
  actions: readonly WatchAction[],
  watchersAtOnceMax: number,
  gatheredEventsMax: number,
  matchAtOnceUnits: number,
): void {
  const store = new MvccStore({ segmentBytes: 600 });
  const hub = new WatchHub(store, watchersAtOnceMax, gatheredEventsMax, matchAtOnceUnits);
  const model = new KvModel();
  for (const lease of LEASES) model.leases.add(lease);
  const consumers = [new Consumer(hub, model), new Consumer(hub, model)];
  for (const drawn of actions) {
    const action = isStoreAction(drawn) ? placed(drawn, model.revision) : drawn;
    switch (action.do) {
      case "put":
        model.put(action.request);
        executePut(store, action.request, leaseExists);
        break;
      case "delete":
        model.deleteRange(action.request);
        executeDeleteRange(store, action.request);
        break;
      case "txn":
        if (checkTxnRequest(action.request) !== null) break;
        model.txn(action.request);
        executeTxn(store, action.request, leaseExists);
        break;
      case "flood":
        for (let i = 0; i < action.count; i++) {
          const request = {
            key: Uint8Array.of(i % action.spacing === 0 ? 0x61 + i % 3 : 0x7a),
            value: Uint8Array.of(i),
            lease: 0n,
            prevKv: false,
            ignoreValue: false,
            ignoreLease: false,
          };
          model.put(request);
          executePut(store, request, leaseExists);
        }
        break;
      case "compact":
        assertEquals(store.compact(action.revision), model.compact(action.revision));
        break;
      case "step":
        store.compactStep(action.budgetBytes);
        break;
      case "restore": {
        const { header, segments } = store.snapshot();
        store.restore(header, segments.map(({ bytes }) => bytes.slice()));
        break;
      }
      case "watch":
        consumers[action.stream].watch(action.request);
        break;
      case "cancel":
        consumers[action.stream].cancel(action.watchId);
        break;
      case "take":
        for (let i = 0; i < action.count && consumers[action.stream].take(); i++);
        break;
      case "progress":
        consumers[action.stream].stream.requestProgress();
        break;
      case "tick":
        consumers[action.stream].stream.progressTick();
        break;
      case "deliver":
        hub.deliver({ units: action.units });
        hub.backlog.step({ units: action.units });
        break;
    }
    assertEquals(store.revision, model.revision);
  }
  assert(hub.deliver({ units: Infinity }));
  for (const consumer of consumers) consumer.finish();
  assertEquals(hub.unsyncedCount, 0);
  for (const { stream } of consumers) stream.close();
  assertEquals([hub.watcherCount, hub.synced.size, hub.streamCount], [0, 0, 0]);
}

const atOnce = fc.constantFrom(0, 1, 1_000);

Deno.test("WatchHub delivers the model's events to every watcher, with previous values", async () => {
  const calm = watchAction.filter(({ do: what }) => what !== "compact");
  await fc.assert(
    fc.property(fc.array(calm, { maxLength: 40, size: "max" }), atOnce, atOnce, atOnce, run),
    { numRuns: sized(15, 150) },
  );
});

Deno.test("WatchHub delivers the model's events to every watcher, across compactions", async () => {
  const wild = watchAction.map(withoutPrevKv);
  await fc.assert(
    fc.property(fc.array(wild, { maxLength: 40, size: "max" }), atOnce, atOnce, atOnce, run),
    { numRuns: sized(15, 150) },
  );
});
