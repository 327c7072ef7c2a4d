import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  disarm,
  endpointsOf,
  KvorumError,
  observeEndpoints,
  Presence,
  registerService,
  Registration,
  Session,
  SessionLostError,
} from "../../../../src/client/mod.ts";
import { KV } from "../../../../src/proto/kv.ts";
import { AlarmAction, AlarmType, MAINTENANCE } from "../../../../src/proto/maintenance.ts";
import { captureWarnings } from "../../../support/warnings.ts";
import { countBelow, testOnBoth, until, withClient } from "../fixture.ts";

testOnBoth("Registration stores an address as etcd's naming does", async (fixture) => {
  const { client, sessions } = fixture;
  const [session] = await sessions(1);
  const metadata = { zone: "b", weight: 2 };
  const registration = await Registration.register(session, "web", "10.0.0.7:80", { metadata });
  const kv = await client.get("web/10.0.0.7:80");
  assertEquals(kv?.text(), `{"Op":0,"Addr":"10.0.0.7:80","Metadata":{"zone":"b","weight":2}}`);
  assertEquals([kv?.name, kv?.lease], [registration.key, session.lease]);
  await registration.update(undefined);
  assertEquals(
    (await client.get("web/10.0.0.7:80"))?.text(),
    `{"Op":0,"Addr":"10.0.0.7:80","Metadata":null}`,
  );
  await registration.withdraw();
  assertEquals(await countBelow(client, "web/"), 0);
  const error = await assertRejects(() => registration.update({}), KvorumError);
  assertEquals(error.code, "FAILED_PRECONDITION");
});

testOnBoth("observeEndpoints() yields all addresses after each change", async (fixture) => {
  const { client, sessions } = fixture;
  const [one, two] = await sessions(2);
  await client.put("web/theirs", `{"Op":0,"Addr":"10.0.0.9:80","Metadata":null}`);
  await client.put("web/other", "no endpoint");
  await client.put("web/another", "null");
  await client.put("website/x", `{"Op":0,"Addr":"10.0.0.1:80","Metadata":null}`);
  const observed = observeEndpoints(client, "web");
  const next = async () => {
    const { value } = await observed.next();
    return (value ?? []).map(({ address, metadata }: { address: string; metadata: unknown }) =>
      metadata === null ? address : `${address} ${JSON.stringify(metadata)}`
    );
  };
  assertEquals(await next(), ["10.0.0.9:80"]);
  const first = await Registration.register(two, "web", "b:1");
  assertEquals(await next(), ["b:1", "10.0.0.9:80"]);
  await Registration.register(one, "web", "a:1", { metadata: [1] });
  assertEquals(await next(), ["a:1 [1]", "b:1", "10.0.0.9:80"]);
  assertEquals(
    (await endpointsOf(client, "web")).map(({ address, lease }) => [address, lease]),
    [["a:1", one.lease], ["b:1", two.lease], ["10.0.0.9:80", 0n]],
  );
  await first.update("busy");
  assertEquals(await next(), ["a:1 [1]", `b:1 "busy"`, "10.0.0.9:80"]);
  // The process with this address crashes.
  await client.leases.revoke(one.lease);
  assertEquals(await next(), [`b:1 "busy"`, "10.0.0.9:80"]);
  await client.put("web/theirs", "not any more");
  assertEquals(await next(), [`b:1 "busy"`]);
  await observed.return(undefined);
});

testOnBoth(
  "Registration replaces another session's, which then cannot withdraw it",
  async (fixture) => {
    const { client, sessions } = fixture;
    const [old, young] = await sessions(2);
    const before = await Registration.register(old, "web", "a:1");
    const after = await Registration.register(young, "web", "a:1");
    await before.withdraw();
    await old.close();
    assert(before.lost.aborted);
    assertEquals((await endpointsOf(client, "web")).map(({ lease }) => lease), [young.lease]);
    await assertRejects(() => Registration.register(old, "web", "a:1"), SessionLostError);
    await after[Symbol.asyncDispose]();
    assertEquals(await endpointsOf(client, "web"), []);
  },
);

testOnBoth(
  "Registration.register() rejects a session whose lease was revoked",
  async (fixture) => {
    const { client, sessions } = fixture;
    const [session] = await sessions(1);
    await client.leases.revoke(session.lease);
    await assertRejects(() => Registration.register(session, "web", "a:1"), SessionLostError);
  },
);

