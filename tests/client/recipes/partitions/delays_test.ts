/** Requests and events that arrive late. */
import { assertEquals } from "@std/assert";
import { Session } from "../../../../src/client/mod.ts";
import { Entries } from "../../../../src/client/recipes/partitions/entries.ts";
import { test } from "./group.ts";

test("a late release keeps the entry of a later claim", async (it) => {
  const client = await it.client();
  const entries = new Entries(await Session.open(client), { name: "rooms", count: 1, value: "a" });
  const { signal } = new AbortController();
  const first = await entries.claim(0, signal);
  await entries.release(first, signal);
  const second = await entries.claim(0, signal);
  await entries.release(first, signal);
  assertEquals((await client.get(second.key))?.createRevision, second.token);
});

test("a function keeps running while the watch has yet to show its claim", async (it) => {
  const delayWatches = ({ transport }) => {
    const open = transport.open.bind(transport);
    transport.open = (...args) => {
      const stream = open(...args);
      const next = stream.next.bind(stream);
      stream.next = () => next().finally(() => it.sleep(100));
      return stream;
    };
  };
  await it.join("a", { prepare: delayWatches });
  await it.sleep(5_000);
  assertEquals([it.runs.length, it.live.length], [6, 6]);
});
