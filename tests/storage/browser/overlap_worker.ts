/** Uses IndexedDB concurrently, and reports the most transactions that one connection had open. */
import { get, promisifyRequest, set } from "idb-keyval";
import { Connection } from "../../../src/backend/serverless/adapters/indexeddb/connection.ts";
import { StrictStore } from "../../../src/storage/indexeddb/strict_store.ts";
import { finishTransactions } from "../../../src/storage/web/transaction_queue.ts";

let openCount = 0;
let openCountMax = 0;
let onBegin = () => {};
const { transaction: create } = IDBDatabase.prototype;
IDBDatabase.prototype.transaction = function (...args) {
  const transaction = create.apply(this, args);
  openCountMax = Math.max(openCountMax, ++openCount);
  for (const type of ["complete", "abort"]) transaction.addEventListener(type, () => openCount--);
  onBegin();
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

// The second write is queued behind the first, and must never start.
const last = await StrictStore.open("copy", "copy");
for (const value of ["first", "second"]) set("key", value, last.use);
await new Promise((resolve) => onBegin = resolve);
await finishTransactions();
const openAtEnd = openCount;
const database = await promisifyRequest(indexedDB.open("copy"));
const lastValue = await promisifyRequest(
  database.transaction("kvorum").objectStore("kvorum").get("key"),
);

postMessage({ openAtEnd, lastValue, openCountMax, values: [fromStore, fromConnection] });
