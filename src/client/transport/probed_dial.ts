/**
 * Redials in Firefox, which keeps the connection of a WebSocket that is closed during its
 * handshake. Six unanswered handshakes fill its pool for that server, and it sends no other for
 * minutes. An aborted `fetch` does close its connection, so a redial first waits for the server to
 * respond to one.
 */
import type { Channel } from "../../net/channel/channel.ts";

/** Whether this browser needs {@linkcode probedDial}. */
export function keepsAbandonedHandshakes(): boolean {
  return globalThis.navigator?.userAgent?.includes("Firefox/") ?? false;
}

/** Wraps `dial`, so that it is not called while `url` is silent. The first dial has no probe. */
export function probedDial(url: string, dial: () => Channel): () => Channel {
  let needsProbe = false;
  const probedChannel = (): Channel => {
    const closed = new AbortController();
    let inner: Channel | null = null;
    return {
      get bufferedBytes() {
        return inner?.bufferedBytes ?? 0;
      },
      async start(handler) {
        const { signal } = closed;
        const probe = fetch(url, { method: "HEAD", mode: "no-cors", cache: "no-store", signal });
        // deno-lint-ignore kvorum/no-silent-catch -- a failure is no silence, and may spare WebSockets
        await probe.catch(() => {});
        if (signal.aborted) return;
        // On a slow link the probe may have used up this attempt's time, so the next goes without.
        needsProbe = false;
        const onOpen = () => {
          needsProbe = true;
          handler.onOpen();
        };
        (inner = dial()).start({ ...handler, onOpen });
      },
      send: (bytes) => inner?.send(bytes),
      sendTextPing: () => inner?.sendTextPing?.(),
      close(code, reason) {
        closed.abort();
        inner?.close(code, reason);
      },
    };
  };
  return () => {
    if (needsProbe) return probedChannel();
    const channel = dial();
    needsProbe = true;
    return channel;
  };
}
