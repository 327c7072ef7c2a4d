import { assert, assertEquals } from "@std/assert";
import fc from "../../support/packages/fast_check.ts";
import { checkTxnRequest } from "../../../src/core/mvcc/check_request.ts";
import type { FeedCursor } from "../../../src/core/mvcc/feed/feed_cursor.ts";
import { FeedHub } from "../../../src/core/mvcc/feed/feed_hub.ts";
import { EVERY_KEY, KeySet } from "../../../src/core/mvcc/key_set.ts";
import { MvccStore } from "../../../src/core/mvcc/store.ts";
import { executeDeleteRange, executePut, executeTxn } from "../../../src/core/mvcc/txn.ts";
import { encodeToBytes } from "../../../src/proto/codec.ts";
import { FeedResponse, type KeySpan } from "../../../src/proto/feed.ts";
import { EventType, type KeyValue } from "../../../src/proto/kv.ts";
import { KvModel, text } from "../../simulator/model/kv_model.ts";
import { plainKeyValue } from "../state_machine/plain_result.ts";
import { type Action, action, key, LEASES, placed, rangeEnd } from "./arbitraries.ts";
import { rangeRequest } from "./store_harness.ts";
import { sized } from "../../support/size.ts";

/**
 * Checks feeds against the reference model. Whatever happens to the store, and however far a
 * replica lags, its copy of its keys must equal the model's at every revision that it receives.
 */

type FeedAction =
  | Action
  | { do: "open"; replica: number; spans: KeySpan[] }
  | { do: "leave"; replica: number }
  | { do: "take"; replica: number; count: number; units: number }
  | { do: "request"; replica: number }
  | { do: "confirm" }
  | { do: "deliver"; units: number };

const replica = fc.integer({ min: 0, max: 3 });
const span = fc.tuple(key, rangeEnd).map(([key, rangeEnd]) => ({ key, rangeEnd }));
const units = fc.constantFrom(1, 10, 30, 10_000);

const feedAction: fc.Arbitrary<FeedAction> = fc.oneof(
  { weight: 12, arbitrary: action.filter((action) => action.do !== "range") },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant("open" as const),
      replica,
      spans: fc.array(span, { maxLength: 3 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constant("leave" as const), replica }) },
  {
    weight: 8,
    arbitrary: fc.record({
      do: fc.constant("take" as const),
      replica,
      count: fc.integer({ min: 1, max: 9 }),
      units,
    }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constant("request" as const), replica }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant("confirm" as const) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant("deliver" as const), units }) },
);

/** The model's key-values at every revision, including compacted ones. */
type History = Map<number, readonly KeyValue[]>;

class Replica {
  #keys = EVERY_KEY;
  #cursor: FeedCursor | null = null;
  #state = new Map<string, KeyValue>();
  #pending: FeedResponse[] = [];
  #revision = 0;
  #lastId = 0;
  /** For each pending confirmation, the revision that must be delivered first. */
  readonly #requested = new Map<number, number>();
  isReady = true;
  readonly #hub: FeedHub;
  readonly #history: History;

  constructor(hub: FeedHub, history: History) {
    this.#hub = hub;
    this.#history = history;
  }

