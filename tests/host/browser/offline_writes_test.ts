import { assertEquals } from "@std/assert";
import { ConnectionStatus } from "../../../src/client/transport/connection_status.ts";
import { failingOfflineWrites } from "../../../src/host/browser/offline_writes.ts";
import { KV } from "../../../src/proto/kv.ts";
import { track, VirtualTime } from "../../support/virtual_time.ts";

Deno.test("failingOfflineWrites() reports a write as not sent only if no connection has opened since", async () => {
  for (const [connects, expected] of [[false, "rejected"], [true, "pending"]]) {
    const clock = new VirtualTime();
    const status = new ConnectionStatus(clock);
    const call = (_method, _request, _toResult, { signal }) =>
      new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
    const write = track(failingOfflineWrites({ status, call }, clock).call(KV.Put, {}, null, {}));
    if (connects) status.connected("member");
    status.disconnected(true);
    await clock.pass(6_000);
    assertEquals(write.state, expected);
  }
});
