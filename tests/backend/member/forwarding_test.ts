import { assertEquals, assertGreater } from "@std/assert";
import { type MemberId, NO_MEMBER } from "../../../src/base/ids.ts";
import { UNCOMMITTED_BYTES_MAX } from "../../../src/base/limits.ts";
import { CommandKind, decodeBatch, decodeEntry } from "../../../src/proto/command.ts";
import type { RaftNode } from "../../../src/core/raft/node.ts";
import { Forwarding } from "../../../src/backend/member/forwarding.ts";
import { Proposals } from "../../../src/backend/member/proposals.ts";
import type { PeerTransport } from "../../../src/net/peer/peer_transport.ts";
import { AppendScreen, RetryScreen } from "../../../src/backend/retry_screen.ts";
import { IdentityTable } from "../../../src/core/state_machine/identity_table.ts";
import { PROPOSER_WINDOW } from "../../../src/core/state_machine/proposer_table.ts";
import { settle } from "../../support/virtual_time.ts";

function retryChecks() {
  const identities = new IdentityTable();
  return {
    arrived: new RetryScreen(identities, () => 0, () => 0),
    appended: new AppendScreen(identities),
    applied: () => ({ index: 0, term: 0 }),
  };
}

/** The proposals of member 2, with a record of where each batch is sent. */
class Fixture {
  readonly raft = {
    leader: 1n as MemberId,
    term: 1,
    isLeader: false,
    isTransferring: false,
    propose: ([data]: readonly Uint8Array[]): string => {
      if (this.raft.isTransferring) return "transferring";
      const { number, commands, leaseClockMs } = decodeEntry(data);
      this.#moves.push(`log: ${number} with ${commands.length} at ${leaseClockMs}`);
      return "accepted";
    },
  };
  readonly proposals = new Proposals(2n, 1);
  hasLeases = true;
  readonly trips = { endedCount: 0 };
  #moves: string[] = [];
  readonly forwarding = new Forwarding(
    this.raft as unknown as RaftNode,
    this.proposals,
    {
      send: (to, [message]) => {
        const batch = message.type === "forward" ? decodeBatch(message.batch) : null;
        this.#moves.push(`${to}: ${batch?.number} with ${batch?.commands.length}`);
      },
    } as PeerTransport,
    () => 77,
    retryChecks(),
    () => this.hasLeases,
    this.trips,
  );

  write(byteLength = 1, deadlineAtMs = Infinity): void {
    this.proposals.add(CommandKind.Put, new Uint8Array(byteLength), {}, undefined, deadlineAtMs);
  }

  /** Applies every batch in flight. */
  applyAll(): void {
    for (const { number, commands } of this.proposals.inflight()) {
      const results = commands.map(() => ({ reason: null, response: null, revision: 1 }));
      this.proposals.settle({ origin: 2n, incarnation: 1, number, duplicate: false, results });
    }
  }

  /** Runs one turn, and returns what it sent or proposed. */
  run(nowMs: number, isWriting = false): string[] {
    this.#moves = [];
    this.forwarding.run(nowMs, isWriting);
    return this.#moves;
  }
}

Deno.test("Forwarding sends a batch to each new leader, and resends it after a timeout", () => {
  const fixture = new Fixture();
  const { raft } = fixture;
  raft.leader = NO_MEMBER;
  fixture.write();
  assertEquals(fixture.run(0), []);
  raft.leader = 1n;
  assertEquals([10, 1_009, 1_010, 2_009].map((ms) => fixture.run(ms)), [
    ["1: 1 with 1"],
    [],
    ["1: 1 with 1"],
    [],
  ]);
  raft.term = 2;
  assertEquals(fixture.run(2_009), ["1: 1 with 1"]);
  raft.leader = 3n;
  assertEquals(fixture.run(2_009), ["3: 1 with 1"]);
  // A leader appends to its own log, so it never resends.
  Object.assign(raft, { leader: 2n, isLeader: true });
  assertEquals([2_010, 90_000].map((ms) => fixture.run(ms)), [["log: 1 with 1 at 77"], []]);
});

