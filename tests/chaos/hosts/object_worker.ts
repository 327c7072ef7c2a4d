// deno-lint-ignore-file explicit-module-boundary-types
// @ts-nocheck -- the types of the Workers runtime are not installed
/** The Worker of the Durable Object host. The previous release runs it too. */
import { KvorumObject } from "@kvorum/kvorum/cloudflare";
import { ALL_CALLS } from "../../../src/proto/all_calls.ts";
import { decode, encodeToBytes } from "../../../src/proto/codec.ts";

/** The ways in which a transaction undoes a call that it has started. */
const ROLLBACKS = {
  async throwAfter(calling) {
    await calling;
    throw new Error("undone");
  },
  throwDuring: (calling) => Promise.all([calling, Promise.reject(new Error("undone"))]),
  rollBackAfter: (calling, transaction) => calling.then(() => transaction.rollback()),
  rollBackDuring(calling, transaction) {
    transaction.rollback();
    return calling;
  },
};

export class Store extends KvorumObject {
  constructor(state, env) {
    // With so small a cache, most reads load pages and evict changed ones.
    super(state, env, { allowUnauthenticated: true, cacheBytes: 65_536 });
  }

  abort() {
    this.ctx.abort("aborted by the test");
  }

  erase() {
    return this.ctx.storage.deleteAll();
  }

  /** Lets the database grow by at most this many bytes. */
  limitStorage(extraBytes) {
    const { sql } = this.ctx.storage;
    sql.setMaxPageCountForTest(Math.ceil((sql.databaseSize + extraBytes) / 4_096));
  }

  /** Uses the store inside a transaction of the object's own, which then rolls back. */
  async rollBack(key) {
    const client = this.localClient();
    await this.ctx.storage.transaction(async (transaction) => {
      await client.range({ all: true }, { limit: 200 });
      if (key !== null) await client.put(key, "x".repeat(20_000));
      transaction.rollback();
    });
  }

  /**
   * Makes a client's call in a transaction. With `rollback`, it first makes it in one that rolls
   * back.
   */
  async relay(number, body, rollback) {
    const method = ALL_CALLS.find((it) => it.number === number);
    // The previous release lacks the newer calls.
    if (method === undefined) return { code: "UNIMPLEMENTED", message: "unknown method" };
    const { ctx: { storage } } = this;
    const call = () =>
      this.localClient().call(
        method,
        () => decode(method.request, body),
        (response) => encodeToBytes(method.response, response),
      );
    if (rollback !== null) {
      await Promise.allSettled([storage.transaction((it) => ROLLBACKS[rollback](call(), it))]);
    }
    return await storage.transaction(call).catch(({ code, message }) => ({ code, message }));
  }
}

export default {
  async fetch(request, env) {
    const stub = env.Store.getByName("contract");
    const { pathname } = new URL(request.url);
    const [, number, rollback = null] = /^\/relay\/(\d+)\/(\w+)?/.exec(pathname) ?? [];
    if (number !== undefined) {
      const body = new Uint8Array(await request.arrayBuffer());
      const [{ value: result }] = await Promise.allSettled([stub.relay(+number, body, rollback)]);
      if (result instanceof Uint8Array) return new Response(result);
      return Response.json(result ?? null, { status: result === undefined ? 503 : 400 });
    }
    const [, action] = /^\/actions\/(\w+)/.exec(pathname) ?? [];
    if (action === undefined) return await stub.fetch(request);
    try {
      await stub[action](await request.json());
      return Response.json(null);
    } catch (error) {
      return Response.json(error.message);
    }
  },
};
