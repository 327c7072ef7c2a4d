import { assertEquals } from "@std/assert";
import { HealthMonitor } from "../../../../src/server/serve/monitoring/health_monitor.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

/** Monitors the leader, member 1, of a cluster whose other members have stored these indexes. */
function setUp(stored: Map<bigint, number>, initialUrls: string[] = []) {
  const clock = new ManualClock();
  const pinged: bigint[] = [];
  const silences = new Map();
  const status = { role: "leader", commitIndex: 10, quotaBytes: 1e9 };
  const all = [1n, ...stored.keys()].map((id) => ({ id, name: `m${id}`, peerUrls: [`url${id}`] }));
  const member = {
    memberId: 1n,
    leader: 1n,
    machine: {
      bytesTotal: 0,
      alarms: { get: () => [] },
      members: { list: () => all, get: () => all[0] },
    },
    status: () => status,
    memoryUse: () => ({ share: 0 }),
    followerIndexes: () => stored,
    slowLeaderWithin() {},
    ping: (id) => pinged.push(id),
  };
  const metrics = {
    metrics: { add() {} },
    disk: { pendingMs: 0, recentSlowMs: 0 },
    observeRoundTrip() {},
  };
  const initialMembers = initialUrls.map((url) => ({ peerUrls: [url] }));
  const sources = {
    member,
    metrics,
    initialMembers,
    peers: { missing: () => [], silenceCountOf: (id) => silences.get(id) ?? 0 },
    tls: [],
    dataDir: null,
  };
  const monitor = new HealthMonitor(sources as never, clock, { log() {} } as never);
  const messages = () => monitor.problems().map(({ message }) => message).join("; ");
  return { clock, silences, status, pinged, monitor, messages };
}

Deno.test("a follower lags if it lacks an entry that its leader committed 5 s ago", () => {
  const { clock, status, pinged, monitor, messages } = setUp(new Map([[2n, 9], [3n, 10]]));
  const lagging = () => [...messages().matchAll(/m\d.*?is (\d+) entr/g)].map(([, count]) => count);
  clock.advance(1_000);
  status.commitIndex = 20;
  clock.advance(4_000);
  assertEquals([lagging(), pinged], [[], [2n, 3n]]);
  clock.advance(1_000);
  assertEquals([lagging(), pinged], [["11"], [2n, 3n, 2n, 3n]]);
  clock.advance(1_000);
  assertEquals(lagging(), ["11", "10"]);
  status.role = "follower";
  clock.advance(1_000);
  monitor.stop();
  assertEquals([lagging(), clock.timers], [[], 0]);
});

Deno.test("a lone member is split off only if --initial-cluster lists several others", () => {
  const isSplitOff = (urls) => setUp(new Map(), urls).messages().includes("a cluster of its own");
  assertEquals([["url2", "url3"], ["url2", "url1"], ["url2"]].map(isSplitOff), [
    true,
    false,
    false,
  ]);
});

Deno.test("a peer that keeps falling silent is a warning that names the MTU", () => {
  const { silences, monitor } = setUp(new Map([[2n, 10], [3n, 10]]));
  silences.set(2n, 3).set(3n, 2);
  const problems = monitor.problems().map((
    { kind, severity, memberId, advice },
  ) => [kind, severity, memberId, /MTU.*tcp_mtu_probing=1/.test(advice)]);
  assertEquals(problems, [["member-link", "warning", 2n, true]]);
});