  /** Opens a feed of new keys or, if `spans` is empty, resumes the previous one. */
  open(spans: readonly KeySpan[]): void {
    this.leave();
    const keys = new KeySet(spans);
    if (keys.intervals.length > 0) {
      this.#keys = keys;
      this.#revision = 0;
    }
    this.isReady = true;
    const cursor = this.#hub.open(this.#keys, this.#revision, () => this.isReady = true);
    this.#cursor = cursor;
    if (cursor.revision === this.#revision) return;
    assertEquals(cursor.revision, this.#hub.store.revision);
    this.#revision = cursor.revision;
    this.#state = new Map(this.#expected().map((kv) => [text(kv.key), kv]));
  }

  leave(): void {
    this.#cursor?.close();
    this.#cursor = null;
    this.#pending = [];
    this.#requested.clear();
  }

  request(): void {
    if (this.#cursor === null) return;
    this.#requested.set(++this.#lastId, this.#hub.store.revision);
    this.#cursor.confirm(this.#lastId);
  }

  /** Takes and applies one response. Returns false if none is available. */
  take(units: number): boolean {
    if (this.#cursor === null || !this.isReady) return false;
    const taken = this.#cursor.take({ units });
    if (taken === "compacted") {
      assert(this.#revision < this.#hub.store.compactRevision);
      this.open([]);
      return true;
    }
    if (taken === null) this.isReady = this.#cursor.isBehind;
    else this.#apply(taken);
    return taken !== null || this.isReady;
  }

  #apply(response: FeedResponse): void {
    // The shared encoding must agree with the message's fields.
    if ("encoded" in response) {
      const { revision, events, fragment, confirmedId } = response;
      const encoded = encodeToBytes(FeedResponse, { revision, events, fragment, confirmedId });
      assertEquals(response.encoded, encoded);
    }
    this.#pending.push(response);
    if (response.fragment) return assertEquals(response.revision, 0);
    assert(response.revision >= this.#revision, "revisions never decrease");
    for (const { type, kv } of this.#pending.flatMap(({ events }) => events)) {
      assert(kv !== undefined);
      assert(kv.modRevision > this.#revision && kv.modRevision <= response.revision);
      if (type === EventType.PUT) this.#state.set(text(kv.key), plainKeyValue(kv));
      else this.#state.delete(text(kv.key));
    }
    this.#pending = [];
    this.#revision = response.revision;
    this.check();
    if (response.confirmedId === 0) return;
    assert(this.#revision >= (this.#requested.get(response.confirmedId) ?? Infinity));
    for (const id of this.#requested.keys()) {
      if (id <= response.confirmedId) this.#requested.delete(id);
    }
  }

  #expected(): KeyValue[] {
    const all = this.#history.get(this.#revision)!;
    return all.filter(({ key }) => this.#keys.has(key));
  }

  check(): void {
    const state = [...this.#state.values()].sort((a, b) => text(a.key) < text(b.key) ? -1 : 1);
    assertEquals(state, this.#expected());
  }

  /** Drains the feed, checks that all confirmations arrived, and requests another. */
  finish(): void {
    while (this.take(1_000));
    if (this.#cursor === null) return;
    assertEquals(this.#requested.size, 0);
    this.#cursor.confirm(++this.#lastId);
    this.#requested.set(this.#lastId, this.#hub.store.revision);
  }
}

function run(actions: readonly FeedAction[], messageBytes: number, stepsBytesMax: number): void {
  const store = new MvccStore({ segmentBytes: 600 });
  let isDue = false;
  const hub = new FeedHub(store, () => isDue = true, { messageBytes, stepsBytesMax });
  const deliver = (units: number) => {
    if (isDue) isDue = !hub.deliver({ units });
  };
  const model = new KvModel();
  for (const lease of LEASES) model.leases.add(lease);
  const leaseExists = (lease: bigint) => LEASES.includes(lease);
  const history: History = new Map([[store.revision, []]]);
  const replicas = Array.from({ length: 4 }, () => new Replica(hub, history));
  for (const drawn of actions) {
    const action = "replica" in drawn || drawn.do === "confirm" || drawn.do === "deliver"
      ? drawn
      : placed(drawn, model.revision);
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
      case "open":
        replicas[action.replica].open(action.spans);
        break;
      case "leave":
        replicas[action.replica].leave();
        break;
      case "take":
        for (let i = 0; i < action.count && replicas[action.replica].take(action.units); i++);
        break;
      case "request":
        replicas[action.replica].request();
        break;
      case "confirm":
        hub.confirm();
        break;
      case "deliver":
        deliver(action.units);
        break;
    }
    if (!history.has(model.revision)) {
      const all = model.range(rangeRequest(EVERY_KEY.spans[0].key, EVERY_KEY.spans[0].rangeEnd));
      assert(typeof all !== "string");
      history.set(model.revision, all.kvs.map(plainKeyValue));
    }
    assert(hub.keptBytes <= stepsBytesMax);
  }
  for (let round = 0; round < 2; round++) {
    while (isDue) deliver(100);
    for (const replica of replicas) replica.finish();
  }
  for (const replica of replicas) replica.leave();
  assertEquals([hub.cursorCount, hub.intervalCount, hub.keptBytes], [0, 0, 0]);
  assertEquals(store.listeners, []);
}

Deno.test("FeedHub delivers the model's state of each replica's keys at every revision", async () => {
  await fc.assert(
    fc.property(
      fc.array(feedAction, { maxLength: 60, size: "max" }),
      fc.constantFrom(1, 100, 1_000, 65_536),
      fc.constantFrom(0, 1_000, 100_000),
      run,
    ),
    { numRuns: sized(50, 500) },
  );
});