Deno.test("Forwarding resends a large batch only once it cannot be in transit", () => {
  const fixture = new Fixture();
  const runAfter = (tripCount: number, nowMs: number) => {
    fixture.trips.endedCount += tripCount;
    return fixture.run(nowMs).length;
  };
  fixture.write(500_000);
  assertEquals([runAfter(0, 0), runAfter(3, 6_000), runAfter(1, 6_000)], [1, 0, 1]);
  assertEquals([runAfter(4, 11_999), runAfter(0, 12_000)], [0, 1]);
  assertEquals(fixture.forwarding.resendCount, 2);
});

Deno.test("Forwarding resends at once when the connection to the leader ends", () => {
  const fixture = new Fixture();
  fixture.write(500_000);
  fixture.run(0);
  fixture.forwarding.onRerouted(3n, 0);
  assertEquals(fixture.run(1), []);
  fixture.forwarding.onRerouted(1n, 0);
  assertEquals([fixture.run(2), fixture.run(3)], [["1: 1 with 1"], []]);
});

Deno.test("Forwarding sends no batch that would push a lost one out of the proposer window", () => {
  const fixture = new Fixture();
  const results = [{ reason: null, response: null, revision: 1 }];
  const apply = (number: number) =>
    fixture.proposals.settle({ origin: 2n, incarnation: 1, number, duplicate: false, results });
  for (let number = 1; number <= PROPOSER_WINDOW; number++) {
    fixture.write();
    assertEquals(fixture.run(0), [`1: ${number} with 1`]);
    if (number > 1) apply(number);
  }
  fixture.proposals.add(CommandKind.LeaseRenew, new Uint8Array(8), {}, undefined, Infinity);
  assertEquals([fixture.run(500), fixture.proposals.nextRenewals()], [[], null]);
  apply(1);
  assertEquals(fixture.run(500), [`1: ${PROPOSER_WINDOW + 1} with 1`]);
});

Deno.test("Forwarding sends a distant leader a further batch every 10 ms, up to a limit", () => {
  const fixture = new Fixture();
  const sentMs = Array.from({ length: 900 }, (_, nowMs) => nowMs).filter((nowMs) => {
    fixture.write();
    return fixture.run(nowMs).length > 0;
  });
  assertEquals([sentMs.slice(0, 6), sentMs.length], [[0, 1, 2, 3, 13, 23], 64]);
});

/** A leader with this many queued writes of 1 MB. */
function backlog(count: number, deadlineAtMs = Infinity): Fixture {
  const fixture = new Fixture();
  Object.assign(fixture.raft, { leader: 2n, isLeader: true });
  for (let i = 0; i < count; i++) fixture.write(1_000_000, deadlineAtMs);
  return fixture;
}

Deno.test("Forwarding keeps about a second of writes in flight, while leases exist", () => {
  const fixture = backlog(32);
  const sendAndApply = (nowMs: number) => {
    const { length } = fixture.run(nowMs);
    fixture.applyAll();
    return length;
  };
  assertEquals([0, 100, 200, 300].map(sendAndApply), [2, 2, 4, 8]);
  // A second passes in which nothing is applied.
  fixture.run(1_000, true);
  assertEquals([2_000, 3_000].map(sendAndApply), [2, 2]);
  fixture.hasLeases = false;
  assertEquals(fixture.run(4_000).length, 12);
});

Deno.test("Forwarding lets renewals overtake the writes that it holds back", () => {
  const fixture = backlog(5);
  fixture.proposals.add(CommandKind.LeaseRenew, new Uint8Array(8), {}, undefined, Infinity);
  for (const nowMs of [0, 200]) fixture.run(nowMs);
  const kinds = [...fixture.proposals.inflight()].map(({ commands }) => commands[0].kind);
  assertEquals(kinds, [CommandKind.Put, CommandKind.Put, CommandKind.LeaseRenew]);
});

Deno.test("Forwarding sends a renewal although writes have filled the queue", () => {
  const fixture = new Fixture();
  while (fixture.proposals.byteLength < UNCOMMITTED_BYTES_MAX) fixture.write(1_000_000);
  fixture.run(0);
  fixture.proposals.add(CommandKind.LeaseRenew, new Uint8Array(8), {}, undefined, Infinity);
  assertEquals(fixture.run(200), ["1: 3 with 1"]);
});

