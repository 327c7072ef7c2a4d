/** The option `rootPassword` of members, and the warning without it, in virtual time. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { authEnable, Users } from "../../../src/client/mod.ts";
import { form, startAll, test, untilReady, urlsOf } from "./peers_scenario.ts";

const requestFor = ({ url }, path, body = { key: "aw==" }) =>
  new Request(url + path, { method: "POST", body: JSON.stringify(body) });

async function statusOf(program, path, body?) {
  return (await program.member.fetch(requestFor(program, path, body))).status;
}

const login = (program, password) =>
  statusOf(program, "/v3/auth/authenticate", { name: "root", password });

test(
  "no client is served before authentication, also in a cluster that forms again",
  async (all, a, b, c) => {
    const statuses = new Set();
    for (let i = 0; i < 2; i++) {
      for (const program of [a, b, c]) program.loseDisk();
      // Without this option, the member would refuse these requests in any case.
      const open = { allowUnauthenticated: true };
      await startAll([a, b, c], { ...open, peers: urlsOf(a, b, c), rootPassword: "first" });
      const attempts = [];
      while (![a, b, c].every(({ isReady }) => isReady)) {
        attempts.push(...[a, b, c].map((it) => statusOf(it, "/v3/kv/range")));
        await all.sleep(10);
      }
      for (const status of await Promise.all(attempts)) statuses.add(status);
      assertEquals([await statusOf(a, "/v3/kv/range"), await login(b, "first")], [400, 200]);
      assertEquals([a, b, c].flatMap(({ reports }) => reports), []);
    }
    assert(statuses.has(503) && !statuses.has(200), `${[...statuses]}`);
  },
);

test("a new root password replaces the old one once", async (all, a, b, c) => {
  const peers = await form(all, [a, b, c]);
  for (
    const [program, rootPassword, rootPasswordVersion] of [
      [a, "first", 0],
      [b, "second", 1],
      [a, "first", 0],
    ]
  ) {
    await program.start({ peers, rootPassword, rootPasswordVersion });
    await untilReady(all, program);
  }
  assertEquals([await login(c, "first"), await login(c, "second")], [400, 200]);
  assertStringIncludes(a.reports[0], "rootPassword is ignored");
});

test(
  "a member refuses root's logins if its password is new, but its version is not",
  async (all, a, b, c) => {
    const peers = await form(all, [a, b, c]);
    for (const [program, rootPassword] of [[a, "first"], [b, "second"]]) {
      await program.start({ peers, rootPassword });
      await untilReady(all, program);
    }
    assertEquals([await login(a, "first"), await login(a, "second")], [200, 400]);
    assertEquals([await login(b, "first"), await login(b, "second")], [400, 400]);
    assertStringIncludes(b.reports.join(), "Raise rootPasswordVersion");
  },
);

test("a single member without peers enables authentication", async (all, a) => {
  await a.start({ rootPassword: "first" });
  await a.member.connect({ clock: all.clock }).put("k", "v", { deadlineMs: 60_000 });
  assertEquals([await statusOf(a, "/v3/kv/range"), await login(a, "first")], [400, 200]);
});

test("close() ends the wait for authentication", async (all, a, b, c) => {
  const peers = await form(all, [a, b, c]);
  for (const program of [b, c]) program.kill();
  await a.start({ peers, rootPassword: "first" });
  await all.sleep(1_000);
  assertEquals(await statusOf(a, "/v3/kv/range", { key: "aw==", serializable: true }), 503);
  const probe = (path) => a.member.fetch(new Request(a.url + path));
  assertStringIncludes(await (await probe("/metrics")).text(), "etcd_server_has_leader 0");
  assertEquals((await probe("/readyz")).status, 503);
  await a.member.close();
  assertEquals([await a.member.ready, a.clock.timerCount], [false, 0]);
});

test(
  "a member without a password serves clients once another enables authentication",
  async (all, a, b, c) => {
    const peers = await form(all, [a, b, c]);
    const call = () =>
      a.member.fetch(requestFor(a, "/v3/auth/status")).then(({ status }) => status);
    assertEquals(await call(), 403);
    await c.start({ peers, rootPassword: "first" });
    await untilReady(all, c);
    assertEquals(await call(), 200);
  },
);

test("the first root password replaces one that was set by hand", async (all, a) => {
  await a.start({});
  const client = a.member.connect({ clock: all.clock, deadlineMs: 60_000 });
  await new Users(client).add("root", "by hand");
  await new Users(client).grant("root", "root");
  await authEnable(client);
  await client.close();
  await a.start({ rootPassword: "first" });
  await a.member.ready;
  assertEquals([await login(a, "by hand"), await login(a, "first")], [400, 200]);
});
