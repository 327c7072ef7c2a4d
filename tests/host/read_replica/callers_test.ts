import { assert, assertEquals } from "@std/assert";
import { KvorumError } from "../../../src/client/mod.ts";
import type { ClientTransport } from "../../../src/client/transport/transport.ts";
import { Callers } from "../../../src/host/read_replica/callers.ts";
import type { RightsResponse } from "../../../src/proto/feed.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { turn } from "../../support/until.ts";

/** A cluster with one token, which a test can expire, and a switch for reachability. */
class Cluster {
  isReachable = true;
  isTokenValid = true;
  requestCount = 0;
  authRevision = 3;

  readonly transport = {
    call: (
      _rpc: unknown,
      _request: unknown,
      _toResult: unknown,
      { relayed }: { relayed?: object },
    ) => {
      if (!this.isReachable) return Promise.reject(new KvorumError("UNAVAILABLE", "cut off"));
      if (relayed !== undefined) this.requestCount++;
      if (relayed !== undefined && !this.isTokenValid) {
        return Promise.reject(new KvorumError("UNAUTHENTICATED", "invalid auth token"));
      }
      const about = {
        enabled: true,
        name: "ann",
        isRoot: false,
        permissions: [],
        authRevision: this.authRevision,
        expiresInMs: 0,
      };
      return Promise.resolve(about satisfies Omit<RightsResponse, "header">);
    },
  } as unknown as ClientTransport;
}

async function pass(clock: ManualClock, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 5_000) {
    clock.advance(5_000);
    await turn();
  }
}

Deno.test("Callers caches rights, keeps them during an outage and notices an expired token", async () => {
  const clock = new ManualClock();
  const cluster = new Cluster();
  const callers = new Callers(cluster.transport, clock, true, (error) => {
    throw error;
  });
  await turn();
  const login = await callers.callerOf({ token: "t" });
  const mayRead = () => typeof callers.rightsOf(login) !== "string";
  assert(mayRead());
  await pass(clock, 30_000);
  assert(mayRead());
  assertEquals(cluster.requestCount, 1);

  // During an outage the token's expiry is unknown.
  cluster.isReachable = false;
  await pass(clock, 600_000);
  assert(mayRead());
  cluster.isReachable = true;
  await pass(clock, 5_000);
  assert(!mayRead(), "the first call is forwarded");
  await turn();
  assert(mayRead());

  cluster.isTokenValid = false;
  await pass(clock, 70_000);
  assert(!mayRead());
  await turn();
  assert(!mayRead());
  callers.close();
});

Deno.test("Callers drops the rights of a token at the first check after a sign-out", async () => {
  const clock = new ManualClock();
  const cluster = new Cluster();
  const callers = new Callers(cluster.transport, clock, true, (error) => {
    throw error;
  });
  await turn();
  const login = await callers.callerOf({ token: "t" });
  cluster.isTokenValid = false;
  cluster.authRevision++;
  await callers.confirm();
  assertEquals(callers.rightsOf(login), "old auth revision");
  callers.close();
});