Deno.test("Forwarding gives a write that it held back a new timeout", () => {
  const fixture = backlog(3, 7_000);
  fixture.run(0);
  fixture.applyAll();
  fixture.run(6_000);
  fixture.proposals.expire(12_999);
  assertEquals([fixture.proposals.pendingCount, fixture.proposals.failedCount], [1, 0]);
});

Deno.test("Forwarding queues commands while the in-flight limit is reached or storage is busy", () => {
  const follower = new Fixture();
  const sent = Array.from({ length: 6 }, () => {
    follower.write();
    return follower.run(0).length;
  });
  assertEquals(sent, [1, 1, 1, 1, 0, 0]);
  const results = [{ reason: null, response: null, revision: 1 }];
  follower.proposals.settle({ origin: 2n, incarnation: 1, number: 1, duplicate: false, results });
  assertEquals(follower.run(1), ["1: 5 with 2"]);

  const leader = new Fixture();
  Object.assign(leader.raft, { leader: 2n, isLeader: true });
  for (let i = 0; i < 6; i++) leader.write();
  assertEquals([leader.run(0, true), leader.run(0)], [[], ["log: 1 with 6 at 77"]]);
  leader.write();
  assertEquals(leader.run(0), ["log: 2 with 1 at 77"]);
});

Deno.test("Forwarding preserves the order of batches rejected during a leadership transfer", () => {
  const fixture = new Fixture();
  const { raft } = fixture;
  Object.assign(raft, { leader: 2n, isLeader: true, isTransferring: true });
  fixture.write();
  assertEquals(fixture.run(0), []);
  fixture.write();
  assertEquals(fixture.run(1), []);
  raft.isTransferring = false;
  assertEquals(fixture.run(2), ["log: 1 with 1 at 77", "log: 2 with 1 at 77"]);
});

Deno.test("Forwarding resends a small batch every second, without backoff", () => {
  const fixture = new Fixture();
  fixture.write();
  const sent = Array.from({ length: 8 }, (_, second) => fixture.run(second * 1_000).length);
  assertEquals(sent, [1, 1, 1, 1, 1, 1, 1, 1]);
});

Deno.test("Forwarding does not saturate a slow link with duplicates", async () => {
  const proposals = new Proposals(2n, 1);
  const line: { readonly batch: Uint8Array; leftBytes: number }[] = [];
  const trips = { endedCount: 0 };
  /** The last message ahead of the ping in progress. */
  let aheadOfPing;
  const forwarding = new Forwarding(
    { leader: 1n, term: 1, isLeader: false } as RaftNode,
    proposals,
    {
      send: (_, [message]) => {
        if (message.type !== "forward") return;
        line.push({ batch: message.batch, leftBytes: message.batch.length });
      },
    } as PeerTransport,
    () => 77,
    retryChecks(),
    () => true,
    trips,
  );
  let nowMs = 0;
  let doneCount = 0;
  const client = async () => {
    while (nowMs < 20_000) {
      await proposals.add(CommandKind.Put, new Uint8Array(100_000), {}, undefined, Infinity);
      doneCount++;
    }
  };
  const clients = Array.from({ length: 20 }, client);
  // The link carries 1 MB/s, and twenty clients keep 2 MB in flight.
  for (; nowMs < 20_000; nowMs += 25) {
    forwarding.run(nowMs, false);
    let budgetBytes = 25_000;
    while (line.length > 0 && line[0].leftBytes <= budgetBytes) {
      const [{ batch, leftBytes }] = line.splice(0, 1);
      budgetBytes -= leftBytes;
      const { number, commands } = decodeBatch(batch);
      const results = commands.map(() => ({ reason: null, response: null, revision: 1 }));
      proposals.settle({ origin: 2n, incarnation: 1, number, duplicate: false, results });
    }
    if (!line.includes(aheadOfPing)) {
      trips.endedCount++;
      aheadOfPing = line.at(-1);
    }
    if (line.length > 0) line[0].leftBytes -= budgetBytes;
    await settle();
  }
  assertGreater(doneCount, 150, "the link can carry 200");
  proposals.rejectAll(new Error("over"));
  await Promise.allSettled(clients);
});
