import { assertEquals } from "@std/assert";
import { type MemberId, NO_MEMBER } from "../../../src/base/ids.ts";
import { decodeUtf8, encodeUtf8 } from "../../../src/base/utf8.ts";
import { MemberError } from "../../../src/backend/errors.ts";
import { PeerCalls } from "../../../src/backend/member/peer_calls.ts";
import type { CallMessage, CallResponse } from "../../../src/net/peer/peer_message.ts";
import { settle } from "../../support/virtual_time.ts";

/** Member 1, with a record of the messages it sends. */
class Fixture {
  leader: MemberId = 2n;
  nowMs = 0;
  sent: string[] = [];
  readonly removed: Set<MemberId> = new Set();
  /** The ID of the last message sent. */
  id = 0;
  readonly calls: PeerCalls;

  constructor(incarnation = 1) {
    this.calls = new PeerCalls(this.#context, incarnation);
  }

  readonly #context = {
    id: 1n,
    leader: () => this.leader,
    wasRemoved: (id: MemberId) => this.removed.has(id),
    nowMs: () => this.nowMs,
    send: (to: MemberId, message: CallMessage | CallResponse) => {
      const { type, id, body } = message;
      this.id = id;
      const what = type === "call" ? message.method : message.error ?? "responded";
      this.sent.push(`${to}: ${what} ${decodeUtf8(body)}`.trim());
    },
  };

  /** Makes a call. `outcome` is updated when it settles. */
  call(isIdempotent: boolean, to?: MemberId, signal?: AbortSignal): { outcome: string } {
    const options = { deadlineAtMs: this.nowMs + 5_000, isIdempotent, ...(to && { to }) };
    const result = { outcome: "waits" };
    this.calls.call("echo", encodeUtf8("it"), { ...options, ...(signal && { signal }) }).then(
      (body) => result.outcome = decodeUtf8(body),
      (error) => result.outcome = error instanceof MemberError ? error.reason : String(error),
    );
    return result;
  }

  response(from: MemberId, text: string, error: string | null = null): void {
    const response: CallResponse = {
      type: "callAnswer",
      id: this.id,
      error,
      body: encodeUtf8(text),
    };
    this.calls.onResponse(from, response);
  }

  /** Ticks at `nowMs`, and returns the messages sent. */
  tick(nowMs: number): string[] {
    this.nowMs = nowMs;
    this.sent = [];
    this.calls.tick();
    return this.sent;
  }
}

Deno.test("PeerCalls.call() resends only idempotent calls", async () => {
  for (const isIdempotent of [true, false]) {
    const fixture = new Fixture();
    fixture.leader = NO_MEMBER;
    const call = fixture.call(isIdempotent);
    assertEquals([fixture.sent, fixture.tick(10)], [[], []]);
    fixture.leader = 2n;
    assertEquals([20, 519, 520, 530].map((ms) => fixture.tick(ms).length), [
      1,
      0,
      isIdempotent ? 1 : 0,
      0,
    ]);
    fixture.leader = 3n;
    assertEquals(fixture.tick(540), isIdempotent ? ["3: echo it"] : []);
    await settle();
    assertEquals([call.outcome, fixture.tick(4_999).length], ["waits", isIdempotent ? 1 : 0]);
    assertEquals(fixture.tick(5_000), []);
    await settle();
    assertEquals([call.outcome, fixture.calls.waitingCount], ["timed out", 0]);
  }
});

Deno.test("PeerCalls.call() moves to the new leader after a not-leader response", async () => {
  const fixture = new Fixture();
  const call = fixture.call(false);
  fixture.response(2n, "", "not leader");
  fixture.leader = 3n;
  assertEquals(fixture.tick(10), ["3: echo it"]);
  // Only the member called last can respond.
  fixture.response(2n, "old");
  await settle();
  assertEquals(call.outcome, "waits");
  fixture.response(3n, "new");
  await settle();
  assertEquals(call.outcome, "new");
  const refused = fixture.call(false);
  fixture.response(3n, "so it is", "change pending");
  const unknown = fixture.call(false);
  fixture.response(3n, "of a later release", "a reason");
  await settle();
  assertEquals([refused.outcome, unknown.outcome], ["change pending", "timed out"]);
});

