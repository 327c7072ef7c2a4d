/**
 * A worker that writes to the page's IndexedDB store without a pause, and reports its first write.
 */
import { openStore } from "@kvorum/kvorum/serverless";
import { indexedDbDatabase } from "@kvorum/kvorum/serverless/indexeddb";

const { client } = await openStore({ database: indexedDbDatabase() });
const write = () => client.put("written in a worker", "", { deadlineMs: Infinity });
await write();
postMessage("writing");
while (true) await write();
