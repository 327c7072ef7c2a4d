/** Backs up a Durable Object of the guide, and a store that each request opens, to buckets. */
import { op, status } from "@kvorum/kvorum";
import { bucketBackups } from "@kvorum/kvorum/backups/bucket";
import { connectObject, KvorumObject, restoreObject } from "@kvorum/kvorum/cloudflare/slim";
import { openStore, restoreStore } from "@kvorum/kvorum/serverless";
import { bucketDatabase } from "@kvorum/kvorum/serverless/bucket";
import { BackedUpStore, restore } from "./guide.js";

export { BackedUpStore };

function s3BackupsOf(env, options = {}) {
  return bucketBackups(env.S3_URL, {
    endpoint: env.ENDPOINT,
    credentials: JSON.parse(env.KEYS),
    recipients: env.RECIPIENT,
    ...options,
  });
}

/** Backs up to SeaweedFS every second. */
export class Frequent extends KvorumObject {
  constructor(state, env) {
    super(state, env, { backup: s3BackupsOf(env, { intervalMs: 1_000 }), maxTxnOps: 200 });
  }
}

/** Its secret key is wrong. */
export class Failing extends KvorumObject {
  constructor(state, env) {
    const credentials = { ...JSON.parse(env.KEYS), secretAccessKey: "wrong" };
    super(state, env, { backup: s3BackupsOf(env, { credentials }), onEvent() {} });
  }

  reset() {
    this.ctx.abort();
  }
}

const ACTIONS = {
  async firstRequest(env) {
    const client = connectObject(env.KVORUM, "lost");
    await client.put("greeting", "hello");
    return (await status(client)).backup;
  },

  listOwn: (env) =>
    bucketBackups(env.BACKUPS, { prefix: `stores/${env.KVORUM.idFromName("lost")}` }).list(),

  callOwn: (env) => env.KVORUM.getByName("lost").backUpIfDue(),

  callUnused: (env) => env.KVORUM.getByName("unused").backUpIfDue(),

  async restoreOwn(env) {
    await restore(env, "lost", "new");
    return (await status(connectObject(env.KVORUM, "new"))).revision;
  },

  /** Writes more than one part of an upload. */
  async fillFrequent(env) {
    const client = connectObject(env.FREQUENT, "one");
    for (let at = 0; at < 9; at++) {
      await client.put(`large/${at}`, new Uint8Array(2 ** 20).fill(at));
    }
    const puts = Array.from({ length: 200 }, (_, at) => op.put(`small/${at}`, ""));
    return (await client.txn().do(...puts).commit()).revision;
  },

  /** Restores that backup in R2, and backs the store up to R2 as a cron trigger would. */
  async copyFrequent(env) {
    const database = () => bucketDatabase(env.BACKUPS, { name: "copy" });
    const source = await s3BackupsOf(env).read({ identities: env.IDENTITY });
    await restoreStore(source, { database: database() });
    const backup = bucketBackups(env.BACKUPS, { prefix: "cron" });
    const saved = [];
    for (let trigger = 0; trigger < 2; trigger++) {
      const store = await openStore({ database: database(), backup });
      await store.client.put("expired", "", { ttlSeconds: 3_600 });
      saved.push(await store.backUpIfDue() !== null);
      await store.close();
    }
    const stub = env.KVORUM.getByName("copy");
    // The count shows that the key has expired in this backup's two hours.
    await restoreObject(stub, { ...await backup.read(), time: new Date(Date.now() - 7_200_000) });
    const { count } = await connectObject(stub).range({ prefix: "" }, { countOnly: true });
    return { saved, count };
  },

  async fail(env) {
    await connectObject(env.FAILING, "one").put("key", "value");
    const error = await env.FAILING.getByName("one").backUpIfDue().catch(({ message }) => message);
    // A reset rejects the call that causes it.
    await Promise.allSettled([env.FAILING.getByName("one").reset()]);
    const { problems } = await status(connectObject(env.FAILING, "one"));
    return { error, problems: problems.map(({ message }) => message) };
  },
};

export default {
  async fetch({ url }, env) {
    try {
      return Response.json(await ACTIONS[url.split("/").at(-1)](env));
    } catch (error) {
      return new Response(error.stack, { status: 500 });
    }
  },
};
