/**
 * Closes a client whose server has accepted its WebSocket and is silent since. It must exit.
 * With the argument `shared`, the program has its own WebSocket to the same URL, which must stay.
 * With `custom`, the program also makes the client's WebSocket, so both must stay.
 * With `wrapped`, the program replaces the global class, so the client's WebSocket must stay.
 */
import { createHash } from "node:crypto";
import { on, once } from "node:events";
import { createServer } from "node:http";
import process from "node:process";
import { connect } from "../../src/client/mod.ts";

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const host = `127.0.0.1:${server.address().port}`;
const mode = process.argv[2];
const upgrades = on(server, "upgrade");
const nextUpgrade = async () => (await upgrades.next()).value;
function dialSeveral(url) {
  new WebSocket(`${url}?own`);
  return new WebSocket(url);
}
if (mode === "wrapped") globalThis.WebSocket = class extends WebSocket {};
const webSocket = mode === "custom" ? dialSeveral : undefined;
const client = connect(`http://${host}`, { connectTimeoutMs: 600_000, webSocket });
const arrivals = [await nextUpgrade()];
if (mode === "custom") arrivals.push(await nextUpgrade());
const [{ headers, url }, socket] = arrivals.find(([request]) => !request.url.endsWith("?own"));
const accept = createHash("sha1")
  .update(`${headers["sec-websocket-key"]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
socket.write(
  "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
    `Sec-WebSocket-Accept: ${accept}\r\n\r\n`,
);
await once(socket, "data");
if (mode === "shared") {
  new WebSocket(`ws://${host}${url}`);
  arrivals.push(await nextUpgrade());
}
const sockets = arrivals.map(([, socket]) => socket);
for (const each of [...sockets, server]) each.unref();
await client.close();
process.stdout.write(
  JSON.stringify(process.getActiveResourcesInfo().filter((it) => /TCP/.test(it))),
);
for (const each of sockets) each.destroy();
