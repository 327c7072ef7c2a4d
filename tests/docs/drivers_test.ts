/**
 * Every method of the manual's drivers causes no warning, also one that its framework rarely calls.
 * The other tests of this folder run the drivers in their frameworks.
 */
import { assertEquals } from "@std/assert";
import { namesIn } from "../habits/row.ts";
import { withClient } from "../client/recipes/fixture.ts";
import { forbidWarnings } from "../support/warnings.ts";
import {
  AUTH_STORAGE,
  EXPRESS,
  EXPRESS_LIMIT,
  importBlock,
  UNSTORAGE,
} from "./framework_blocks.ts";

const sessionFor = (ms) => ({ cookie: { expires: new Date(Date.now() + ms) } });
const SESSIONS = [sessionFor(-1), { cookie: {} }, sessionFor(3_600_000)];

/** Each driver, with the arguments of each call of each method. The calls leave no key. */
const DRIVERS = {
  "better-auth": {
    block: AUTH_STORAGE,
    open: ({ authStorage }, client) => authStorage(client),
    calls: {
      set: [["a", "1"], ["a", "1", 0], ["a", "1", 600]],
      get: [["a"], ["absent"]],
      increment: [["count", 600]],
      getAndDelete: [["a"], ["absent"]],
      delete: [["count"]],
    },
  },
  "unstorage": {
    block: UNSTORAGE,
    open: ({ storageDriver }, client) => storageDriver(client),
    calls: {
      setItem: [["a", "1"], ["b", "1", { ttl: 0 }], ["users:ann", "1", { ttl: 600 }]],
      hasItem: [["a", {}]],
      getItem: [["a", {}], ["absent", {}]],
      getMeta: [["a", {}], ["users:ann", {}]],
      getKeys: [[], ["", {}], ["users:", {}]],
      removeItem: [["a", {}]],
      clear: [["users:", {}], ["", {}], []],
    },
  },
  "express-session": {
    block: EXPRESS,
    open: ({ sessionStore }, client) => sessionStore(client),
    calls: {
      set: SESSIONS.map((session) => ["id", session]),
      get: [["id"], ["absent"]],
      touch: SESSIONS.toReversed().map((session) => ["id", session]),
      destroy: [["id"]],
    },
  },
  "express-rate-limit": {
    block: EXPRESS_LIMIT,
    open: ({ limit }, client) => limit(client, { name: "login", count: 1, perSeconds: 600 }).store,
    calls: { increment: [["ann"], ["ann"]], resetKey: [["ann"]] },
    /** These reject without a call of the client. */
    unsupported: ["decrement"],
  },
};

/** Stands in for the two frameworks that a driver imports, until it is disposed. */
function withoutFrameworks(): Disposable {
  const { session, limiter } = globalThis;
  Object.assign(globalThis, { session: { Store: class {} }, limiter: (options) => options });
  return { [Symbol.dispose]: () => void Object.assign(globalThis, { session, limiter }) };
}

for (const [name, { block, open, calls, unsupported = [] }] of Object.entries(DRIVERS)) {
  Deno.test(`no method of the manual's driver for ${name} warns`, async () => {
    using _frameworks = withoutFrameworks();
    const module = await importBlock(block);
    using _warnings = forbidWarnings();
    await withClient(async ({ client }) => {
      const driver = open(module, client);
      const methods = Object.keys(driver).filter((key) => typeof driver[key] === "function");
      assertEquals(methods.sort(), [...Object.keys(calls), ...unsupported].sort());
      for (const [method, lists] of Object.entries(calls)) {
        for (const args of lists) await driver[method](...args);
      }
      assertEquals(await namesIn(client), "");
    });
  });
}
