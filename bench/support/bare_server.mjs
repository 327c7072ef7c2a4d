// Accepts TCP connections and reads from them, with the API that a member uses on this runtime.
// Prints its port, and writes one byte to each connection.
import { createServer } from "node:net";
import process from "node:process";

const GREETING = new Uint8Array(1);

if ("Deno" in globalThis) {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  process.stdout.write(`${listener.addr.port}\n`);
  for await (const socket of listener) {
    await socket.write(GREETING);
    socket.read(new Uint8Array(1)).then(() => socket.close());
  }
} else {
  const server = createServer((socket) => socket.resume().write(GREETING));
  server.listen(0, "127.0.0.1", () => process.stdout.write(`${server.address().port}\n`));
}
