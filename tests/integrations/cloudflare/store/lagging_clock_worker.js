/** Ends a lease and changes a key in ways that the holder and the cache are not told of. */
import { env } from "cloudflare:workers";
import { leasing, lock } from "@kvorum/kvorum";
import { connectObject } from "@kvorum/kvorum/cloudflare/client";
export { KvorumObject as Store } from "@kvorum/kvorum/cloudflare/slim";

const ACTIONS = {
  hold: (client, losesLease) =>
    lock(client, "lock", async ({ key }) => {
      if (losesLease) await client.leases.revoke((await client.get(key)).lease);
    }).then(() => "exclusive", ({ name }) => name),
  async readTwice(client) {
    await client.put("key", "old");
    await using cached = leasing(client, "leasing/");
    const first = await cached.get("key");
    await client.put("key", "new");
    return [first.text(), (await cached.get("key")).text()];
  },
};

export default {
  async fetch(request) {
    await using client = connectObject(env.Store.getByName("app"));
    const action = new URL(request.url).pathname.split("/").at(-1);
    return Response.json(await ACTIONS[action](client, ...await request.json()));
  },
};
