import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import * as kvorum from "../../../../src/client/mod.ts";
import { aborted } from "../../../../src/client/recipes/wait.ts";
import { withClient } from "../fixture.ts";
import { deletes, intercept, puts } from "../intercept.ts";
import { test, TTL_MS, untilAborted } from "./group.ts";

const { KvorumError, op, OutcomeUnknownError, ownPartitions, SessionLostError } = kvorum;
const ROOT = "rooms/.partitions/";

/** A function that ignores its signal in one partition, until the test releases it. */
function stuckIn(stuckPartition: number) {
  const { promise, resolve } = Promise.withResolvers<void>();
  const run = async (owned) => {
    await untilAborted(owned);
    if (owned.partition === stuckPartition) await promise;
  };
  return { run, release: resolve };
}

/** Makes a client's watches deliver nothing more once `isStalled` holds. */
function stallWatches({ transport }, isStalled: () => boolean): void {
  const open = transport.open.bind(transport);
  transport.open = (...args) => {
    const stream = open(...args);
    const next = stream.next.bind(stream);
    stream.next = () => next().then((it) => isStalled() ? new Promise(() => {}) : it);
    return stream;
  };
}

/** A worker whose calls share one link, which each checkpoint occupies as 80 kB do at 5 Mbit/s. */
function onSlowLink(it, { reads }: { reads: boolean }) {
  const saved: number[] = [];
  let freeAtMs = 0;
  const prepare = (client) =>
    intercept(client, async (_method, request, send) => {
      const isRead = request.key && new TextDecoder().decode(request.key).startsWith("saved/");
      const nowMs = it.clock.nowMs();
      freeAtMs = Math.max(freeAtMs, nowMs) + (isRead || puts(request, "saved/") ? 128 : 0);
      await it.sleep(freeAtMs - nowMs + 150);
      return await send();
    });
  const run = async ({ partition, signal, fence }, client) => {
    if (reads) await client.get(`saved/${partition}`);
    await aborted(signal);
    const txn = client.txn().when(fence).do(op.put(`saved/${partition}`, "state"));
    if ((await txn.commit()).succeeded) saved.push(partition);
  };
  return { saved, options: { count: 256, prepare, run } };
}

test("a join or a departure moves only the partitions that must move", async (it) => {
  const options = { count: 32 };
  const moves = async (change) => {
    const [startCount, before] = [it.runs.length, it.live];
    await change();
    const stopped = before.filter(({ signal }) => signal.aborted).length;
    return { started: it.runs.length - startCount, stopped, ...it.counts() };
  };
  const a = await it.join("a", options);
  const join = (value) => moves(() => it.join(value, options));
  assertEquals(await join("b"), { started: 16, stopped: 16, a: 16, b: 16 });
  assertEquals(await join("c"), { started: 10, stopped: 10, a: 11, b: 11, c: 10 });
  assertEquals(await moves(a.drain), { started: 11, stopped: 11, b: 16, c: 16 });
  assertEquals(a.call, { state: "resolved", value: undefined });
});

test("a worker without a share takes over when another leaves", async (it) => {
  const a = await it.join("a", { count: 1 });
  await it.join("b", { count: 1 });
  assertEquals(it.counts(), { a: 1 });
  await a.client.close();
  await it.settle();
  assertEquals({ call: a.call.state, ...it.counts() }, { call: "resolved", b: 1 });
});

test("the next owner starts after the last checkpoint, with a greater token", async (it) => {
  const read: (string | undefined)[] = [];
  const run = async ({ signal, fence, token }, client) => {
    read.push((await client.get("checkpoint"))?.text());
    await aborted(signal);
    await it.sleep(2 * TTL_MS);
    await client.txn().when(fence).do(op.put("checkpoint", `${token}`)).commit();
  };
  const a = await it.join("a", { count: 1, run });
  await it.join("b", { count: 1, run });
  await a.drain();
  assertEquals({ runs: it.runs.length, call: a.call.state }, { runs: 1, call: "pending" });
  await it.sleep(2 * TTL_MS);
  const [first, second] = it.runs;
  assertEquals(read, [undefined, `${first.token}`]);
  assert(second.token > first.token);
  assertEquals((await a.client.txn().when(first.fence).commit()).succeeded, false);
});

