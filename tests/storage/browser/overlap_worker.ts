/** Uses IndexedDB concurrently, and reports the most transactions that one connection had open. */
import { get, promisifyRequest, set } from "idb-keyval";
import { Connection } from "../../../src/backend/serverless/adapters/indexeddb/connection.ts";
import { StrictStore } from "../../../src/storage/indexeddb/strict_store.ts";

let openCount = 0;
let openCountMax = 0;
const { transaction: create } = IDBDatabase.prototype;
IDBDatabase.prototype.transaction = function (...args) {
  const transaction = create.apply(this, args);
  openCountMax = Math.max(openCountMax, ++openCount);
  for (const type of ["complete", "abort"]) transaction.addEventListener(type, () => openCount--);
  return transaction;
};

const store = await StrictStore.open("copy", "copy");
await get("key", store.use);
const stored = Promise.all([set("key", "copy", store.use), get("key", store.use)]);
store.close();
const [, fromStore] = await stored;

const connection = new Connection("log");
await connection.read(() => {});
const logged = Promise.all([
  connection.write(({ mail }) => void mail.put("log", "key")),
  connection.read(({ mail }) => promisifyRequest(mail.get("key"))),
]);
connection.close();
const [, fromConnection] = await logged;

postMessage({ openCountMax, values: [fromStore, fromConnection] });
