import { assertEquals } from "@std/assert";
import {
  jsonCodec,
  mirror,
  observeEndpoints,
  observeLeader,
  Queue,
  typed,
  watchState,
} from "../../src/entries/client.ts";
import { turn, watched, withClient } from "./recipes/fixture.ts";

Deno.test("abortOnReturn() ends a pending wait when the reader cancels", () =>
  withClient(async ({ client }) => {
    const queue = new Queue(client, "queue");
    const all: [values: AsyncGenerator<unknown>, firstCount: number][] = [
      [watchState(client, { prefix: "a" }), 1],
      [typed(client, jsonCodec()).watch({ prefix: "a" }), 0],
      [mirror(client, client, { prefix: "a", destPrefix: "b" }), 1],
      [observeEndpoints(client, "a"), 1],
      [observeLeader(client, "a"), 1],
      [queue.items(), 0],
    ];
    for (const [values, firstCount] of all) {
      const reader = ReadableStream.from(values).getReader();
      for (let i = 0; i < firstCount; i++) assertEquals((await reader.read()).done, false);
      const reading = watched(reader.read());
      for (let i = 0; i < 9; i++) await turn();
      assertEquals(reading.isSettled, false);
      await reader.cancel();
    }
    // No consumer is left to take the item.
    await queue.enqueue("item");
    await turn();
    assertEquals((await queue.tryDequeue())?.text(), "item");
  }));