test("a join and a drain keep every last checkpoint on a slow link", async (it) => {
  const { saved, options } = onSlowLink(it, { reads: false });
  const a = await it.join("a", options);
  await it.sleep(TTL_MS);
  await it.join("b", { count: 256 });
  await it.sleep(3 * TTL_MS);
  assertEquals({ saved: saved.length, ...it.counts() }, { saved: 128, a: 128, b: 128 });
  await a.drain();
  await it.sleep(3 * TTL_MS);
  assertEquals({ saved: saved.length, ...it.counts() }, { saved: 256, b: 256 });
  assertEquals({ call: a.call.state, errors: it.errors }, { call: "resolved", errors: [] });
});

test("a worker keeps its session while it reads its checkpoints on a slow link", async (it) => {
  await it.join("a", onSlowLink(it, { reads: true }).options);
  await it.sleep(5 * TTL_MS);
  assertEquals({ runs: it.runs.length, ...it.counts() }, { runs: 256, a: 256 });
});

test("a drain does not wait between functions that end at once", async (it) => {
  const stop = new AbortController();
  const a = await it.join("a", { count: 256, signal: stop.signal });
  stop.abort();
  await it.sleep(500);
  assertEquals({ call: a.call.state, runs: it.runs.length }, { call: "resolved", runs: 256 });
});

test("functions that never end delay a drain by one second for each 16", async (it) => {
  const a = await it.join("a", { count: 64, run: () => new Promise(() => {}) });
  await a.drain();
  await it.sleep(1_500);
  assertEquals({ runs: it.runs.length, live: it.live.length }, { runs: 64, live: 0 });
});

for (const cause of ["a lost session", "closing the client"]) {
  test(`${cause} aborts all functions at once, also during a drain`, async (it) => {
    const a = await it.join("a", { count: 256, run: () => new Promise(() => {}) });
    await a.drain();
    assert(it.live.length > 128);
    if (cause === "a lost session") {
      await a.client.leases.revoke((await a.client.get(it.runs[0].key)).lease);
      await it.sleep(TTL_MS / 3);
    } else {
      const closing = a.client.close();
      assertEquals(it.live.length, 0);
      await closing;
    }
    assertEquals(it.live.length, 0);
  });
}

test("an instance whose clock is ahead takes partitions only from a dead worker", async (it) => {
  const a = await it.join("a");
  await it.join("b", { instance: { aheadMs: 90_000 } });
  await it.sleep(2 * TTL_MS);
  assertEquals({ runs: it.runs.length, ...it.counts() }, { runs: 9, a: 3, b: 3 });
  a.clock.kill();
  await it.sleep(TTL_MS / 2);
  assertEquals(it.counts().b, 3);
  await it.sleep(2 * TTL_MS);
  assertEquals(it.counts().b, 6);
});

test("a worker with an outdated view cannot claim a partition that is taken", async (it) => {
  const other = await it.client();
  const session = await kvorum.Session.open(other);
  let lock;
  const prepare = (client) =>
    intercept(client, async (_method, request, send) => {
      if (puts(request, `${ROOT}6/0/`)) lock ??= await kvorum.Lock.acquire(session, `${ROOT}6/0`);
      return await send();
    });
  await it.join("a", { prepare });
  assertEquals({ taken: it.runsOf(0).length, ...it.counts() }, { taken: 0, a: 5 });
  assertEquals((await kvorum.queryLock(other, `${ROOT}6/0`)).waiters, []);
  await lock.release();
  await it.settle();
  assertEquals(it.counts(), { a: 6 });
});

test("a worker that was paused during its claim does not start on an expired lease", async (it) => {
  let lateToken;
  const prepare = (client) =>
    intercept(client, async (_method, request, send) => {
      const response = await send();
      if (lateToken !== undefined || !puts(request, `${ROOT}6/0/`)) return response;
      lateToken = response.revision;
      client.clock.jump(2 * TTL_MS, 2 * TTL_MS);
      return response;
    });
  await it.join("a", { prepare });
  const lateRuns = it.runs.filter(({ token }) => token <= lateToken).length;
  assertEquals({ lateRuns, ...it.counts() }, { lateRuns: 0, a: 6 });
});

