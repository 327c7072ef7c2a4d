import { assertEquals } from "@std/assert";
import { SocketReader } from "../../../src/net/sockets/socket_reader.ts";

Deno.test("SocketReader keeps a grown buffer across a few small reads, but not across many", async () => {
  let [arriving, offered] = [0, 0];
  const reader = new SocketReader({
    read: (buffer) => Promise.resolve(Math.min(arriving, offered = buffer.length)),
  });
  const receive = async (byteCount, times) => {
    arriving = byteCount;
    for (let i = 0; i < times; i++) {
      await reader.need(1);
      reader.takeNow(reader.available);
    }
    return offered;
  };
  assertEquals(await receive(Infinity, 8), 65_536);
  for (let i = 0; i < 5; i++) {
    assertEquals(await receive(10, 10), 65_536);
    await receive(30_000, 1);
  }
  assertEquals(await receive(10, 30), 1_024);
});
