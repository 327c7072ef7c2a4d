/** The adapters of the frameworks guide beside each framework's own store, while time passes. */
import { assertEquals } from "@std/assert";
import { once } from "node:events";
import { promisify } from "node:util";
import { sqliteDatabase } from "../../src/backend/serverless/adapters/sqlite/mod.ts";
import { openStore } from "../../src/host/serverless/mod.ts";
import { PLATFORM_CLOCK } from "../../src/platform/clock.ts";
import { runtimesIgnored as ignore } from "../runtimes/runtimes.ts";
import { tempDirectory } from "../support/temp_directory.ts";
import { AUTH_STORAGE, EXPRESS, importBlock, UNSTORAGE } from "./framework_blocks.ts";
import { loadPackage } from "./load_package.ts";

/** Runs `test` with a client, and a function that advances the store's clock and `Date`. */
async function inVirtualTime(test) {
  let nowMs = Date.now();
  // The timers stay real, because the store also uses them to yield.
  const clock = { ...PLATFORM_CLOCK, nowMs: () => nowMs, wallMs: () => nowMs };
  await using store = await openStore({ database: sqliteDatabase(`${tempDirectory()}/db`), clock });
  const RealDate = Date;
  globalThis.Date = new Proxy(RealDate, {
    construct: (_, args) => new RealDate(...args.length > 0 ? args : [clock.wallMs()]),
    get: (_, name) => name === "now" ? () => clock.wallMs() : RealDate[name],
  });
  try {
    await test(store.client, (durationMs: number) => nowMs += durationMs);
  } finally {
    globalThis.Date = RealDate;
  }
}

/** Each step is a request, a method of the store, or a wait in ms. A cookie lasts 3 s. */
const SESSION_STORIES = {
  "an idle session expires with its cookie": ["login 2900 user 3000 user", "ann nobody"],
  "a cookie of 2.5 s does not last 3 s": ["login?maxAge=2500 2600 user", "nobody"],
  "a heartbeat's touch keeps the expiry": ["login 2000 touch 1100 user", "nobody"],
  "an admin's write keeps the expiry": ["login 2000 set 1100 user", "nobody"],
  "a save keeps an active session": [
    "login 2000 user 2000 user 2000 save 2000 user",
    "ann ann ann ann",
  ],
  "an admin's write keeps an active session": [
    "login 2000 user 2000 set 900 user",
    "ann ann",
  ],
  "a touch cannot revive a session": ["login read 3100 touchLate user", "nobody"],
  "a touch cannot undo a logout": ["login read logout touchLate user", "nobody"],
  "a touch cannot undo a change": ["login read rename touchLate user", "bob"],
  "a touch cannot undo a logout that races with it": ["login touchAndDestroy user", "nobody"],
  "a cookie without an expiry outlasts maxAge": ["login?untilClosed=1 9000 user", "ann"],
};

Deno.test(
  "frameworks.md: sessions expire as in express-session's own store",
  { ignore },
  async (t) => {
    const express = await loadPackage("express", "5.3.0");
    const session = globalThis.session = await loadPackage("express-session", "1.19.0");
    const { sessionStore } = await importBlock(EXPRESS);

    async function tell(story: string, store, rolling: boolean, pass): Promise<string> {
      const options = { store, rolling, secret: "secret", resave: false, saveUninitialized: false };
      let [id, cookie, record] = ["", "", null];
      const seen = [];
      const server = express()
        .use(session({ ...options, cookie: { maxAge: 3_000 } }))
        .get("/:action", async ({ session, params: { action }, query }, response) => {
          if (action === "login") [session.user, id] = ["ann", session.id];
          if (action === "rename") session.user = "bob";
          if (query.maxAge) session.cookie.maxAge = Number(query.maxAge);
          if (query.untilClosed) session.cookie.expires = false;
          if (action === "logout") await promisify(session.destroy).call(session);
          if (action === "save") await promisify((done) => session.save(done))();
          if (action === "user" || action === "save") seen.push(session.user ?? "nobody");
          response.end("done");
        })
        .listen(0, "127.0.0.1");
      await once(server, "listening");
      await using _ = { [Symbol.asyncDispose]: () => once(server.close(), "close") };
      const call = (method, ...args) => promisify(store[method]).call(store, id, ...args);
      for (const step of story.split(" ")) {
        if (/^\d/.test(step)) pass(Number(step));
        else if (step === "read") record = await call("get");
        else if (step === "touchAndDestroy") {
          await Promise.all([call("touch", await call("get")), call("destroy")]);
        } else if (step === "touchLate") {
          await call("touch", { ...record, cookie: { expires: new Date(Date.now() + 3_000) } });
        } else if (step === "touch" || step === "set") await call(step, await call("get"));
        else {
          const url = `http://127.0.0.1:${server.address().port}/${step}`;
          const response = await fetch(url, { headers: { cookie } });
          assertEquals(await response.text(), "done");
          cookie = response.headers.getSetCookie()[0]?.split(";")[0] ?? cookie;
        }
      }
      return seen.join(" ");
    }

    for (const [name, [story, expected]] of Object.entries(SESSION_STORIES)) {
      await t.step(name, () =>
        inVirtualTime(async (client, pass) => {
          for (const rolling of [false, true]) {
            assertEquals(await tell(story, new session.MemoryStore(), rolling, pass), expected);
            assertEquals(await tell(story, sessionStore(client), rolling, pass), expected);
          }
        }));
    }
  },
);

