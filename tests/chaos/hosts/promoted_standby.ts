import type { PostgresServer } from "../../backend/serverless/postgres_server.ts";
import type { Stage } from "../host.ts";
import type { Servers } from "./servers.ts";

/** No run outlasts it, so the holder of the lost lock has not stopped. */
const ttlSeconds = 600;

/** Promotes a standby that lacks a held lock, and checks that no one else gets that lock. */
export async function promotedStandby(
  servers: Servers & { readonly postgres: PostgresServer },
  { kvorum, truth, findings, until }: Stage,
): Promise<void> {
  await using earlier = await kvorum.Session.open(truth, { ttlSeconds });
  const promote = await servers.postgres.detachStandby();
  await using holder = await kvorum.Session.open(truth, { ttlSeconds });
  await kvorum.Lock.acquire(holder, "lost");
  await promote();
  await servers.reopen();
  // The instances that had applied the lost writes were right to stop.
  servers.takeProblems();
  await until("the loss of the lock", async () => await kvorum.leaderOf(truth, "lost") === null);
  const successors = {
    "a new session": (await kvorum.tryLock(truth, "lost", { ttlSeconds }, () => {})).isAcquired,
    "a session that was open": await kvorum.Lock.tryAcquire(earlier, "lost") !== null,
  };
  for (const [name, isAcquired] of Object.entries(successors)) {
    if (isAcquired) findings.report(`a failover has given ${name} a lock whose holder still runs`);
  }
}
