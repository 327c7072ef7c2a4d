// deno-lint-ignore-file no-explicit-any explicit-module-boundary-types
// @ts-nocheck -- the types of the Workers runtime are not installed
/**
 * The Worker of the tests of paged stores, with the routes of `worker.ts`. It uses only what
 * release 0.4.0 has too, so that it can be bundled with either.
 */
import { op, snapshot } from "@kvorum/kvorum";
import { connectObject, KvorumObject, restoreObject } from "@kvorum/kvorum/cloudflare";

/** A test sets further options by defining `globalThis.OPTIONS` before this script. */
export class Store extends KvorumObject {
  constructor(state, env) {
    super(state, env, { allowUnauthenticated: true, ...globalThis.OPTIONS });
  }
  /** Needs the compatibility flag `experimental`. */
  limitStorage(extraBytes) {
    const { sql } = this.ctx.storage;
    sql.setMaxPageCountForTest(Math.ceil((sql.databaseSize + extraBytes) / 4_096));
  }
  erase() {
    return this.ctx.storage.deleteAll();
  }
  sql(statement) {
    return this.ctx.storage.sql.exec(statement).toArray();
  }
}

const keyOf = (i) => `key/${`${i}`.padStart(7, "0")}`;

const ACTIONS = {
  limitStorage: async ({ stub, request }) => stub.limitStorage(await request.json()),
  erase: ({ stub }) => stub.erase(),
  sql: async ({ stub, request }) => stub.sql(await request.text()),

  /** Writes the keys `from` to `to`, each with a value that starts with its number. */
  async fill({ client, request }) {
    const { from, to, valueBytes } = await request.json();
    const perTxn = Math.min(100, Math.floor(1_000_000 / valueBytes));
    for (let first = from; first < to; first += perTxn) {
      const numbers = Array.from({ length: Math.min(perTxn, to - first) }, (_, i) => first + i);
      const put = (i) => op.put(keyOf(i), `${i}`.padEnd(valueBytes));
      await client.txn().do(...numbers.map(put)).commit();
    }
  },

  async get({ client, request }) {
    return (await client.get(await request.text()))?.text().trim();
  },

  /** Reads the first keys in one batch, and returns the length of all their values. */
  async getMany({ client, request }) {
    const keys = Array.from({ length: await request.json() }, (_, i) => keyOf(i));
    const lengths = keys.map(async (key) => (await client.get(key)).value.length);
    return (await Promise.all(lengths)).reduce((sum, length) => sum + length);
  },

  /** Salvages another object into this one. */
  async salvageFrom({ stub, env, request }) {
    const { backup, lostKeys } = await env.Store.getByName(await request.text()).salvageStore();
    await restoreObject(stub, backup);
    return lostKeys.map(({ from }) => new TextDecoder().decode(from));
  },

  restore: ({ stub, request }) => restoreObject(stub, request.body),
  async copyFrom({ stub, env, request }) {
    await using source = connectObject(env.Store.getByName(await request.text()));
    await restoreObject(stub, snapshot(source));
  },
};

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    const [, kind, name, path] = /^\/(objects|actions)\/Store\/([\w-]+)(.*)$/.exec(url.pathname);
    const stub = env.Store.getByName(name);
    url.pathname = path;
    if (kind === "objects") return await stub.fetch(new Request(url, request));
    await using client = connectObject(stub, { deadlineMs: 120_000 });
    try {
      return Response.json(await ACTIONS[path.slice(1)]({ env, request, stub, client }) ?? null);
    } catch ({ name, code, message }: any) {
      return Response.json({ name, code, message });
    }
  },
};