test("a claim or release of unknown outcome leaves no partition without an owner", async (it) => {
  const unknown = () => Promise.reject(new OutcomeUnknownError("UNAVAILABLE", "no response"));
  const failed = new Set();
  const prepare = (client) =>
    intercept(client, async (_method, request, send) => {
      const kind = [puts, deletes].find((has) => has(request, `${ROOT}6/0/`));
      if (kind === undefined || failed.has(kind)) return await send();
      failed.add(kind);
      if (kind === puts) await send();
      return await unknown();
    });
  await it.join("a", { prepare });
  await it.settle();
  assertEquals({ failures: failed.size, runs: it.runs.length }, { failures: 2, runs: 6 });
  assertEquals(it.counts(), { a: 6 });
});

test("a function that fails or returns runs again after a growing backoff", async (it) => {
  const run = (owned) => {
    if (owned.partition === 0) throw new Error("a bad partition");
    if (owned.partition > 1) return untilAborted(owned);
  };
  const a = await it.join("a", { run });
  await it.sleep(60_000);
  for (const runs of [it.runsOf(0), it.runsOf(1)]) {
    const gapsMs = runs.slice(1).map(({ startMs }, at) => startMs - runs[at].startMs);
    assert(gapsMs[0] < 400 && gapsMs.at(-1)! >= 5_000 && gapsMs.at(-1)! < 10_200, `${gapsMs}`);
    assertEquals(new Set(runs.map(({ token }) => token)).size, runs.length);
  }
  assertEquals(it.errors.length, it.runsOf(0).length);
  assertEquals([2, 3, 4, 5].map((partition) => it.runsOf(partition).length), [1, 1, 1, 1]);
  assertEquals(a.call.state, "pending");
});

test("onError gets a failed last checkpoint, but not the signal's abort", async (it) => {
  const failures = ["no checkpoint", { code: "ECONNABORTED" }, { name: "TransactionCanceled" }];
  const run = async ({ signal, partition }) => {
    await aborted(signal);
    if (partition === 3) throw new Error("wrapped", { cause: signal.reason });
    throw failures[partition] ?? signal.reason;
  };
  await (await it.join("a", { run })).drain();
  assertEquals(it.errors, failures);
});

test("an error of onError drains the worker, and rejects its call", async (it) => {
  const error = new KvorumError("UNAVAILABLE", "it looks transient");
  const run = (owned) => owned.partition === 3 ? Promise.reject(error) : untilAborted(owned);
  const a = await it.join("a", { run, onError: (error) => Promise.reject(error) });
  assertEquals(a.call, { state: "rejected", value: error });
  assertEquals(
    { live: it.live, keys: (await a.client.range({ prefix: ROOT })).count },
    { live: [], keys: 0 },
  );
});

test("a function that ignores its signal delays only its own hand-over", async (it) => {
  const { run, release } = stuckIn(5);
  const a = await it.join("a", { run });
  await it.join("b");
  assertEquals(it.counts(), { a: 3, b: 2 });
  await a.drain();
  assertEquals({ call: a.call.state, ...it.counts() }, { call: "pending", b: 5 });
  release();
  await it.settle();
  assertEquals({ call: a.call.state, ...it.counts() }, { call: "resolved", b: 6 });
});

test("a deleted entry stops only its partition, which never runs twice at once", async (it) => {
  const { run, release } = stuckIn(0);
  const { client } = await it.join("a", { run });
  const [first] = it.runsOf(0);
  await client.delete(first.key);
  await it.sleep(100);
  assert(first.signal.reason instanceof SessionLostError);
  await it.sleep(TTL_MS);
  assertEquals({ runs: it.runs.length, ...it.counts() }, { runs: 6, a: 5 });
  release();
  await it.settle();
  assertEquals({ runs: it.runs.length, ...it.counts() }, { runs: 7, a: 6 });
});

test("a worker whose watch has stalled notices a deleted entry at its renewal", async (it) => {
  const prepare = (client) => stallWatches(client, () => it.runs.length > 0);
  const { client } = await it.join("a", { prepare });
  await client.delete(it.runsOf(0)[0].key);
  await it.sleep(TTL_MS / 3);
  assertEquals(it.live.map(({ partition }) => partition), [1, 2, 3, 4, 5]);
});

