/** A store that wakes with sockets in states that workerd cannot produce on demand. */
import { assertEquals } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { ObjectStore } from "../../../src/host/cloudflare/store/object_store.ts";

/** Opens a store without authentication beside an idle outside socket, and returns whether that stays open. */
async function keepsSocket(options): Promise<boolean> {
  using sqlite = new DatabaseSync(":memory:");
  const exec = (sql: string, ...values) => {
    const rows = sqlite.prepare(sql).all(...values);
    return { toArray: () => rows };
  };
  const saved = { client: 1n, caller: 0, token: "", streamIds: [] };
  const socket = {
    readyState: 1,
    send() {},
    close: () => socket.readyState = 2,
    serializeAttachment() {},
    deserializeAttachment: () => ({ address: "", saved }),
  };
  const state = {
    storage: { sql: { exec }, transactionSync: (work) => work(), sync: () => Promise.resolve() },
    getWebSockets: (tag: string) => tag === "kvorum-outside" ? [socket] : [],
    setWebSocketAutoResponse() {},
  };
  const store = await ObjectStore.open({
    state,
    env: {},
    options,
    dashboard: (rest) => rest,
    sections: { ended: null },
    deleted: new AbortController().signal,
  });
  const isOpen = socket.readyState === 1;
  await store.log.close();
  await store.closed;
  return isOpen;
}

Deno.test("ObjectStore resumes no outside socket while authentication is disabled", async () => {
  globalThis.WebSocketRequestResponsePair = class {};
  try {
    assertEquals(await keepsSocket({}), false);
    assertEquals(await keepsSocket({ allowUnauthenticated: true }), true);
  } finally {
    delete globalThis.WebSocketRequestResponsePair;
  }
});