Deno.test("PeerCalls.call() goes to the named member, and stops when aborted", async () => {
  const fixture = new Fixture();
  fixture.call(true, 3n);
  fixture.leader = 4n;
  assertEquals([fixture.sent, fixture.tick(10)], [["3: echo it"], []]);
  const controller = new AbortController();
  const call = fixture.call(true, 3n, controller.signal);
  controller.abort("enough");
  const late = fixture.call(true, 3n, controller.signal);
  await settle();
  assertEquals([call.outcome, late.outcome], ["enough", "enough"]);
  assertEquals([fixture.sent, fixture.calls.waitingCount], [["3: echo it"], 1]);
});

Deno.test("PeerCalls handles each local or remote call once, and leader-only methods only as leader", async () => {
  const fixture = new Fixture();
  const { calls } = fixture;
  const responses = Promise.withResolvers<void>();
  let requested = 0;
  calls.handle("echo", async (body) => {
    requested++;
    await responses.promise;
    return body;
  });
  calls.handleAnywhere("anywhere", (body) => body);
  const message = (id: number, method: string): CallMessage => (
    { type: "call", id, method, body: encodeUtf8(`${id}`) }
  );
  for (const method of ["echo", "anywhere", "unknown"]) calls.onCall(2n, message(1, method));
  await settle();
  const text = "This member is not the leader; send the request to the leader";
  assertEquals(fixture.sent, [`2: not leader ${text}`]);
  fixture.sent = [];
  for (const method of ["anywhere", "unknown"]) {
    calls.onCall(2n, message(2, method));
    await settle();
  }
  assertEquals(fixture.sent, ["2: responded 2", `2: not leader ${text}`]);

  fixture.leader = 1n;
  fixture.sent = [];
  const own = fixture.call(true);
  for (const id of [3, 3, 4]) calls.onCall(2n, message(id, "echo"));
  calls.onCall(3n, message(3, "echo"));
  assertEquals(fixture.tick(1_000), []);
  assertEquals([requested, calls.waitingCount], [4, 3]);
  responses.resolve();
  await settle();
  assertEquals(own.outcome, "it");
  assertEquals(fixture.sent, ["2: responded 3", "2: responded 4", "3: responded 3"]);
  assertEquals(calls.waitingCount, 0);
});

Deno.test("PeerCalls fails the calls to a removed member", async () => {
  const fixture = new Fixture();
  const calls = [fixture.call(true, 3n), fixture.call(true, 4n)];
  fixture.removed.add(3n);
  assertEquals(fixture.tick(1_000), ["4: echo it"]);
  await settle();
  assertEquals(calls.map(({ outcome }) => outcome), ["removed", "waits"]);
});

Deno.test("PeerCalls ignores a response to a call from before a restart", async () => {
  const before = new Fixture(1);
  before.call(true);
  const now = new Fixture(2);
  const call = now.call(true);
  now.id = before.id;
  now.response(2n, "old");
  await settle();
  assertEquals(call.outcome, "waits");
});

Deno.test("PeerCalls limits incoming calls to 64 per peer, and outgoing ones to 10,000", async () => {
  const fixture = new Fixture();
  const { calls } = fixture;
  const requested: string[] = [];
  calls.handleAnywhere("echo", (body) => {
    requested.push(decodeUtf8(body));
    return new Promise<never>(() => {});
  });
  for (const from of [2n, 3n]) {
    for (let id = 0; id < 70; id++) {
      calls.onCall(from, { type: "call", id, method: "echo", body: encodeUtf8(`${from}`) });
    }
  }
  assertEquals([requested.length, requested.filter((from) => from === "2").length], [128, 64]);
  const made = Array.from({ length: 10_001 }, () => fixture.call(true, 3n));
  await settle();
  assertEquals(made.slice(-2).map(({ outcome }) => outcome), ["waits", "too many requests"]);
  calls.rejectAll(new MemberError("stopped", "The member has stopped"));
  await settle();
  assertEquals(new Set(made.slice(0, -1).map(({ outcome }) => outcome)), new Set(["stopped"]));
});
