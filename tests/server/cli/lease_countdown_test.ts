import { assertEquals } from "@std/assert";
import { sleep } from "../../../src/base/sleep.ts";
import { KvorumError, Session } from "../../../src/client/mod.ts";
import { LeaseCountdown } from "../../../src/server/cli/locks/lease_countdown.ts";
import { LEASE } from "../../../src/proto/lease.ts";
import { Deployment } from "../../backend/serverless/deployment.ts";
import { intercept } from "../../client/recipes/intercept.ts";

const CASES = [
  { title: "kills before the lease expires", failures: Infinity, seconds: [50, 54, 58] },
  { title: "outlasts a failed renewal", failures: 1, seconds: [] },
  { title: "starts when it finds the lease revoked", isRevoked: true, seconds: [20, 24, 28] },
];

for (const { title, failures = 0, isRevoked, seconds } of CASES) {
  Deno.test(`LeaseCountdown ${title}`, () =>
    new Deployment().run(async (it) => {
      const { store } = await it.open();
      await using client = store.connect();
      let renewals = 0;
      intercept(client, async (method, _request, send) => {
        const fails = method === LEASE.LeaseKeepAlive && renewals++ < failures;
        if (fails) throw new KvorumError("UNAVAILABLE", "the link is down");
        return await send();
      });
      const startMs = client.clock.nowMs();
      await using session = await Session.open(client, { ttlSeconds: 60 });
      using countdown = new LeaseCountdown(session, 60);
      const times: number[] = [];
      for (const step of [countdown.stop, countdown.stopAll, countdown.kill]) {
        step.onabort = () => times.push(Math.round((client.clock.nowMs() - startMs) / 1_000));
      }
      if (isRevoked) await client.leases.revoke(session.lease);
      await sleep(client.clock, 130_000);
      assertEquals(times, seconds);
    }));
}

Deno.test("LeaseCountdown notices within a second that the machine was suspended", () =>
  new Deployment().run(async (it) => {
    const { clock } = (await it.open()).store.client;
    const session = { client: { clock }, lost: new AbortController().signal, remainingMs: 60_000 };
    using countdown = new LeaseCountdown(session, 60);
    session.remainingMs = 1_000;
    await sleep(clock, 1_100);
    assertEquals(countdown.kill.aborted, true);
  }));

const JUMPS = [
  { title: "a step beyond the TTL", jumpMs: 3_600_000, states: ["suspended", "running"] },
  { title: "a step that leaves less than a renewal's interval", jumpMs: 35_000, states: [] },
  { title: "an expiry", jumpMs: 70_000, isRevoked: true, states: ["suspended", "stop", "kill"] },
  { title: "an outage", jumpMs: 70_000, isDown: true, states: ["suspended", "stop", "kill"] },
  {
    title: "an outage, with time to clean up",
    jumpMs: 50_000,
    isDown: true,
    states: ["suspended", "stop", "running", "kill"],
  },
];

for (const { title, jumpMs, isRevoked, isDown, states } of JUMPS) {
  Deno.test(`LeaseCountdown renews after a jump of the wall clock: ${title}`, () =>
    new Deployment().run(async (it) => {
      await using client = (await it.open()).store.connect();
      // Only the client's clock jumps.
      const { clock } = await it.open();
      Object.defineProperty(client, "clock", { value: clock });
      intercept(client, (method, _request, send) => {
        if (isDown && method === LEASE.LeaseKeepAlive) throw new KvorumError("UNAVAILABLE", "down");
        return send();
      });
      await using session = await Session.open(client, { ttlSeconds: 60 });
      using countdown = new LeaseCountdown(session, 60);
      const seen = [];
      let state = "running";
      const enter = (next) => () => state !== next && seen.push(state = next);
      countdown.suspendInDoubt({ suspend: enter("suspended"), resume: enter("running") });
      for (const step of ["stop", "kill"]) countdown[step].onabort = () => seen.push(step);
      if (isRevoked) await client.leases.revoke(session.lease);
      clock.jump(0, jumpMs);
      await sleep(clock, 130_000);
      assertEquals(seen, states);
    }));
}
