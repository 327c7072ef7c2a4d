/**
 * A recipe honours `signal` and `deadlineMs`, at whichever request the network stops responding.
 */
import { assertEquals } from "@std/assert";
import * as kvorum from "../../src/entries/client.ts";
import { Deployment } from "../backend/serverless/deployment.ts";

const { Barrier, DoubleBarrier, Leadership, Lock, ReadLock, Session, WriteLock } = kvorum;
const LIMIT_MS = 3_000;
/** A failed call waits up to a second each for deleting its entry and for ending its session. */
const LATEST_MS = LIMIT_MS + 2_100;
const nothing = () => {};
/** A channel into a network that drops everything. */
const SILENT = { start: nothing, send: nothing, close: nothing, bufferedBytes: 0 };

const RECIPES = {
  lock: ({ client }, wait) => kvorum.lock(client, "held", wait, nothing),
  tryLock: ({ client }, wait) => kvorum.tryLock(client, "held", wait, nothing),
  semaphore: ({ client }, wait) =>
    kvorum.semaphore(client, "held", { permits: 1, ...wait }, nothing),
  "Lock.acquire": (session, wait) => Lock.acquire(session, "held", wait),
  "Lock.tryAcquire": (session, wait) => Lock.tryAcquire(session, "held", wait),
  "ReadLock.acquire": (session, wait) => ReadLock.acquire(session, "held", wait),
  "WriteLock.acquire": (session, wait) => WriteLock.acquire(session, "held", wait),
  "Leadership.campaign": (session, wait) => Leadership.campaign(session, "held", "", wait),
  leaderOf: ({ client }, wait) => kvorum.leaderOf(client, "held", wait),
  observeLeader: ({ client }, wait) => kvorum.observeLeader(client, "held", wait).next(),
  "Session.open": ({ client }, wait) => Session.open(client, wait),
  "Barrier.hold": ({ client }, wait) => Barrier.hold(client, "free", wait),
  passBarrier: ({ client }, wait) => kvorum.passBarrier(client, "barrier", wait),
  "DoubleBarrier.enter": (session, wait) => DoubleBarrier.enter(session, "free", 2, wait),
  rateLimit: ({ client }, wait) =>
    kvorum.rateLimit(client, "free", { count: 5, perSeconds: 60, cost: 2, ...wait }),
  // A signal cannot cancel a commit that was sent, so the network must fail during the reads.
  transact: ({ client }, wait) =>
    kvorum.transact(client, async (keys) => {
      for (let i = 0; i < 8; i++) await keys.get(`free/${i}`);
    }, wait),
  "leasing().get": ({ client }, wait) => kvorum.leasing(client, "owners/").get("free", wait),
  "leasing().put": ({ client }, wait) => kvorum.leasing(client, "owners/").put("free", "", wait),
};
/** These run until their signal aborts, and take no deadline. */
const ENDLESS = {
  lead: ({ client }, wait) => kvorum.lead(client, "held", wait, nothing),
  schedule: ({ client }, wait) =>
    kvorum.schedule(client, "held", { everySeconds: 1, ...wait }, nothing),
};

/**
 * Whether a call ends in time if the server stops after `servedCount` of its requests and streams.
 */
function endsInTime(start, limit: string, servedCount: number): Promise<boolean> {
  return new Deployment().run(async (it) => {
    const server = await it.start();
    const settings = { clock: it.clock, prng: it.world.prng };
    const client = kvorum.connect(() => server.stack.sockets.connect(), settings);
    await WriteLock.acquire(await Session.open(client), "held");
    await Barrier.hold(client, "barrier");
    const session = await Session.open(client);
    const offline = kvorum.connect(() => SILENT, settings).transport;
    for (const method of ["call", "open"]) {
      const send = client.transport[method].bind(client.transport);
      client.transport[method] = (...args) =>
        servedCount-- > 0 ? send(...args) : offline[method](...args);
    }
    const stop = new AbortController();
    it.clock.after(LIMIT_MS, () => stop.abort());
    const wait = limit === "signal" ? { signal: stop.signal } : { deadlineMs: LIMIT_MS };
    const call = start(session, wait).catch((error) => {
      if (error !== stop.signal.reason && !(error instanceof kvorum.KvorumError)) throw error;
    });
    return await Promise.race([call.then(() => true), it.sleep(LATEST_MS).then(() => false)]);
  });
}

for (const [name, start] of Object.entries({ ...RECIPES, ...ENDLESS })) {
  Deno.test(`${name}() ends in time if the network goes silent while it starts`, async () => {
    const late = [];
    for (const limit of name in ENDLESS ? ["signal"] : ["signal", "deadlineMs"]) {
      for (let servedCount = 0; servedCount < 8; servedCount++) {
        if (!await endsInTime(start, limit, servedCount)) late.push([limit, servedCount]);
      }
    }
    assertEquals(late, []);
  });
}
