/**
 * The chaos load on a real primary and synchronous standby that restart, go away and change roles.
 */
import { assert } from "@std/assert";
import { sleep } from "../../chaos/environment.ts";
import { sized } from "../../support/size.ts";
import { until } from "../../support/until.ts";
import { checkOut, hasHistory, PREVIOUS, RELEASES } from "../../upgrade/releases.ts";
import { Fleet, INSTANCE_PROGRAM, plainStore } from "./fleet.ts";
import { postgresIgnored, PostgresServer } from "./postgres_server.ts";
import { attempt } from "./registers.ts";

/** How often each fault happens. */
const ROUNDS = sized(1, 3);

/** The two servers by their current roles. */
interface Pair {
  primary: PostgresServer;
  standby: PostgresServer;
}

/** Each fault ends with a primary and a synchronous standby. `pause` lets the workloads run. */
type Fault = (pair: Pair, pause: () => Promise<void>) => Promise<void>;

async function restart(server: PostgresServer): Promise<void> {
  await server.crash();
  await server.start("fsync=off");
}

/** Promotes the standby, and rebuilds the old primary as its standby. */
async function failOver(pair: Pair, pause: () => Promise<void>): Promise<void> {
  await pair.standby.promote();
  await pause();
  [pair.primary, pair.standby] = [pair.standby, pair.primary];
  await pair.standby.follow(pair.primary);
}

const FAULTS: Readonly<Record<string, Fault>> = {
  async "a restart with an unreplicated commit, then a failover"(pair, pause) {
    await pair.standby.crash();
    await pair.primary.waitingCommit();
    await restart(pair.primary);
    await pause();
    await pair.primary.crash();
    await pair.standby.start("fsync=off");
    await failOver(pair, pause);
  },
  async "a switchover that leaves the old primary read-only"(pair, pause) {
    await pair.primary.configure("default_transaction_read_only", "on");
    await failOver(pair, pause);
  },
  async "a lost standby, a cancelled commit and a restart"({ primary, standby }, pause) {
    await standby.crash();
    await primary.sql(`SELECT pg_cancel_backend(${await primary.waitingCommit()})`);
    await pause();
    await restart(primary);
    await standby.start("fsync=off");
    await primary.untilReplicated();
  },
};

/** Two instances of the previous release, which write all the time. They are not checked. */
async function startOldInstances(url: string) {
  const { root } = await checkOut(RELEASES[PREVIOUS]);
  const source = Deno.readTextFileSync(INSTANCE_PROGRAM).replaceAll("../../../src/", "./src/");
  Deno.writeTextFileSync(`${root}/instance.ts`, source);
  const fleet = await Fleet.start(
    [url, url],
    [`--config=${root}/deno.json`, `${root}/instance.ts`],
  );
  const end = new AbortController();
  const old = {
    writeCount: 0,
    async [Symbol.asyncDispose]() {
      end.abort();
      await Promise.all(writers).finally(() => fleet[Symbol.asyncDispose]());
    },
  };
  const writers = fleet.instances.map(async (instance) => {
    while (!end.signal.aborted) {
      const result = await attempt(fleet.ground, plainStore(instance).put("old", "v"));
      if (result !== undefined) old.writeCount++;
      await sleep(fleet.ground, 20);
    }
  });
  return old;
}

async function run(hasOldInstances: boolean): Promise<void> {
  await using first = await PostgresServer.create("fsync=off");
  await using second = await first.createSynchronousStandby();
  const pair = { primary: first, standby: second };
  const urlOf = (...servers: PostgresServer[]) =>
    `postgres://kvorum@${servers.map(({ port }) => `127.0.0.1:${port}`).join()}/postgres`;
  const [url, reversed] = [urlOf(first, second), urlOf(second, first)];
  await using old = hasOldInstances ? await startOldInstances(url) : null;
  await using fleet = await Fleet.start([url, url, reversed]);
  const { ground } = fleet;
  const pause = () => sleep(ground, 1_500 + ground.prng.next() * 1_500);
  const accepts = (instance = fleet.pick()) =>
    attempt(ground, plainStore(instance).put("probe", "v")).then((result) => result !== undefined);
  const findings = await fleet.check(20 * ROUNDS, async () => {
    for (let round = 0; round < ROUNDS; round++) {
      for (const fault of Object.values(FAULTS)) {
        await pause();
        await fault(pair, pause);
        for (const instance of fleet.instances) await until(() => accepts(instance));
      }
      await fleet.freezeOne(3_300);
      await fleet.restart(fleet.pick());
    }
  });
  assert(findings.counts.has("register reads"), `${findings}`);
  assert(old === null || old.writeCount > 0);
}

Deno.test("instances lose no write and serve no stale read across PostgreSQL failovers", {
  ignore: postgresIgnored,
}, () => run(false));

Deno.test(`instances beside ${PREVIOUS} lose no write and serve no stale read across failovers`, {
  ignore: postgresIgnored || !hasHistory,
}, () => run(true));
