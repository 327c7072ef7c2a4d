import { assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { SmallEncoder } from "../../../src/api/websocket/small_encoder.ts";
import { PLATFORM_CLOCK } from "../../../src/platform/clock.ts";
import { create, decode } from "../../../src/proto/codec.ts";
import { ResponseHeader } from "../../../src/proto/header.ts";
import { History } from "../../../src/proto/history.ts";
import { Event, KeyValue, PutResponse } from "../../../src/proto/kv.ts";
import { WatchResponse } from "../../../src/proto/watch.ts";

const eventOf = (value) => create(Event, { kv: create(KeyValue, { value }) });
const header = { clusterId: 1n, memberId: 1n, revision: 1, raftTerm: 1, leaderId: 1n };
const RESPONSE = create(WatchResponse, { header, events: [eventOf(Uint8Array.of(1))] });

Deno.test("SmallEncoder reuses the bytes of an equal response", () => {
  const encoder = new SmallEncoder(PLATFORM_CLOCK, 1_024);
  const equal = { ...RESPONSE, header: { ...header }, events: [...RESPONSE.events] };
  assertStrictEquals(encoder.encode(WatchResponse, RESPONSE), encoder.encode(WatchResponse, equal));
});

Deno.test("SmallEncoder tells responses apart by every field", () => {
  const otherHeader = { clusterId: 2n, memberId: 2n, revision: 2, raftTerm: 2, leaderId: 2n };
  const other = {
    header: otherHeader,
    watchId: 1,
    created: true,
    canceled: true,
    compactRevision: 1,
    cancelReason: "reason",
    fragment: true,
    events: [eventOf(Uint8Array.of(2))],
    history: create(History, {}),
  };
  const changes = [
    ...WatchResponse.fields.map(({ key }) => ({ [key]: other[key] })),
    ...ResponseHeader.fields.map(({ key }) => ({
      header: { ...header, [key]: otherHeader[key] },
    })),
    { events: [] },
  ];
  const encoder = new SmallEncoder(PLATFORM_CLOCK, 1_024);
  for (const response of changes.flatMap((change) => [RESPONSE, { ...RESPONSE, ...change }])) {
    assertEquals(decode(WatchResponse, encoder.encode(WatchResponse, response)), response);
  }
});

Deno.test("SmallEncoder encodes a response again after any other use of its buffer", () => {
  const encoder = new SmallEncoder(PLATFORM_CLOCK, 1_024);
  const expected = encoder.encode(WatchResponse, RESPONSE).slice();
  const withEvent = (event) => ({ ...RESPONSE, watchId: 7, events: [event] });
  const uses = [
    () => encoder.encode(PutResponse, { header: { ...header, revision: 9 } }),
    () =>
      assertEquals(encoder.encode(WatchResponse, withEvent(eventOf(new Uint8Array(2e3)))), null),
    () => assertThrows(() => encoder.encode(WatchResponse, withEvent(null))),
  ];
  for (const use of uses) {
    use();
    assertEquals(encoder.encode(WatchResponse, RESPONSE), expected);
  }
});
