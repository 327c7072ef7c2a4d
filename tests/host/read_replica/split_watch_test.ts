import { assertEquals } from "@std/assert";
import { encodeUtf8 } from "../../../src/base/utf8.ts";
import { connect, op } from "../../../src/client/mod.ts";
import { ReadReplica } from "../../../src/host/read_replica/mod.ts";
import { create } from "../../../src/proto/codec.ts";
import { WATCH, WatchCreateRequest } from "../../../src/proto/watch.ts";
import { BreakingCluster } from "./breaking_cluster.ts";

const LOCAL = 1;
const FORWARDED = 2;

function creation(watchId: number, prefix: string, fields = {}) {
  const keys = { key: encodeUtf8(`${prefix}/`), rangeEnd: encodeUtf8(`${prefix}0`) };
  return { createRequest: create(WatchCreateRequest, { watchId, ...keys, ...fields }) };
}

/** One stream on a read replica, with a watch of its copy and one that it forwards. */
async function begin(fields = {}) {
  const stack = new AsyncDisposableStack();
  const cluster = stack.use(new BreakingCluster());
  stack.use(cluster.member);
  const select = { prefix: "local/" };
  const replica = stack.use(await ReadReplica.open({ endpoints: cluster.dial, select }));
  const client = stack.use(connect(() => replica.dial()));
  // The replica forwards a watch until it knows the client's rights.
  await client.get("far/");
  const stream = client.transport.open(WATCH.Watch, creation(LOCAL, "local", fields));
  await stream.next();
  stream.send(creation(FORWARDED, "far", fields));
  await stream.next();
  const writer = stack.use(connect(cluster.dial));
  return { writer, client, stream, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

Deno.test("SplitWatch opens a further watch on a stream that is far behind", async () => {
  await using fixture = await begin();
  const { writer, client, stream } = fixture;
  for (let i = 0; i < 300; i++) await writer.put(`far/${i}`, new Uint8Array(30_000));
  stream.send(creation(3, "other"));
  // The response shows that the member has received the request before it.
  await client.get("far/0");
  let [eventCount, createdCount] = [0, 0];
  while (eventCount < 300 || createdCount === 0) {
    const { events, created } = await stream.next();
    eventCount += events.length;
    createdCount += Number(created);
  }
  assertEquals([eventCount, createdCount], [300, 1]);
});

Deno.test("SplitWatch reports progress after the last watch of one side is cancelled", async () => {
  for (const watchId of [LOCAL, FORWARDED]) {
    await using fixture = await begin();
    const { stream } = fixture;
    stream.send({ cancelRequest: { watchId } });
    stream.send({ progressRequest: {} });
    const responses = [await stream.next(), await stream.next()];
    assertEquals(responses.map((it) => [it.watchId, it.canceled]).sort(), [
      [-1, false],
      [watchId, true],
    ]);
  }
});

Deno.test("SplitWatch sends no other watch's response between two fragments", async () => {
  await using fixture = await begin({ fragment: true, prevKv: true });
  const { writer, client, stream } = fixture;
  const value = new Uint8Array(1_000_000);
  for (let i = 0; i < 5; i++) await writer.put(`far/${i}`, value);
  for (let i = 0; i < 5; i++) await stream.next();
  await writer.txn().do(op.delete({ prefix: "far/" })).commit();
  const responses = [await stream.next()];
  await client.put("local/1", "");
  while (responses.length < 4) responses.push(await stream.next());
  assertEquals(responses.map(({ watchId, fragment }) => [watchId, fragment]), [
    [FORWARDED, true],
    [FORWARDED, true],
    [FORWARDED, false],
    [LOCAL, false],
  ]);
});

Deno.test("SplitWatch reports no progress behind an event that it has sent", async () => {
  await using fixture = await begin();
  const { client, stream } = fixture;
  // A watch of a future revision keeps the cluster from responding.
  stream.send(creation(3, "far", { startRevision: 1_000 }));
  await stream.next();
  stream.send({ progressRequest: {} });
  await client.put("local/1", "");
  await stream.next();
  for (const watchId of [FORWARDED, 3]) stream.send({ cancelRequest: { watchId } });
  const responses = [await stream.next(), await stream.next()];
  await client.put("local/2", "");
  responses.push(await stream.next());
  assertEquals(responses.map(({ watchId }) => watchId), [FORWARDED, 3, LOCAL]);
});

Deno.test("SplitWatch reports progress after the history of a watch that was just requested", async () => {
  await using fixture = await begin();
  const { client, stream } = fixture;
  stream.send({ cancelRequest: { watchId: FORWARDED } });
  await stream.next();
  await client.put("far/1", "");
  await client.put("local/1", "");
  await stream.next();
  stream.send(creation(3, "far", { startRevision: 2 }));
  stream.send({ progressRequest: {} });
  const responses = [await stream.next(), await stream.next(), await stream.next()];
  assertEquals(responses.map(({ watchId, events }) => [watchId, events.length]), [
    [3, 0],
    [3, 1],
    [-1, 0],
  ]);
});
