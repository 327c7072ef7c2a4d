/** A replica's worker that reports how it was started, and where a relative endpoint leads. */
import { connect } from "@kvorum/kvorum";
import "@kvorum/kvorum/browser/worker";

const reports = new BroadcastChannel("dialled");
connect("./kv", {
  webSocket(url) {
    reports.postMessage(`${location.protocol} ${new URL(url).pathname}`);
    return new WebSocket(url);
  },
}).close();
