/** A client logs in automatically, and again when its login expires, without failing a call. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { MultiplexServer } from "../support/multiplex_server.ts";
import type { Channel } from "../../src/net/channel/channel.ts";
import { connect, type Credentials, type KvorumClient, KvorumError } from "../../src/client/mod.ts";
import * as ChannelCode from "../../src/proto/multiplex/channel_code.ts";
import { CommandKind } from "../../src/proto/command.ts";
import { type Grant, GuardedMember, PASSWORD } from "../api/users.ts";
import { createServices } from "../../src/api/services/services.ts";
import { parseServeOptions } from "../../src/server/flags/serve_flags.ts";
import { tokenMaker } from "../../src/server/serve/ports/json_web_tokens.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { until } from "../support/until.ts";
import { besideReadReplica, type Connected } from "./connected_client.ts";
import { everyTransport } from "./every_transport.ts";
import { take } from "./transport_suite.ts";

const ORDERS: Grant = ["READWRITE", "orders/", "orders0"];
const ANN = { user: "ann", password: PASSWORD };

/** Events that can end a login. Calls and watches must continue after each. */
const ENDS: Readonly<Record<string, (member: GuardedMember) => Promise<void>>> = {
  async "all tokens are invalidated"(member) {
    await member.own(CommandKind.AuthDisable, new Uint8Array());
    await member.own(CommandKind.AuthEnable, new Uint8Array());
  },
  "another user changes their password": (member) => member.setPassword("bob", "another"),
  "the user is recreated": replaceAnn,
  "the token has expired"(member) {
    const { clock } = member;
    const nowMs = () => clock.nowMs() + 301_000;
    const wallMs = () => clock.wallMs() + 301_000;
    Object.defineProperty(member, "clock", {
      value: { ...clock, nowMs, wallMs },
      configurable: true,
    });
    return Promise.resolve();
  },
};

let replaced = 0;

/** Recreates the user with the same name and password, which invalidates the old tokens. */
function replaceAnn(member: GuardedMember): Promise<void> {
  return member.replaceUser("ann", [ORDERS], `salt ${replaced++}`);
}

async function servicesWithJwts(member: GuardedMember) {
  const path = `${tempDirectory()}/key`;
  Deno.writeTextFileSync(path, "a secret that is long enough for its digest");
  const flag = `--auth-token=jwt,sign-method=HS256,priv-key=${path}`;
  const { clientPort } = await parseServeOptions([flag], () => undefined);
  return createServices(member, { tokens: (await tokenMaker(clientPort.logins))(member) });
}

