/** Options may inherit their signal, as a `Request` does. A copy by `...` would lose it. */
import { assertEquals } from "@std/assert";
import { exportKeys, importKeys } from "../../src/client/admin/key_transfer.ts";
import * as K from "../../src/entries/client.ts";
import { intercept } from "./recipes/intercept.ts";
import { withRig } from "./situations/rig.ts";

const RANGE = { prefix: "a/" };
const KEY = Uint8Array.of(1);
const run = () => {};

/** Every call that takes a signal. `wait(fields)` returns options that inherit one. */
const callsOf = ({ client, session, leadership, queue }, wait) => ({
  get: () => client.get("k", wait()),
  getWithTtl: () => client.getWithTtl("k", wait()),
  put: () => client.put("k", "", wait()),
  "put with a TTL": () => client.put("k", "", wait({ ttlSeconds: 9 })),
  increment: () => client.increment("k", wait()),
  touch: () => client.touch("k", wait({ ttlSeconds: 9 })),
  delete: () => client.delete("k", wait()),
  range: () => client.range(RANGE, wait()),
  entries: () => client.entries(RANGE, wait()).next(),
  commit: () => client.txn().do(K.op.delete("k")).commit(wait()),
  compact: () => client.compact(1, wait()),
  watch: () => client.watch("k", wait()).opened(),
  grant: () => client.leases.grant(9, wait()),
  renew: () => client.leases.renew(7n, wait()),
  revoke: () => client.leases.revoke(7n, wait()),
  state: () => client.leases.state(7n, wait()),
  deleteAll: () => K.deleteAll(client, RANGE, wait()),
  streamRange: () => K.streamRange(client, RANGE, wait()).next(),
  watchState: () => K.watchState(client, RANGE, wait()).next(),
  mirror: () => K.mirror(client, client, wait({ prefix: "a/", destPrefix: "b/" })).next(),
  transact: () => K.transact(client, (memory) => memory.get("k"), wait()),
  "typed get": () => K.typed(client).get("k", wait()),
  "typed put": () => K.typed(client).put("k", 1, wait()),
  "leasing get": () => K.leasing(client, "cache/").get("k", wait()),

  "Session.open": () => K.Session.open(client, wait()),
  lock: () => K.lock(client, "l", wait(), run),
  tryLock: () => K.tryLock(client, "l", wait(), run),
  semaphore: () => K.semaphore(client, "l", wait({ permits: 2 }), run),
  queryLock: () => K.queryLock(client, "l", wait()),
  "Lock.acquire": () => K.Lock.acquire(session, "l", wait()),
  "Lock.tryAcquire": () => K.Lock.tryAcquire(session, "m", wait()),
  "ReadLock.acquire": () => K.ReadLock.acquire(session, "l", wait()),
  "WriteLock.acquire": () => K.WriteLock.acquire(session, "l", wait()),
  campaign: () => K.Leadership.campaign(session, "e", "", wait()),
  proclaim: () => leadership.proclaim("", wait()),
  leaderOf: () => K.leaderOf(client, "l", wait()),
  observeLeader: () => K.observeLeader(client, "l", wait()).next(),
  lead: () => K.lead(client, "l", wait(), run),
  "Barrier.hold": () => K.Barrier.hold(client, "b", wait()),
  passBarrier: () => K.passBarrier(client, "b", wait()),
  "DoubleBarrier.enter": () => K.DoubleBarrier.enter(session, "b", 2, wait()),

  register: () => K.Registration.register(session, "web", "a", wait()),
  endpointsOf: () => K.endpointsOf(client, "web", wait()),
  observeEndpoints: () => K.observeEndpoints(client, "web", wait()).next(),
  "Presence.join": () => K.Presence.join(client, "room", {}, wait()),
  liveList: () => K.liveList(client, RANGE, undefined, wait()),
  liveConfiguration: () => K.liveConfiguration(client, "a/", {}, wait()),

  rateLimit: () => K.rateLimit(client, "r", wait({ count: 1, perSeconds: 60 })),
  schedule: () => K.schedule(client, "s", wait({ cron: "* * * * *" }), run),
  enqueue: () => queue.enqueue("", wait()),
  "enqueue with a priority": () => new K.PriorityQueue(client, "p").enqueue("", 1, wait()),
  dequeue: () => queue.dequeue(wait()),
  tryDequeue: () => queue.tryDequeue(wait()),
  counts: () => queue.counts(wait()),
  list: () => queue.list("waiting", wait()).next(),
  purge: () => queue.purge(wait()),
  adopt: () => queue.adopt(wait()),
  "work by name": () => K.work(client, "q", wait(), run),
  "work on a queue": () => K.work(queue, wait(), run),

  exportKeys: () => exportKeys(client, [RANGE], wait()).next(),
  importKeys: () => importKeys(client, [{ key: KEY, value: KEY, ttlSeconds: 0 }], wait()),
  snapshot: () => K.snapshot(client, wait()).getReader().read(),
  issueToken: () => K.issueToken(client, wait({ permissions: [], ttlSeconds: 9 })),
  "Users.add": () => new K.Users(client).add("ann", "secret", wait()),
  authStatus: () => K.authStatus(client, wait()),
});

