/** What a recipe that runs in one session after another does while its store is unreachable. */
import { assertEquals, assertMatch } from "@std/assert";
import { connect, KvorumError, lead, type Session } from "../../../../src/client/mod.ts";
import { runInSessions } from "../../../../src/client/recipes/sessions/hold.ts";
import { aborted } from "../../../../src/client/recipes/wait.ts";
import { LEASE } from "../../../../src/proto/lease.ts";
import { Deployment } from "../../../backend/serverless/deployment.ts";
import { track } from "../../../support/virtual_time.ts";
import { captureWarnings, forbidWarnings } from "../../../support/warnings.ts";
import { intercept } from "../intercept.ts";

const TTL_MS = 10_000;
const nothing = () => {};
/** A channel into a network that drops everything. */
const SILENT = { start: nothing, send: nothing, close: nothing, bufferedBytes: 0 };

/**
 * Two clients of one server. While the link is cut, only the renewals of `client` arrive, and they
 * get no response. Its sessions are thus lost, although their leases live on.
 */
async function linkIn(it: Deployment) {
  const server = await it.start();
  const settings = { clock: it.clock, prng: it.world.prng };
  const open = () => connect(() => server.stack.sockets.connect(), settings);
  const stop = new AbortController();
  const link = { client: open(), other: open(), stop, isCut: false, revocationCount: 0 };
  const unreachable = () => new KvorumError("UNAVAILABLE", "no response");
  link.client.leases.renew = async (id, options) => {
    const ttlSeconds = await link.other.leases.renew(id, options);
    if (link.isCut) throw unreachable();
    return ttlSeconds;
  };
  intercept(link.client, (method, _request, send) => {
    if (method.name === LEASE.LeaseRevoke.name) link.revocationCount++;
    return link.isCut ? Promise.reject(unreachable()) : send();
  });
  return link;
}

/** Starts a recipe, and cuts its link until its first session is lost. */
async function loseSession(it: Deployment, recipe: Parameters<typeof runInSessions>[3]) {
  const link = await linkIn(it);
  const sessions: Session[] = [];
  const call = track(runInSessions(link.client, { signal: link.stop.signal }, (session, signal) => {
    sessions.push(session);
    return aborted(signal);
  }, recipe));
  await it.sleep(1_000);
  link.isCut = true;
  await it.sleep(TTL_MS);
  assertEquals(sessions.map(({ lost }) => lost.aborted), [true]);
  return Object.assign(link, { call, leases: () => sessions.map(({ lease }) => lease) });
}

function test(name: string, scenario: (it: Deployment) => Promise<void>): void {
  Deno.test(name, () => new Deployment().run(scenario));
}

test("the next session starts without the lease of the lost one", async (it) => {
  using _ = forbidWarnings();
  const link = await linkIn(it);
  const leaseCounts: number[] = [];
  track(runInSessions(link.client, { signal: link.stop.signal }, async (_session, signal) => {
    leaseCounts.push((await link.other.leases.list()).length);
    await aborted(signal);
  }, { functionsEnded: nothing }));
  await it.sleep(1_000);
  link.isCut = true;
  await it.sleep(TTL_MS);
  link.isCut = false;
  await it.sleep(1_000);
  assertEquals(leaseCounts, [1, 1]);
  link.stop.abort();
});

test("a lost session's lease is revoked only once its functions have ended", async (it) => {
  const functions = Promise.withResolvers<void>();
  const link = await loseSession(it, { functionsEnded: () => functions.promise });
  link.isCut = false;
  await it.sleep(2_000);
  assertEquals([link.leases().length, link.revocationCount], [2, 0]);
  assertEquals(new Set(await link.other.leases.list()), new Set(link.leases()));
  functions.resolve();
  await it.sleep(500);
  assertEquals(await link.other.leases.list(), link.leases().slice(1));
  link.stop.abort();
});

test("a lost session's lease is left to expire if its functions may still run", async (it) => {
  const link = await loseSession(it, {});
  link.isCut = false;
  await it.sleep(2_000);
  assertEquals([link.leases().length, link.revocationCount], [2, 0]);
  link.stop.abort();
});

test("a leader does not wait for the lease of its lost session", async (it) => {
  const link = await linkIn(it);
  let termCount = 0;
  track(lead(link.client, "job", { signal: link.stop.signal }, ({ signal }) => {
    termCount++;
    return aborted(signal);
  }));
  await it.sleep(1_000);
  link.isCut = true;
  await it.sleep(TTL_MS);
  link.isCut = false;
  await it.sleep(1_000);
  assertEquals(termCount, 2);
  link.stop.abort();
});

test("a leader that is slow to stop keeps the next one waiting", async (it) => {
  const link = await linkIn(it);
  const stopped = Promise.withResolvers<void>();
  const { signal } = link.stop;
  track(lead(link.client, "job", { signal }, () => stopped.promise));
  await it.sleep(1_000);
  const next = track(lead(link.other, "job", { signal }, () => link.stop.abort()));
  link.isCut = true;
  await it.sleep(TTL_MS);
  link.isCut = false;
  await it.sleep(1_000);
  assertEquals(next.state, "pending");
  stopped.resolve();
  await it.sleep(1_000);
  assertEquals(next.state, "resolved");
});

for (const end of ["an abort", "close()"]) {
  test(`${end} neither awaits nor outlives the revocation of a lost lease`, async (it) => {
    const link = await loseSession(it, { functionsEnded: nothing });
    const ending = track(
      Promise.resolve(end === "close()" ? link.client.close() : link.stop.abort()),
    );
    await it.sleep(100);
    assertEquals([link.call.state, ending.state], ["resolved", "resolved"]);
    const { revocationCount } = link;
    await it.sleep(TTL_MS);
    assertEquals([revocationCount > 0, link.revocationCount], [true, revocationCount]);
  });
}

test("a recipe warns once of a store that never connects, and keeps trying", async (it) => {
  using warnings = captureWarnings();
  const client = connect(() => SILENT, { clock: it.clock, prng: it.world.prng });
  const call = track(runInSessions(client, {}, () => Promise.resolve(), { warnsAs: "recipe" }));
  await it.sleep(4_000);
  assertEquals(warnings.lines, []);
  await it.sleep(120_000);
  assertEquals([call.state, warnings.lines.length], ["pending", 1]);
  assertMatch(warnings.lines[0], /recipe is waiting for the store: .+ \(for 5 s\)/);
  await client.close();
});

test("a recipe warns of a later outage, but not while it has a session", async (it) => {
  using warnings = captureWarnings();
  const link = await loseSession(it, { warnsAs: "recipe" });
  assertEquals(warnings.lines, []);
  await it.sleep(60_000);
  assertEquals(warnings.lines.length, 1);
  link.stop.abort();
});

test("a recipe that has ended does not warn", async (it) => {
  using warnings = captureWarnings();
  const link = await loseSession(it, { warnsAs: "recipe" });
  link.stop.abort();
  await it.sleep(60_000);
  assertEquals([link.call.state, warnings.lines], ["resolved", []]);
});
