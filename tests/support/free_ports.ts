/**
 * Ports for test servers. Port 0 is unsuitable: the system also uses the ephemeral range for
 * outgoing connections, which may take the port before the server binds it.
 */

/** Why: `fetch` and `WebSocket` refuse the Fetch standard's "bad ports", which end at 10080. */
const FIRST_PORT = 10_400;
const LAST_PORT = 32_000;
const BLOCK_PORTS = 400;
/** The largest offset that one request may use. */
const OFFSET_MAX = 50;
/** After this many failed attempts, ports that were handed out become candidates again. */
const ATTEMPTS = 100;

/**
 * Test files run in parallel, and a chosen port looks free until its server binds it. Each process
 * therefore reserves a block by listening on the block's first port.
 */
const block = reserveBlock();
/** Ports that were handed out. Their servers may not listen yet. */
const handedOut = new Set<number>();

function reserveBlock(): number {
  for (;;) {
    const blocks = Math.floor((LAST_PORT - FIRST_PORT) / BLOCK_PORTS);
    const port = FIRST_PORT + BLOCK_PORTS * Math.floor(Math.random() * blocks);
    try {
      Deno.listen({ hostname: "127.0.0.1", port });
      return port;
    } catch {
      // Another process owns this block.
    }
  }
}

/** Returns `count` ports that are currently free. */
export function freePorts(count: number): number[] {
  return Array.from({ length: count }, () => freePortBlock([0]));
}

/** Returns a base port for which all `offsets` are currently free. */
export function freePortBlock(offsets: readonly number[]): number {
  for (let attempts = 1;; attempts++) {
    if (attempts % ATTEMPTS === 0) handedOut.clear();
    const base = block + 1 + Math.floor(Math.random() * (BLOCK_PORTS - 1 - OFFSET_MAX));
    const ports = offsets.map((offset) => base + offset);
    if (ports.some((port) => handedOut.has(port))) continue;
    const listeners: Deno.TcpListener[] = [];
    try {
      for (const port of ports) listeners.push(Deno.listen({ hostname: "127.0.0.1", port }));
      for (const port of ports) handedOut.add(port);
      return base;
    } catch {
      // A port is in use, so try another base.
    } finally {
      for (const listener of listeners) listener.close();
    }
  }
}