for (const [way, begin] of Object.entries(everyTransport)) {
  /** Defines a test with a client of the user ann, who may access orders. */
  const test = (
    what: string,
    run: (client: KvorumClient, member: GuardedMember) => Promise<void>,
    credentials: Credentials = ANN,
  ): void => {
    // A read replica does not open with a wrong password.
    if (begin === besideReadReplica && credentials !== ANN) return;
    Deno.test(`connect() ${way} ${what}`, async () => {
      const member = await GuardedMember.with({ ann: [ORDERS], bob: [] });
      await using together: Connected = await begin(member, credentials);
      await run(together.client, member);
    });
  };

  test("logs in with a password", async (client) => {
    const [{ revision }, one] = await Promise.all([
      client.put("orders/1", "paid"),
      client.get("orders/2"),
    ]);
    assertEquals([revision, one], [2, null]);
    const error = await assertRejects(() => client.put("other", "1"), KvorumError);
    assertEquals(error.code, "PERMISSION_DENIED");
    const refusal = await assertRejects(() => client.watch("other").opened(), KvorumError);
    assertEquals([refusal.code, refusal.message], [error.code, error.message]);
  });

  Deno.test(`connect() ${way} replaces a JWT after another user has changed`, async () => {
    const member = await GuardedMember.with({ ann: [ORDERS], bob: [] });
    await using together = await begin(member, ANN, { services: await servicesWithJwts(member) });
    const { client } = together;
    const { id } = await client.leases.grant(60);
    await member.setPassword("bob", "second");
    assertEquals((await client.put("orders/1", "")).revision, 2);
    await member.setPassword("bob", "third");
    assertEquals(await client.leases.renew(id), 60);
    await member.setPassword("bob", "fourth");
    await using watch = client.watch("orders/1");
    assertEquals(await watch.opened(), 3);
  });

  for (const [what, end] of Object.entries(ENDS)) {
    test(`continues when ${what}`, async (client, member) => {
      await using watch = client.watch({ prefix: "orders/" });
      await watch.opened();
      const { id } = await client.leases.grant(60);
      for (let round = 0; round < 3; round++) {
        await end(member);
        const puts = Array.from({ length: 50 }, (_, i) => client.put(`orders/${i}`, `${round}`));
        await Promise.all(puts);
        assertEquals(await client.leases.renew(id), 60);
      }
      const batches = await take(watch, 150);
      assertEquals(new Set(batches.map(({ revision }) => revision)).size, 150);
      const { kvs } = await client.range({ prefix: "orders/" });
      assertEquals(new Set(kvs.map(({ version }) => version)), new Set([3]));
    });

    test(`opens a watch after ${what}`, async (client, member) => {
      await client.put("orders/1", "");
      await end(member);
      await using watch = client.watch("orders/1");
      assertEquals(await watch.opened(), 3);
    });
  }

  test(
    "works while authentication is disabled, and after it is enabled",
    async (client, member) => {
      await member.own(CommandKind.AuthDisable, new Uint8Array());
      await client.put("other", "1");
      await using watch = client.watch("orders/1");
      await watch.opened();
      await member.own(CommandKind.AuthEnable, new Uint8Array());
      await using late = client.watch("orders/1");
      await late.opened();
      await client.put("orders/1", "paid");
      for (const each of [watch, late]) assertEquals((await take(each, 1))[0].revision, 3);
      await assertRejects(() => client.put("other", "2"), KvorumError, "permission denied");
    },
  );

  test(
    "fails at once on a wrong password, and does not keep retrying it",
    async (client, member) => {
      const { auth } = member.machine;
      let logins = 0;
      const { loginOf } = auth;
      auth.loginOf = (...args) => (logins++, loginOf.apply(auth, args));
      for (let i = 0; i < 100; i++) {
        const error = await assertRejects(() => client.put("orders/1", "1"), KvorumError);
        assertStringIncludes(error.message, "authentication failed");
        assertEquals([error.name, error.code], ["KvorumError", "INVALID_ARGUMENT"]);
      }
      await assertRejects(() => client.watch("orders/1").opened(), KvorumError, "failed");
      assert(logins <= 3, `${logins} logins`);
      await member.setPassword("ann", "wrong");
      await until(() => client.get("orders/1").then(() => true, () => false));
    },
    { user: "ann", password: "wrong" },
  );

  test("calls its token function only when it needs a token", async (_, member) => {
    const calls: string[] = [];
    const token = async () => {
      if (calls.push("token") === 1) throw new Error("not now");
      return await member.tokenOf("ann");
    };
    await using together = await begin(member, { token });
    const { client } = together;
    await Promise.all(Array.from({ length: 20 }, (_, i) => client.put(`orders/${i}`, "")));
    assertEquals(calls.length, 2);
    await replaceAnn(member);
    await Promise.all(Array.from({ length: 20 }, (_, i) => client.put(`orders/${i}`, "")));
    assertEquals(calls.length, 3);
    await using fixed = await begin(member, { token: await member.tokenOf("ann") });
    await fixed.client.get("orders/1");
    await replaceAnn(member);
    await assertRejects(() => fixed.client.get("orders/1"), KvorumError, "invalid auth token");
  });

  test("does not expose its password", async (client) => {
    const error = await assertRejects(() => client.get("orders/1"), KvorumError);
    const shown = [client, client.transport, error, error.cause].map((each) =>
      Deno.inspect(each, { depth: 20, showHidden: true }) + JSON.stringify(each ?? "")
    );
    assert(!shown.join().includes("hunter2"));
  }, { user: "ann", password: "hunter2" });
}

Deno.test("connect() logs in once for each connection, however many calls wait", async () => {
  const member = await GuardedMember.with({ ann: [ORDERS] });
  using server = new MultiplexServer({ backend: member });
  const channels: Channel[] = [];
  let logins = 0;
  const { auth } = member.machine;
  const { loginOf } = auth;
  auth.loginOf = (...args) => (logins++, loginOf.apply(auth, args));
  const dial = () => {
    const channel = server.connect();
    channels.push(channel);
    return channel;
  };
  await using client = connect(dial, ANN);
  await client.get("orders/1");
  for (let round = 2; round < 5; round++) {
    const puts = Array.from({ length: 900 }, (_, i) => client.put(`orders/${i}`, ""));
    channels.at(-1)?.close(ChannelCode.Normal, "");
    await Promise.all(puts);
    assertEquals([channels.length, logins], [round, round]);
  }
});
