/** Delivers the requests of failed calls after their client's next writes, on a real host. */
import type { KvorumClient } from "../../../src/client/mod.ts";
import type { RunningHost, Stage } from "../host.ts";

const SHORT = { deadlineMs: 300 };
const LONG = { deadlineMs: 60_000 };

/** Checks a client of the host's own transport and, where it has a URL, one over `fetch`. */
export async function lateWrites(host: RunningHost, stage: Stage): Promise<void> {
  const { kvorum: { connect, FetchTransport } } = stage;
  await using resources = new AsyncDisposableStack();
  const { endpoints, transport } = host.plainRoute?.() ?? host.route();
  const transports = transport ? [transport] : [undefined, new FetchTransport(endpoints)];
  const clients = transports.map((transport) =>
    resources.use(connect(endpoints, { transport, ...LONG }))
  );
  const trials = await Promise.all(clients.map((client) => prepare(client, stage, resources)));
  const stalls = host.links.map((link) => link.stall());
  try {
    await Promise.all(trials.map(({ fail }) => fail()));
    for (const stall of stalls) stall.detach();
    await Promise.all(trials.map(({ succeed }) => succeed()));
  } finally {
    await Promise.all(stalls.map((stall) => stall.deliver()));
  }
  await Promise.all(trials.map(({ check }) => check()));
}

async function prepare(client: KvorumClient, stage: Stage, resources: AsyncDisposableStack) {
  const { truth, findings, kvorum: { KvorumError, latestWriter, Lock, Session } } = stage;
  const key = `late/${stage.prng.id()}`;
  const session = resources.use(await Session.open(client, { ttlSeconds: 600 }));
  const save = latestWriter(client, ([value, wait]) => client.put(key, value, wait));
  // Over `fetch`, this opens the connections that are stalled next.
  await Promise.all([save(["first", LONG]), client.get(key)]);
  const count = (error) => {
    if (!(error instanceof KvorumError)) throw error;
    findings.count("requests delivered late");
  };
  return {
    fail: () =>
      Promise.all([
        save(["old", SHORT]).catch(count),
        Lock.acquire(session, key, SHORT).catch(count),
      ]),
    async succeed() {
      await save(["new", LONG]);
      await (await Lock.acquire(session, key)).release();
    },
    async check() {
      const { kvs } = await truth.range({ prefix: key });
      const found = kvs.map((kv) => `${kv.name}=${kv.text()}`).join();
      if (found !== `${key}=new`) findings.report(`after late requests, the store has ${found}`);
    },
  };
}