/** These run until their signal aborts, and then resolve. */
const RESOLVING = ["lead", "schedule", "work by name", "work on a queue"];

Deno.test("every call ends its wait when a signal that its options inherit aborts", () =>
  withRig("WebSocket", async ({ open, link, sleep }) => {
    const client = await open();
    const session = await K.Session.open(client);
    const leadership = await K.Leadership.campaign(session, "held", "");
    const stop = new AbortController();
    const wait = (fields) => Object.assign(Object.create({ signal: stop.signal }), fields);
    link.isDown = true;
    const calls = callsOf({ client, session, leadership, queue: new K.Queue(client, "q") }, wait);
    const wrong = {};
    for (const [name, call] of Object.entries(calls)) {
      wrong[name] = "still waits";
      call().then(() => "resolved", String).then((outcome) => {
        if (outcome === (RESOLVING.includes(name) ? "resolved" : "given up")) delete wrong[name];
        else wrong[name] = outcome;
      });
    }
    await sleep(100);
    stop.abort("given up");
    await sleep(2_500);
    assertEquals(wrong, {});
  }));

Deno.test("a range that falls back to pages keeps an inherited signal for each", () =>
  withRig("WebSocket", async ({ open }) => {
    const client = await open();
    for (const key of ["a/1", "a/2"]) await client.put(key, "0");
    const outcomes = [];
    // The signal aborts at the first page, at the smallest, and at the one after it.
    const stops = [
      ({ limit }) => limit > 1,
      ({ limit }) => limit === 1,
      ({ revision }) => revision,
    ];
    for (const isLast of stops) {
      const stop = new AbortController();
      const restore = intercept(client, (_method, request, send) => {
        if (isLast(request)) stop.abort("given up");
        if (stop.signal.aborted || request.limit === 1) return send();
        throw new K.KvorumError("RESOURCE_EXHAUSTED", "reads too much data: the limit is 1");
      });
      const options = Object.create({ signal: stop.signal });
      outcomes.push(await K.typed(client).range(RANGE, options).catch(String));
      restore();
    }
    assertEquals(outcomes, ["given up", "given up", "given up"]);
  }));

Deno.test("every call takes a null signal for none, as fetch does", async () => {
  const runWith = (signal) =>
    withRig("WebSocket", async ({ open, sleep }) => {
      const client = await open();
      const session = await K.Session.open(client);
      const leadership = await K.Leadership.campaign(session, "held", "");
      const parts = { client, session, leadership, queue: new K.Queue(client, "q") };
      const calls = callsOf(parts, (fields) => ({ ...fields, signal }));
      const typeErrors = [];
      for (const [name, call] of Object.entries(calls)) {
        call().catch((error) => error instanceof TypeError && typeErrors.push(`${name}: ${error}`));
      }
      await sleep(500);
      assertEquals(typeErrors, []);
    });
  await runWith(undefined);
  await runWith(null);
});
