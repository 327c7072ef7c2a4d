import { assertEquals } from "@std/assert";
import { exportKeys } from "../../src/client/admin/key_transfer.ts";
import { KvorumError } from "../../src/client/mod.ts";
import { KEYS } from "../../src/proto/keys.ts";
import { LEASE } from "../../src/proto/lease.ts";
import { Deployment } from "../backend/serverless/deployment.ts";
import { intercept } from "./recipes/intercept.ts";

const text = (bytes) => new TextDecoder().decode(bytes);

for (const [featureLevel, hasKeysService] of [[3, false], [3, true], [5, true]]) {
  const server = hasKeysService ? `at level ${featureLevel}` : "without the Keys service";
  Deno.test(`exportKeys() keeps the keys whose leases end meanwhile, ${server}`, () =>
    new Deployment().run(async (it) => {
      const { store } = await it.open({ featureLevel });
      const { client } = store;
      await client.put("a", "first");
      for (const key of ["busy", "deleted", "permanent", "refreshed", "untouched"]) {
        await client.put(key, "old", { ttlSeconds: 650 });
      }
      const shared = await client.leases.grant(650);
      for (const key of ["shared/1", "shared/2"]) {
        await client.put(key, "old", { lease: shared.id });
      }

      await using reader = store.connect();
      let raceCount = 0;
      intercept(reader, async (method, _request, send) => {
        if (method === KEYS.Get && !hasKeysService) throw new KvorumError("UNIMPLEMENTED", "");
        if (method === LEASE.LeaseTimeToLive && raceCount++ < 3) {
          await client.put("busy", "new", { ttlSeconds: 950 });
        }
        return await send();
      });
      const entries = exportKeys(reader, [{ all: true }]);
      await entries.next();
      const { lease } = await client.get("permanent");
      await client.put("permanent", "new");
      if (featureLevel < 5) await client.leases.revoke(lease);
      await client.leases.revoke((await client.get("deleted")).lease);
      await client.put("refreshed", "new", { ttlSeconds: 350 });
      await client.put("shared/2", "new", { ttlSeconds: 250 });
      await client.leases.revoke(shared.id);
      await client.put("unborn", "new");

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
    }));
}