Deno.test("Registration.register() rejects if the session was lost before the response", () =>
  withClient(async ({ client, member, sleep, pass }) => {
    const session = await Session.open(client, { ttlSeconds: 3 });
    const propose = member.propose.bind(member);
    member.propose = async (...args) => {
      member.propose = propose;
      const result = await propose(...args);
      sleep(3_000);
      await pass(100);
      return result;
    };
    await assertRejects(() => Registration.register(session, "web", "a:1"), SessionLostError);
  }));

const listed = async (client) =>
  (await endpointsOf(client, "web")).map(({ address, metadata }) => `${address} ${metadata}`);

Deno.test("registerService() registers again after a freeze or a deletion, until it is closed", () =>
  withClient(async ({ client, member, pass, sleep }) => {
    const service = await registerService(client, "web", "a:1", { metadata: "old" });
    assertEquals([service.key, await listed(client)], ["web/a:1", ["a:1 old"]]);
    const { lease } = (await client.get(service.key))!;
    sleep(12_000);
    member.state.nowMs += 12_000;
    await client.leases.revoke(lease);
    await service.update("new");
    await pass(2_000);
    await until(async () => (await listed(client)).join() === "a:1 new");
    await assertRejects(() => service.update({ load: 1n }), TypeError);
    await client.delete(service.key);
    await pass(2_000);
    await until(async () => (await listed(client)).join() === "a:1 new");
    assert(!service.ended.aborted);
    await service.close();
    await pass(2_000);
    assertEquals([await listed(client), service.ended.aborted], [[], true]);
  }));

Deno.test("registerService() leaves its address to a successor, and returns after that", () =>
  withClient(async ({ client, pass }) => {
    await using _first = await registerService(client, "web", "a:1", { metadata: "first" });
    const second = await registerService(client, "web", "a:1", { metadata: "second" });
    await pass(3_000);
    assertEquals(
      [await listed(client), (await client.get("web/a:1"))!.version],
      [["a:1 second"], 2],
    );
    await second.close();
    await pass(2_000);
    await until(async () => (await listed(client)).join() === "a:1 first");
  }));

Deno.test("registerService() warns when the store refuses it, but not when it is closed", () =>
  withClient(async ({ client, pass }) => {
    using warnings = captureWarnings();
    await (await registerService(client, "web", "a:1")).close();
    assertEquals(warnings.lines, []);
    const service = await registerService(client, "web", "a:1");
    await assertRejects(() => service.update("x".repeat(2 ** 21)), KvorumError);
    await client.delete(service.key);
    await pass(2_000);
    await until(() => service.ended.aborted);
    assertEquals(warnings.lines.length, 1);
  }));

Deno.test("registerService() succeeds if its view first reads a rival's put of the address", () =>
  withClient(async ({ client, connect }) => {
    const rival = connect();
    await using session = await Session.open(rival);
    const late = connect();
    const overwritten = Promise.withResolvers<void>();
    const call = late.transport.call.bind(late.transport);
    late.transport.call = async (method, ...rest) => {
      if (method === KV.Range) await overwritten.promise;
      return await call(method, ...rest);
    };
    const registering = registerService(late, "web", "a:1", { metadata: "first" });
    await until(async () => (await listed(client)).length > 0);
    await Registration.register(session, "web", "a:1", { metadata: "second" });
    overwritten.resolve();
    await using _service = await registering;
    assertEquals(await listed(client), ["a:1 second"]);
  }));

for (const join of [registerService, Presence.join]) {
  Deno.test(`${join.name}() waits for room in a full store, but only after it has succeeded`, () =>
    withClient(async ({ client, pass }) => {
      await using entry = await join(client, "web", "a:1");
      const alarm = { memberId: 1n, alarm: AlarmType.NOSPACE };
      await client.call(
        MAINTENANCE.Alarm,
        () => ({ ...alarm, action: AlarmAction.ACTIVATE }),
        String,
      );
      await assertRejects(() => join(client, "web", "b:1"), KvorumError, "space exceeded");
      await client.delete({ prefix: "web/" });
      await pass(30_000);
      assertEquals(
        { listed: await listed(client), hasEnded: entry.ended.aborted },
        { listed: [], hasEnded: false },
      );
      await disarm(client, { memberId: 1n, type: "NOSPACE" });
      await pass(10_000);
      await until(async () => (await listed(client)).length === 1);
    }));
}
