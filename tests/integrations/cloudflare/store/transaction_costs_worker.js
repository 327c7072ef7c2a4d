/** Counts the rows that transactions read. */
import { KvorumObject } from "@kvorum/kvorum/cloudflare/slim";

export class Store extends KvorumObject {
  rowsRead = 0;

  constructor(state, env) {
    super(state, env);
    const { sql } = state.storage;
    const exec = sql.exec.bind(sql);
    sql.exec = (...query) => {
      const cursor = exec(...query);
      const rows = cursor.toArray();
      this.rowsRead += cursor.rowsRead;
      return { toArray: () => rows };
    };
  }

  /** Resolves with the revision of its write. */
  put(key, end) {
    return this.ctx.storage.transaction(async (transaction) => {
      const { revision } = await this.localClient().put(key, "");
      if (end === "rollback") transaction.rollback();
      return revision;
    });
  }

  /** Resolves with the number of keys, and the rows read per transaction. */
  async burst(length) {
    const ends = Array.from({ length }, (_, at) => at % 10 === 0 ? "rollback" : "commit");
    await Promise.all(ends.map((end, at) => this.put(`${at}`, end)));
    const { count } = await this.localClient().range({ all: true }, { countOnly: true });
    return [count, this.rowsRead / length];
  }

  async fill(length) {
    const put = (_, at) => this.localClient().put(`${at}`, "", { ttlSeconds: 900 });
    await Promise.all(Array.from({ length }, put));
  }

  skipTime(delayMs) {
    const { now } = Date;
    Date.now = () => now() + delayMs;
  }

  /** Resolves with the revision at the end of a transaction, and whether it saw an expired key. */
  readExpired(key) {
    return this.ctx.storage.transaction(async () => {
      const kv = await this.localClient().get(key);
      await this.ctx.blockConcurrencyWhile(() => {});
      return [await this.put("last"), kv !== null];
    });
  }
}

export default {
  /** Makes a list of calls, each a method's name and its arguments, as concurrent requests. */
  async fetch(request, env) {
    const [, , className, name] = new URL(request.url).pathname.split("/");
    const calls = (await request.json()).map(([method, ...args]) =>
      env[className].getByName(name)[method](...args).catch(({ message }) => message)
    );
    return Response.json(await Promise.all(calls));
  },
};