Deno.test("frameworks.md: better-auth behaves as with its own database", { ignore }, async () => {
  const { betterAuth } = await loadPackage("better-auth", "1.7.33");
  const { authStorage } = await importBlock(AUTH_STORAGE);
  const origin = "https://app.example";
  const account = { name: "Ann", email: "ann@app.example", password: "correct horse" };

  async function tell(secondaryStorage, pass) {
    let [token, cookie] = ["", ""];
    const auth = betterAuth({
      baseURL: origin,
      secret: crypto.randomUUID(),
      secondaryStorage,
      logger: { disabled: true },
      telemetry: { enabled: false },
      session: { expiresIn: 6, updateAge: 1, cookieCache: { enabled: false } },
      emailAndPassword: {
        enabled: true,
        password: { hash: (text) => text, verify: ({ hash, password }) => hash === password },
        resetPasswordTokenExpiresIn: 3,
        sendResetPassword: (mail) => void (token = mail.token),
      },
      rateLimit: {
        enabled: true,
        customRules: { "/ok": { window: 2, max: 2 }, "/**": false },
      },
    });
    async function request(path: string, body = undefined) {
      const response = await auth.handler(
        new Request(`${origin}/api/auth/${path}`, {
          method: body === undefined ? "GET" : "POST",
          headers: {
            origin,
            cookie,
            "x-forwarded-for": "192.0.2.1",
            "content-type": "application/json",
          },
          body: JSON.stringify(body),
        }),
      );
      if (path.startsWith("sign-")) cookie = response.headers.getSetCookie()[0].split(";")[0];
      return { status: response.status, result: await response.json() };
    }
    const seen = { users: [], listed: [], resets: [], limited: [] };
    await request("sign-up/email", account);
    for (const waitMs of [4_000, 4_000, 4_000, 6_100]) {
      pass(waitMs);
      seen.users.push((await request("get-session")).result?.user.name ?? null);
      seen.listed.push((await request("list-sessions")).result.length ?? null);
    }
    for (const waitMs of [2_000, 3_100]) {
      await request("request-password-reset", { email: account.email });
      pass(waitMs);
      const reset = () => request("reset-password", { token, newPassword: "battery staple" });
      seen.resets.push((await reset()).status, (await reset()).status);
    }
    for (const waitMs of [0, 0, 0, 1_900, 200, 0, 0]) {
      pass(waitMs);
      seen.limited.push((await request("ok")).status);
    }
    return seen;
  }

  await inVirtualTime(async (client, pass) => {
    const expected = {
      users: ["Ann", "Ann", "Ann", null],
      listed: [1, 1, 1, null],
      resets: [200, 400, 400, 400],
      limited: [200, 200, 429, 429, 200, 200, 429],
    };
    assertEquals(await tell(undefined, pass), expected);
    assertEquals(await tell(authStorage(client), pass), expected);
  });
});

Deno.test("frameworks.md: unstorage's items are those of its own driver, until they expire", {
  ignore,
}, async () => {
  const { createStorage } = await loadPackage("unstorage", "1.17.6");
  const { storageDriver } = await importBlock(UNSTORAGE);
  const contentsOf = async (storage) => await storage.getItems((await storage.getKeys()).sort());
  await inVirtualTime(async (client, pass) => {
    const [own, ours] = [createStorage(), createStorage({ driver: storageDriver(client) })];
    for (const storage of [own, ours]) {
      await storage.setItem("a:short", { n: 1 }, { ttl: 3 });
      await storage.setItem("a:text", "1", { ttl: "3" });
      await storage.setItem("a:copied", 1, { ttl: 3 });
      await storage.setItem("b:renewed", 1, { ttl: 3 });
      await storage.setItem("b:persisted", 1, { ttl: 3 });
      for (const ttl of [undefined, null, 0]) await storage.setItem(`c:${ttl}`, [ttl], { ttl });
    }
    pass(2_500);
    for (const storage of [own, ours]) {
      await storage.setItem("a:copied", 2, { ttl: (await storage.getMeta("a:copied")).ttl });
      await storage.setItem("b:renewed", 2, { ttl: 3 });
      await storage.setItem("b:persisted", 2);
    }
    assertEquals(await contentsOf(ours), await contentsOf(own));
    pass(2_500);
    // The memory driver ignores `ttl`.
    for (const key of await own.getKeys("a")) await own.removeItem(key);
    assertEquals(await contentsOf(ours), await contentsOf(own));
    assertEquals([await ours.hasItem("a:short"), await ours.getItem("a:short")], [false, null]);
    pass(1_000);
    await own.removeItem("b:renewed");
    assertEquals(await contentsOf(ours), await contentsOf(own));
  });
});
