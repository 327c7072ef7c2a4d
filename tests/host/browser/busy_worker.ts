/** A worker that reads and writes a store's database without a pause, and reports each round. */
import { indexedDbDatabase } from "@kvorum/kvorum/serverless/indexeddb";

const database = indexedDbDatabase({ name: "busy" });
while (true) {
  await database.putObject("object", new Uint8Array(2_000));
  await database.read(1);
  postMessage("busy");
}
