/** A program that serves an echo through `nodeHandlers`, and prints its port. */
import { createServer } from "node:http";
import process from "node:process";
import { nodeHandlers } from "../../src/host/http_server/mod.ts";

const { request, upgrade } = nodeHandlers({
  async fetch(request) {
    if (request.url.endsWith("/refuse")) return new Response("refused", { status: 401 });
    return new Response(await request.text().catch(() => "the client has left"));
  },
});
const server = createServer(request).on("upgrade", (incoming, socket, head) => {
  const handOver = () => upgrade(incoming, socket, head);
  // As an application does that first checks a session, or first parses the body.
  if (incoming.url === "/later") setTimeout(handOver, 20);
  else if (incoming.url === "/parsed") incoming.on("data", () => {}).on("end", handOver);
  else handOver();
}).listen(0, "127.0.0.1", () => {
  process.stdout.write(`${(server.address() as { port: number }).port}\n`);
});
