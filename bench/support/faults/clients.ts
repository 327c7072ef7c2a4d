/** Kvorum's clients of `load.ts`. The import map decides their release. */
import { connect, type KvorumClient, KvorumError, lock } from "@kvorum/kvorum";
import { randomBytes } from "node:crypto";
import { sleep } from "../../../tests/support/sleep.ts";
import { say } from "../../../tools/say.ts";
import type { Call, Caller, Load, Report, Watcher } from "./load.ts";

const load: Load = JSON.parse(Deno.args[0]);
const calls: Promise<Call>[] = [];
const watchers: Watcher[] = [];
const lostTtlSeconds: number[] = [];
let isOver = false;

/** A client with all URLs picks its first one at random, so this tries until it picks `member`. */
async function clientOn(member: number): Promise<KvorumClient> {
  for (;;) {
    let port = "";
    const client = connect([...load.urls], {
      webSocket(url) {
        port = new URL(url).port;
        return new WebSocket(url);
      },
    });
    await client.get("small");
    if (port === new URL(load.urls[member]).port) return client;
    await client.close();
  }
}

async function startCaller(member: number, caller: Caller): Promise<void> {
  const { kind, intervalMs, deadlineMs, valueBytes } = caller;
  const client = await clientOn(member);
  const value = new Uint8Array(randomBytes(valueBytes));
  const call = async (): Promise<Call> => {
    const startMs = performance.now();
    let revision = 0;
    let hasFailed = false;
    try {
      if (kind === "read") await client.get("small", { deadlineMs });
      else revision = (await client.put(kind, value, { deadlineMs })).revision;
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      hasFailed = true;
    }
    return { kind, member, startMs, endMs: performance.now(), hasFailed, revision };
  };
  setInterval(() => isOver || calls.push(call()), intervalMs);
}

async function startWatcher(member: number, hasAllUrls: boolean): Promise<void> {
  const client = hasAllUrls ? await clientOn(member) : connect(load.urls[member]);
  const watch = client.watch("small");
  await watch.opened();
  const arrivalsMs: Watcher["arrivalsMs"] = {};
  watchers.push({ member, hasAllUrls, arrivalsMs });
  // No fault may end a watch, so its error is left to end the process and the trial.
  (async () => {
    for await (const { events } of watch) {
      for (const { kv } of events) arrivalsMs[kv.modRevision] = performance.now();
    }
  })();
}

async function startHolder(member: number, ttlSeconds: number): Promise<void> {
  const client = await clientOn(member);
  const held = Promise.withResolvers<void>();
  lock(client, crypto.randomUUID(), { ttlSeconds }, ({ signal }) => {
    signal.addEventListener("abort", () => lostTtlSeconds.push(ttlSeconds));
    held.resolve();
    return new Promise(() => {});
  }).catch(held.reject);
  await held.promise;
}

const members = [...load.urls.keys()];
for (const member of members) {
  for (const hasAllUrls of [true, false]) await startWatcher(member, hasAllUrls);
  for (const caller of load.callers) await startCaller(member, caller);
  await sleep(200);
}
// The pauses spread the renewals, so that the fault meets them in different phases.
for (const ttlSeconds of load.ttlSeconds) {
  for (const member of members) await startHolder(member, ttlSeconds).then(() => sleep(250));
}
say("ready");
await Deno.stdin.read(new Uint8Array(1));
const faultMs = performance.now();
await sleep(load.durationMs);
isOver = true;
const ended = await Promise.all(calls);
const report: Report = {
  faultMs,
  endMs: performance.now(),
  calls: ended,
  watchers,
  lostTtlSeconds,
};
say(JSON.stringify(report));
Deno.exit(0);
