/** Fills and reads a serverless store. Every release with such stores can run it, on every host. */
import { type KvorumClient, Leases, Queue, Roles, Users, work } from "@kvorum/kvorum";

const EVERYTHING = { prefix: "" };
/** The committed data keeps its lease for this long, also by the wall clock. */
const CENTURY_SECONDS = 100 * 365 * 86_400;

/** What a host does with its store, by name. Each step returns a value that JSON can carry. */
const STEPS = {
  /** Writes enough that the data ends up partly in a snapshot and partly in the log. */
  async fill(client: KvorumClient): Promise<unknown> {
    const { id: lease } = await new Leases(client).grant(CENTURY_SECONDS);
    const start = (await client.put("first", "")).revision;
    for (let i = 0; i < 50; i++) {
      const value = new Uint8Array(i % 5 === 2 ? 150_000 : i).fill(0xff - i);
      await client.put(`key/${i % 30}`, value, i % 9 === 0 ? { lease } : {});
    }
    await client.compact(start + 8);
    await client.delete({ prefix: "key/1" });
    await new Queue(client, "jobs").enqueue("waiting job");
    await new Roles(client).add("reader");
    await new Roles(client).grant("reader", "read", { prefix: "key/" });
    await new Users(client).add("ann", "word");
    await new Users(client).grant("ann", "reader");
    return await STEPS.read(client);
  },

  /** The keys now and at an older revision, the compaction, the lease, users and roles. */
  async read(client: KvorumClient): Promise<unknown> {
    const { revision, kvs } = await client.range(EVERYTHING);
    const start = (await client.get("first"))!.modRevision;
    const older = await client.range(EVERYTHING, { revision: start + 10 });
    const { remainingSeconds: _left, ...lease } = (await new Leases(client).state(
      (await client.get("key/27"))!.lease,
      { keys: true },
    ))!;
    return {
      revision,
      kvs: await Promise.all(kvs.map(describe)),
      older: await Promise.all(older.kvs.map(describe)),
      compacted: await client.range(EVERYTHING, { revision: start + 7 }).catch(({ name }) => name),
      lease: JSON.stringify(lease, (_, value) => typeof value === "bigint" ? `${value}` : value),
      roles: await new Users(client).roles("ann"),
      permissions: JSON.stringify(await new Roles(client).permissions("reader")),
    };
  },

  /** Runs the stored job, and writes enough for another snapshot. */
  async resume(client: KvorumClient): Promise<unknown> {
    const stop = new AbortController();
    let text = "";
    await work(client, "jobs", { signal: stop.signal }, ({ item }) => {
      text = item.text();
      stop.abort();
    });
    for (let i = 0; i < 10; i++) await client.put(`filler/${i}`, new Uint8Array(150_000));
    return text;
  },

  /** Both steps above, with one opening. */
  async reopen(client: KvorumClient): Promise<unknown> {
    return { contents: await STEPS.read(client), job: await STEPS.resume(client) };
  },
};

/** Runs a step, and finds out whether each user's password logs in. */
export async function runStep(
  client: KvorumClient,
  fetch: (request: Request) => Promise<Response>,
  step: string,
  rootPassword: string,
): Promise<string> {
  const result = await STEPS[step](client);
  const logins: number[] = [];
  for (const [name, password] of [["root", rootPassword], ["ann", "word"]]) {
    const init = { method: "POST", body: JSON.stringify({ name, password }) };
    const response = await fetch(new Request("http://localhost/v3/auth/authenticate", init));
    await response.text();
    logins.push(response.status);
  }
  return JSON.stringify({ result, logins });
}

async function describe(kv): Promise<string> {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", kv.value));
  const { createRevision, modRevision, version, lease } = kv;
  return [kv.name, digest.slice(0, 8).join("."), createRevision, modRevision, version, lease]
    .join(" ");
}
