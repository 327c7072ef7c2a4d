/** Large gRPC responses must not block the event loop. A manual clock counts the heartbeats. */
import { assert, assertEquals } from "@std/assert";
import { ANONYMOUS_CONTEXT } from "../../../src/api/call_context.ts";
import { MessageWriter } from "../../../src/api/grpc/message_writer.ts";
import { MESSAGE_PIECE_BYTES } from "../../../src/base/limits.ts";
import { UNKNOWN_REMOTE } from "../../../src/base/remote.ts";
import { SliceScheduler } from "../../../src/base/slice_scheduler.ts";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { create } from "../../../src/proto/codec.ts";
import {
  DeleteRangeRequest,
  KeyValue,
  PutRequest,
  RangeRequest,
  RangeResponse,
} from "../../../src/proto/kv.ts";
import { WatchCreateRequest, WatchRequest, WatchResponse } from "../../../src/proto/watch.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { LocalMember } from "../../support/local_member.ts";
import { TestClient } from "./grpc_test_client.ts";
import { turn } from "../../support/until.ts";

const KEYS = 100;
const VALUE = new Uint8Array(30_000).fill(7);
const ALL = { key: new Uint8Array(1), rangeEnd: new Uint8Array(1) };
/** Each chunk is written in its own time slice. */
const TURNS_MIN = Math.floor(KEYS * VALUE.length / (MESSAGE_PIECE_BYTES + VALUE.length));

/** A client of a member with a few megabytes of data. */
async function setUp() {
  const clock = new ManualClock();
  const client = await TestClient.open(new LocalMember(clock));
  for (let i = 0; i < KEYS; i++) {
    const key = encodeUtf8(String(i).padStart(3, "0"));
    await client.services.kv.put(create(PutRequest, { key, value: VALUE }), ANONYMOUS_CONTEXT);
  }
  let beats = 0;
  const heart = clock.every(1, () => beats++);
  return {
    client,
    /**
     * Advances the clock until `promise` settles.
     * @returns the number of heartbeats meanwhile
     */
    async beatsUntil(promise: Promise<unknown>): Promise<number> {
      const before = beats;
      let isSettled = false;
      promise.finally(() => isSettled = true);
      for (;;) {
        await turn();
        if (isSettled) return beats - before;
        clock.advance(1);
      }
    },
    async end() {
      heart.stop();
      await client[Symbol.asyncDispose]();
      assertEquals([clock.timers, client.errors], [0, []]);
    },
  };
}

Deno.test("MessageWriter writes a large response in slices, with heartbeats between them", async () => {
  const { client, beatsUntil, end } = await setUp();
  const pending = client.call(
    "/etcdserverpb.KV/Range",
    [RangeRequest, create(RangeRequest, ALL)],
    RangeResponse,
  );
  const beats = await beatsUntil(pending);
  assert(beats >= TURNS_MIN, `${beats} beats`);
  const { kvs, count } = await pending;
  assertEquals([kvs.length, count], [KEYS, KEYS]);
  assert(kvs.every(({ value }) => value.length === VALUE.length && value[0] === 7));
  await end();
});

Deno.test("MessageWriter writes a large watch response in slices", async () => {
  const { client, beatsUntil, end } = await setUp();
  const watch = client.open("/etcdserverpb.Watch/Watch");
  const createRequest = create(WatchCreateRequest, { ...ALL, prevKv: true });
  watch.send(WatchRequest, { createRequest });
  assertEquals((await watch.next(WatchResponse))?.created, true);
  const request = create(DeleteRangeRequest, ALL);
  await client.services.kv.deleteRange(request, ANONYMOUS_CONTEXT);
  const next = watch.next(WatchResponse);
  const beats = await beatsUntil(next);
  assert(beats >= TURNS_MIN, `${beats} beats`);
  // The events of one revision are never split.
  assertEquals((await next)?.events.length, KEYS);
  watch.cancel();
  await end();
});

Deno.test("MessageWriter yields to other work when there are many medium-sized responses", () => {
  const clock = new ManualClock();
  const writer = new MessageWriter(new SliceScheduler(clock));
  const call = {
    path: "",
    remote: UNKNOWN_REMOTE,
    cancelled: null,
    onCancel: () => {},
    metadata: () => undefined,
  };
  const isAtOnce = (byteLength: number) => {
    const kvs = [create(KeyValue, { value: new Uint8Array(byteLength) })];
    return writer.encodeResponse(RangeResponse, create(RangeResponse, { kvs }), call) instanceof
      Uint8Array;
  };
  const responses = Array.from({ length: 40 }, () => isAtOnce(500_000));
  assertEquals([responses[0], responses.filter((each) => each).length < 20], [true, true]);
  assert(isAtOnce(50_000), "small responses never wait");
  clock.sleep(1_000);
  assert(isAtOnce(500_000));
});
