import { assertEquals } from "@std/assert";
import { EventMetrics } from "../../../src/api/metrics/event_metrics.ts";
import { Metrics } from "../../../src/api/metrics/metric.ts";
import type { MembersTable } from "../../../src/core/state_machine/members.ts";

Deno.test("EventMetrics reports a lost peer as 0 until it is removed", () => {
  const members = new Map([[2n, { id: 2n, name: "b" }]]);
  const table = { get: (id: bigint) => members.get(id), list: () => [...members.values()] };
  const events = new EventMetrics();
  const registry = new Metrics();
  registry.add(...events.metrics(1n, table as MembersTable));
  const series = () => registry.text().match(/^etcd_network_active_peers.*/gm);
  events.onEvent({ type: "peerConnected", peer: 2n });
  assertEquals(series(), ['etcd_network_active_peers{Local="1",Remote="2"} 1']);
  events.onEvent({ type: "peerDisconnected", peer: 2n });
  assertEquals(series(), ['etcd_network_active_peers{Local="1",Remote="2"} 0']);
  members.clear();
  assertEquals(series(), null);
});
