import { assertStringIncludes } from "@std/assert";
import { PLATFORM_CLOCK } from "../../../../src/platform/clock.ts";
import { ServerMetrics } from "../../../../src/server/serve/monitoring/metrics.ts";
import { ConnectionLimit } from "../../../../src/net/sockets/connection_limit.ts";

Deno.test("ServerMetrics counts sent and received bytes per member", () => {
  const clients = new ConnectionLimit({ clock: PLATFORM_CLOCK, onFull: () => {} });
  const server = new ServerMetrics(clients);
  server.countBytes(0xan, 100, 0);
  server.countBytes(0xbn, 7, 0);
  server.countBytes(0xan, 0, 30);
  server.countBytes(0xan, 11, 0);
  const text = server.metrics.text();
  assertStringIncludes(text, 'etcd_network_peer_sent_bytes_total{To="a"} 111\n');
  assertStringIncludes(text, 'etcd_network_peer_sent_bytes_total{To="b"} 7\n');
  assertStringIncludes(text, 'etcd_network_peer_received_bytes_total{From="a"} 30\n');
});
