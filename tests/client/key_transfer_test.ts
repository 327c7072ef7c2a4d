import { assertEquals } from "@std/assert";
import { exportKeys } from "../../src/client/admin/key_transfer.ts";
import { connect, KvorumError } from "../../src/client/mod.ts";
import { KEYS } from "../../src/proto/keys.ts";
import { LEASE } from "../../src/proto/lease.ts";
import { withClient } from "./recipes/fixture.ts";
import { intercept } from "./recipes/intercept.ts";
import { LocalMember } from "../support/local_member.ts";
import { ServedMember } from "../support/served_member.ts";

const text = (bytes) => new TextDecoder().decode(bytes);

for (const [featureLevel, hasKeysService] of [[3, false], [3, true], [5, true]]) {
  const server = hasKeysService ? `at level ${featureLevel}` : "without the Keys service";
  Deno.test(`exportKeys() keeps the keys whose leases end meanwhile, ${server}`, () =>
    withClient(async ({ client, connect }) => {
      await client.put("a", "first");
      for (const key of ["busy", "deleted", "permanent", "refreshed", "untouched"]) {
        await client.put(key, "old", { ttlSeconds: 650 });
      }
      const shared = await client.leases.grant(650);
      for (const key of ["shared/1", "shared/2"]) {
        await client.put(key, "old", { lease: shared.id });
      }

      const reader = connect();
      const replaceLeases = async () => {
        const { lease } = await client.get("permanent");
        await client.put("permanent", "new");
        if (featureLevel < 5) await client.leases.revoke(lease);
        await client.leases.revoke((await client.get("deleted")).lease);
        await client.put("refreshed", "new", { ttlSeconds: 350 });
        await client.put("shared/2", "new", { ttlSeconds: 250 });
        await client.leases.revoke(shared.id);
        await client.put("unborn", "new");
      };
      let replaced;
      let raceCount = 0;
      intercept(reader, async (method, request, send) => {
        if (method === LEASE.LeaseTimeToLive) await (replaced ??= replaceLeases());
        if (method === KEYS.Get && !hasKeysService) throw new KvorumError("UNIMPLEMENTED", "");
        const isOfBusyKey = request.id === (await client.get("busy")).lease;
        if (isOfBusyKey && raceCount++ < 3) {
          await client.put("busy", "new", { ttlSeconds: 950 });
        }
        return await send();
      });
      const entries = exportKeys(reader, [{ all: true }]);
      await entries.next();

      const hundreds = (seconds) => seconds < 100 ? seconds : seconds - seconds % 100;
      const exported = (await Array.fromAsync(entries))
        .map(({ key, value, ttlSeconds }) => [text(key), text(value), hundreds(ttlSeconds)]);
      assertEquals(exported, [
        ["busy", "old", 900],
        ["deleted", "old", 1],
        ["permanent", "old", 0],
        ["refreshed", "old", 300],
        ["shared/1", "old", 1],
        ["shared/2", "old", 200],
        ["untouched", "old", 600],
      ]);
    }, featureLevel));
}

Deno.test("exportKeys() requests the TTLs of 512 keys in one round trip", async () => {
  await using served = new ServedMember(new LocalMember());
  await using client = connect(served.url, { deadlineMs: 60_000 });
  const keys = Array.from({ length: 600 }, (_, i) => `${1_000 + i}`);
  await Promise.all(keys.map((key) => client.put(key, "", { ttlSeconds: 650 })));
  let pending = 0;
  let pendingMax = 0;
  intercept(client, (_method, _request, send) => {
    pendingMax = Math.max(pendingMax, ++pending);
    return send().finally(() => pending--);
  });
  const entries = await Array.fromAsync(exportKeys(client, [{ all: true }]));
  const expiring = entries.filter(({ ttlSeconds }) => ttlSeconds > 600);
  assertEquals([expiring.map(({ key }) => text(key)), pendingMax], [keys, 512]);
});
