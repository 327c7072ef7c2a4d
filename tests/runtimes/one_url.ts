/**
 * Writes and watches through each URL in its arguments, over both transports. It prints a line once
 * it is connected, writes again at the end of its input, and prints each value that it then sees.
 */
import { once } from "node:events";
import process from "node:process";
import { connect, FetchTransport } from "../../src/client/mod.ts";

const deadlineMs = 120_000;
const overSocket = (url) => connect(url, { deadlineMs });
const overFetch = (url) => connect([], { deadlineMs, transport: new FetchTransport([url]) });

const pairs = [];
for (const url of process.argv.slice(2)) {
  for (const open of [overSocket, overFetch]) {
    const key = `${process.pid}/${pairs.length}`;
    // A watcher with a client of its own has no calls that would make it move.
    const [writer, watch] = [open(url), open(url).watch(key)];
    const next = watch[Symbol.asyncIterator]().next();
    await Promise.all([writer.get(key), watch.opened()]);
    pairs.push({ key, writer, next });
  }
}
process.stdout.write("connected\n");
await once(process.stdin.resume(), "end");
const values = await Promise.all(pairs.map(async ({ key, writer, next }) => {
  await writer.increment(key);
  return (await next).value.events[0].kv.text();
}));
process.stdout.write(`${values}\n`, () => process.exit(0));
