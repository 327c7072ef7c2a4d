import { assertEquals } from "@std/assert";
import { MemoryClient } from "./memory_client.ts";
import { turn } from "../../support/until.ts";

/** The HTTP chunks in which the server sends a body that arrives in these parts. */
async function chunksOf(parts: readonly string[], type: string): Promise<string[]> {
  const left = [...parts];
  const client = new MemoryClient(() =>
    new Response(
      new ReadableStream(
        {
          async pull(controller) {
            await turn();
            const part = left.shift();
            if (part === undefined) controller.close();
            else controller.enqueue(new TextEncoder().encode(part));
          },
        },
        { highWaterMark: 0 },
      ),
      { headers: { "content-type": type } },
    )
  );
  client.send("POST /v3/watch HTTP/1.1\r\nhost: kvorum\r\n\r\n");
  let received = await client.received();
  while (!received.endsWith("\r\n0\r\n\r\n")) received = await client.received();
  await client.end();
  const chunks: string[] = [];
  for (let at = received.indexOf("\r\n\r\n") + 4;;) {
    const end = received.indexOf("\r\n", at);
    const length = parseInt(received.slice(at, end), 16);
    if (length === 0) return chunks;
    chunks.push(received.slice(end + 2, end + 2 + length));
    at = end + 4 + length;
  }
}

const LONG = `{"result":"${"x".repeat(200_000)}"}\n`;

Deno.test("Chunks hold one JSON line each, however the lines are split or joined", async () => {
  const lines = ['{"a":1}\n', '{"b":2}\n', LONG, '{"c":3}\n'];
  const text = lines.join("");
  const cuts: readonly (readonly string[])[] = [
    [text],
    lines,
    [text.slice(0, 3), text.slice(3, 12), text.slice(12, 100_000), text.slice(100_000)],
  ];
  for (const parts of cuts) assertEquals(await chunksOf(parts, "application/json"), lines);
});

Deno.test("Chunks pass through when the body is not JSON or has no newlines", async () => {
  const events = ["event:created\ndata:1\n\n", "data:2\n\n"];
  assertEquals(await chunksOf(events, "text/event-stream"), events);
  const pieces = Array.from({ length: 5 }, () => "x".repeat(400_000));
  const large = await chunksOf(pieces, "application/json");
  assertEquals(large.join(""), pieces.join(""));
  assertEquals(large.length, 2);
});
