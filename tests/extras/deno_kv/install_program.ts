/** Runs on every runtime: code that knows only the global `Deno`, on a store in memory. */
import { installDenoKv, Kv, KvU64, openKv } from "../../../src/extras/deno_kv/mod.ts";
import { TestCluster } from "../../../src/testing/mod.ts";

const failureOf = (call) => Promise.resolve().then(call).then(() => null, (error) => error.message);
const cluster = await TestCluster.start({ members: 1 });
const { client } = cluster;

installDenoKv(client);
const kv = await Deno.openKv();
await kv.atomic().set(["visits"], new Deno.KvU64(1n)).sum(["visits"], 2n).commit();
const { value: visits } = await (await openKv(client, "default")).get(["visits"]);
const unnamedPath = await failureOf(() => Deno.openKv("./app.db"));

installDenoKv(client, { databaseOf: (path) => ({ "./app.db": "app" })[path] });
await (await Deno.openKv("./app.db")).set(["name"], "app");

const report = {
  visits: String(visits),
  classes: [kv instanceof Deno.Kv, kv instanceof Kv, visits instanceof Deno.KvU64],
  isOneClass: KvU64 === Deno.KvU64,
  range: await failureOf(() => new Deno.KvU64(-1n)) !== null,
  unnamedPath: unnamedPath?.includes("databaseOf"),
  unknownPath: (await failureOf(() => Deno.openKv("./other.db")))?.includes("its name"),
  named: (await (await openKv(client, "app")).get(["name"])).value,
};
await cluster[Symbol.asyncDispose]();
// deno-lint-ignore no-console
console.log(JSON.stringify(report));
