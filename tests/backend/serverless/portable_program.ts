/**
 * Two instances on the PostgreSQL database named by the last argument. Prints what they computed.
 */
import process from "node:process";
import { lock, openStore, restoreStore, snapshot } from "../../../src/entries/serverless.ts";
import { postgresDatabase } from "../../../src/backend/serverless/adapters/postgres/mod.ts";

const [url, name] = process.argv.slice(-2);
const open = (name: string) =>
  openStore({ database: postgresDatabase(url, { name }), rootPassword: "secret" });
const stores = await Promise.all([open(name), open(name)]);
await Promise.all(stores.map(async ({ client }) => {
  for (let i = 0; i < 5; i++) {
    await lock(client, "lock", async () => {
      await client.put("count", `${Number((await client.get("count"))?.text() ?? 0) + 1}`);
      await client.put("filler", new Uint8Array(300_000));
    });
  }
}));
await stores[0].client.get("count");
const parts = await Array.fromAsync(snapshot(stores[0].client), (part) => part.slice());
const backup = new Uint8Array(await new Blob(parts).arrayBuffer());
await restoreStore(backup, { database: postgresDatabase(url, { name: `${name}.copy` }) });
stores.push(await open(name), await open(`${name}.copy`));
const body = JSON.stringify({ name: "root", password: "secret" });
const request = new Request("http://localhost/v3/auth/authenticate", { method: "POST", body });
const counts = await Promise.all(
  stores.map(async ({ client }) => (await client.get("count"))?.text()),
);
process.stdout.write(`${counts} ${(await stores[3].fetch(request)).status}`);
await Promise.all(stores.map((store) => store.close()));
