import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** A TCP proxy on this machine that adds latency without limiting throughput. */
export interface DelayProxy extends Disposable {
  /** The server's URL with the proxy's port. */
  readonly url: string;
  /** The bytes that clients have sent so far. */
  sentBytes(): number;
}

/**
 * Starts a proxy that adds about `roundTripMs` between clients and the local server at `serverUrl`.
 */
export async function delayProxy(serverUrl: string, roundTripMs: number): Promise<DelayProxy> {
  const url = new URL(serverUrl);
  const port = Number(url.port);
  let sentBytes = 0;
  const forward = (from: Socket, to: Socket, delayMs: number) => {
    const later = (act: () => void) => delayMs === 0 ? act() : setTimeout(act, delayMs);
    from.setNoDelay(true);
    from.on("data", (data) => later(() => to.write(data)));
    from.on("close", () => later(() => to.end()));
    from.on("error", () => to.destroy());
  };
  const server = createServer((client) => {
    const upstream = connect(port, "127.0.0.1");
    client.on("data", (data) => sentBytes += data.length);
    // One timer for the round trip halves the error of the platform's timers.
    forward(client, upstream, 0);
    forward(upstream, client, roundTripMs);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  url.port = `${(server.address() as AddressInfo).port}`;
  return { url: url.href, sentBytes: () => sentBytes, [Symbol.dispose]: () => void server.close() };
}
