/**
 * Closes a client whose server has accepted its WebSocket and is silent since. It must exit.
 * With the argument `shared`, the program has its own WebSocket to the same URL, which must stay.
 */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import process from "node:process";
import { connect } from "../../src/client/mod.ts";

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const host = `127.0.0.1:${server.address().port}`;
const client = connect(`http://${host}`, { connectTimeoutMs: 600_000 });
const [{ headers, url }, socket] = await once(server, "upgrade");
const accept = createHash("sha1")
  .update(`${headers["sec-websocket-key"]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
socket.write(
  "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
    `Sec-WebSocket-Accept: ${accept}\r\n\r\n`,
);
await once(socket, "data");
const sockets = [socket];
if (process.argv[2] === "shared") {
  new WebSocket(`ws://${host}${url}`);
  sockets.push((await once(server, "upgrade"))[1]);
}
for (const each of [...sockets, server]) each.unref();
await client.close();
process.stdout.write(
  JSON.stringify(process.getActiveResourcesInfo().filter((it) => /TCP/.test(it))),
);
for (const each of sockets) each.destroy();
