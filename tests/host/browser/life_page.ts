/** Gives a page's scripts the store, the replica and the client as the global `kvorum`. */
import * as browser from "@kvorum/kvorum/browser";
import { openStore } from "@kvorum/kvorum/serverless";
import { indexedDbDatabase } from "@kvorum/kvorum/serverless/indexeddb";

Object.assign(globalThis, { kvorum: { ...browser, openStore, indexedDbDatabase } });
