import { lock, openBrowserReplica, signOutBrowserReplica } from "@kvorum/kvorum/browser";
import { connectionStore, keyStore } from "@kvorum/kvorum/stores";

Object.assign(globalThis, {
  kvorum: { connectionStore, keyStore, lock, openBrowserReplica, signOutBrowserReplica },
});
