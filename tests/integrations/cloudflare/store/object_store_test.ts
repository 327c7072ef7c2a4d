/** An object's store in states that workerd cannot produce on demand. */
import { assertEquals } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { SqlDatabase } from "../../../../src/backend/serverless/adapters/sql_database.ts";
import { connect, snapshot } from "../../../../src/client/mod.ts";
import { putRequest } from "../../../../src/client/kv/operation.ts";
import { ObjectHost } from "../../../../src/integrations/cloudflare/object_host.ts";
import { GuestStore } from "../../../../src/integrations/cloudflare/store/guest_store.ts";
import { ObjectStore } from "../../../../src/integrations/cloudflare/store/object_store.ts";
import { storageDriver } from "../../../../src/integrations/cloudflare/store/storage_driver.ts";
import { KV } from "../../../../src/proto/kv.ts";
import { turn } from "../../../support/until.ts";

function storageOn(sqlite: DatabaseSync) {
  const exec = (sql: string, ...values) => {
    const rows = sqlite.prepare(sql).all(...values);
    return { toArray: () => rows };
  };
  return { sql: { exec }, transactionSync: (work) => work(), sync: () => Promise.resolve() };
}

function hostOn(sqlite: DatabaseSync, deleteAll = () => Promise.resolve()) {
  const resolve = () => Promise.resolve(null);
  const alarms = { getAlarm: resolve, setAlarm: resolve, deleteAlarm: resolve };
  const state = {
    storage: { ...storageOn(sqlite), ...alarms, deleteAll, transaction() {} },
    blockConcurrencyWhile: (work) => Promise.resolve(work()),
    getWebSockets: () => [],
    setWebSocketAutoResponse() {},
  };
  const hooks = { onAlarm() {}, onConstructed() {} };
  return new ObjectHost({ state, env: {}, options: {}, dashboard: (rest) => rest }, hooks);
}

function withWorkersGlobals(): Disposable {
  globalThis.WebSocketRequestResponsePair = class {};
  return { [Symbol.dispose]: () => void delete globalThis.WebSocketRequestResponsePair };
}

/**
 * Opens a store without authentication beside an idle outside socket, and returns whether that
 * stays open.
 */
async function keepsSocket(options): Promise<boolean> {
  using sqlite = new DatabaseSync(":memory:");
  const saved = { client: 1n, caller: 0, token: "", streamIds: [] };
  const socket = {
    readyState: 1,
    send() {},
    close: () => socket.readyState = 2,
    serializeAttachment() {},
    deserializeAttachment: () => ({ address: "", saved }),
  };
  const state = {
    storage: storageOn(sqlite),
    getWebSockets: (tag: string) => tag === "kvorum-outside" ? [socket] : [],
    setWebSocketAutoResponse() {},
  };
  const store = await ObjectStore.open({
    state,
    env: {},
    options,
    dashboard: (rest) => rest,
    sections: { ended: null },
    catchUpTurn: state.storage,
    onLoaded() {},
    stopped: new AbortController().signal,
  });
  const isOpen = socket.readyState === 1;
  await store.log.close();
  await store.closed;
  return isOpen;
}

Deno.test("ObjectStore resumes no outside socket while authentication is disabled", async () => {
  using _ = withWorkersGlobals();
  assertEquals(await keepsSocket({}), false);
  assertEquals(await keepsSocket({ allowUnauthenticated: true }), true);
});

Deno.test("GuestStore saves no snapshot of a store that exists, however much it writes", async () => {
  using sqlite = new DatabaseSync(":memory:");
  const storage = storageOn(sqlite);
  const guest = new GuestStore({ state: { storage }, env: {}, options: { featureLevel: 3 } });
  for (let i = 0; i < 10; i++) {
    await guest.call(KV.Put, putRequest(`${i}`, new Uint8Array(1_000_000)));
    await turn();
  }
  guest.close();
  assertEquals((await new SqlDatabase(storageDriver(storage)).readSnapshot()).index, 0);
});

Deno.test("ObjectHost.deleteForGood() records the deletion before any other event can run", async () => {
  using sqlite = new DatabaseSync(":memory:");
  const deleted = Promise.withResolvers<void>();
  const host = hostOn(sqlite, () => deleted.promise);
  const deleting = host.deleteForGood();
  const { status } = await host.fetch(new Request("http://localhost/health"));
  deleted.resolve();
  await deleting;
  assertEquals(status, 410);
});

Deno.test("ObjectHost.restore() stops an open store whose tables were dropped", async () => {
  using _ = withWorkersGlobals();
  using sqlite = new DatabaseSync(":memory:");
  const host = hostOn(sqlite);
  const old = await host.open();
  await using client = connect(old.dial);
  const backup = new Blob(await Array.fromAsync(snapshot(client)));
  for (
    const { name } of sqlite.prepare("SELECT name FROM sqlite_master WHERE type = 'table'").all()
  ) {
    sqlite.exec(`DROP TABLE "${name}"`);
  }
  await host.restore(backup.stream(), backup.size);
  const restored = await host.open();
  await restored.log.close();
  assertEquals([old.stopped.aborted, restored === old], [true, false]);
});