test("a worker whose own key is deleted lists itself again, and stops nothing", async (it) => {
  const { client } = await it.join("a");
  await client.delete({ prefix: `${ROOT}6/workers/` });
  await it.settle();
  await it.join("b");
  assertEquals({ runs: it.runs.length, ...it.counts() }, { runs: 9, a: 3, b: 3 });
});

test("a worker rejoins after a lost session, without waiting for a stuck function", async (it) => {
  const { run, release } = stuckIn(0);
  const a = await it.join("a", { run });
  await a.client.leases.revoke((await a.client.get(it.runs[0].key)).lease);
  await it.sleep(TTL_MS / 2);
  assertEquals({ runs: it.runs.length, ...it.counts() }, { runs: 11, a: 5 });
  await a.drain();
  assertEquals(a.call.state, "pending");
  release();
  await it.settle();
  assertEquals(a.call.state, "resolved");
});

test("another count is refused until the last owner has stopped", async (it) => {
  const { run, release } = stuckIn(0);
  await (await it.join("a", { run })).drain();
  for (const count of [5, 60, 7]) {
    const { call } = await it.join("b", { count });
    assertEquals(call.value.code, "FAILED_PRECONDITION");
    assertStringIncludes(call.value.message, `count is ${count}, but other workers use 6`);
  }
  release();
  await it.settle();
  await it.join("c", { count: 7 });
  assertEquals({ runs: it.runs.length, ...it.counts() }, { runs: 13, c: 7 });
});

test("a worker claims nothing once another count has replaced its deleted keys", async (it) => {
  const other = await it.client();
  let hasReplaced = false;
  const prepare = (client) =>
    intercept(client, async (_method, request, send) => {
      if (hasReplaced || !puts(request, `${ROOT}6/0/`)) return await send();
      hasReplaced = true;
      await other.delete({ prefix: ROOT });
      await it.join("b", { count: 2 });
      return await send();
    });
  const a = await it.join("a", {
    prepare: (client) => (prepare(client), stallWatches(client, () => hasReplaced)),
  });
  await it.settle();
  assertEquals(new Set(it.runs.map(({ value }) => value)), new Set(["b"]));
  assertEquals(a.call.state, "pending");
});

test("a new instance can change the count of workers that crashed long ago", async (it) => {
  (await it.join("a")).clock.kill();
  await it.sleep(60_000);
  await it.join("b", { count: 2 });
  await it.sleep(TTL_MS);
  assertEquals(it.counts().b, 2);
});

test("a worker needs one lease, one watch, and few requests for many partitions", async (it) => {
  const sent = { requests: 0, watches: 0 };
  const prepare = (client) => {
    intercept(client, (_method, _request, send) => (sent.requests++, send()));
    const open = client.transport.open.bind(client.transport);
    client.transport.open = (...args) => (sent.watches++, open(...args));
  };
  const { client } = await it.join("a", { count: 256, prepare });
  // One round trip separates each two of the 16 waves of starts.
  const requests = 6 + 15;
  assertEquals({ ...sent, ...it.counts() }, { requests, watches: 1, a: 256 });
  await it.sleep(TTL_MS);
  assertEquals(sent.requests - requests, 3 * (1 + 2));
  assertEquals((await client.leases.list()).length, 1);
});

test("a store with a low limit on transactions gets smaller batches", async (it) => {
  await it.join("a", { count: 20, instance: { maxTxnOps: 4 } });
  assertEquals(it.counts(), { a: 20 });
});

Deno.test("ownPartitions() refuses invalid arguments before it writes", () =>
  withClient(async ({ client }) => {
    const cases = [
      [{}, "count"],
      [{ count: 0 }, "count"],
      [{ count: "8" }, "count"],
      [{ count: 16_385 }, "count"],
      [{ count: 8, value: 8080 }, "value"],
      [{ count: 8, onError: "log" }, "onError"],
      [{ count: 8, ttlSeconds: 0 }, "ttlSeconds"],
      [{ count: 8, deadlineMs: 5 }, "until its signal aborts"],
    ];
    for (const [options, text] of cases) {
      await assertRejects(() => ownPartitions(client, "rooms", options, () => {}), TypeError, text);
    }
    await assertRejects(() => ownPartitions(client, "rooms", { count: 8 }), TypeError, "function");
    assertEquals(await client.leases.list(), []);
  }));
