/** Gives a page's scripts the package's entry points as the global `kvorum`. */
import * as serverless from "@kvorum/kvorum/serverless";
import { sharedDatabaseSuite } from "@kvorum/kvorum/serverless/conformance";
import { indexedDbDatabase } from "@kvorum/kvorum/serverless/indexeddb";
import { indexedDbLogStore } from "@kvorum/kvorum/storage/indexeddb";

Object.assign(globalThis, {
  kvorum: { ...serverless, sharedDatabaseSuite, indexedDbDatabase, indexedDbLogStore },
});
