/** Closes a client whose server has accepted its WebSocket and is silent since. It must exit. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import process from "node:process";
import { connect } from "../../src/client/mod.ts";

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const client = connect(`http://127.0.0.1:${server.address().port}`, { connectTimeoutMs: 600_000 });
const [{ headers }, socket] = await once(server, "upgrade");
const accept = createHash("sha1")
  .update(`${headers["sec-websocket-key"]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
socket.write(
  "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
    `Sec-WebSocket-Accept: ${accept}\r\n\r\n`,
);
await once(socket, "data");
socket.unref();
server.unref();
await client.close();
process.stdout.write(
  JSON.stringify(process.getActiveResourcesInfo().filter((it) => /TCP/.test(it))),
);
socket.destroy();
