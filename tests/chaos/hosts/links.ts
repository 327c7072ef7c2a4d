/** Real connections that can fail, and the faults of every host that has them. */
import type { Link, Trouble } from "../../../src/testing/simulated_link.ts";
import { sleep } from "../../support/sleep.ts";
import { type Stall, TcpProxy } from "../../support/tcp_proxy.ts";
import { breakWires } from "../faults.ts";
import type { RunningHost, Stage } from "../host.ts";
import { lateWrites } from "./late_writes.ts";

/** Longer than a client waits for a ping, and than it once tried to release a lock. */
const SILENCE_MS = 4_000;
/** More than the 4 MiB of results that a store keeps for retries. */
const FLOOD = { count: 50, bytes: 100_000 };

/** A TCP proxy in front of a server. */
export class ProxyLink implements Link, AsyncDisposable {
  readonly #proxy: TcpProxy;
  #trouble: Trouble | null = null;

  constructor(serverUrl: string) {
    this.#proxy = new TcpProxy(Number(new URL(serverUrl).port));
  }

  get url(): string {
    return this.#proxy.url;
  }

  get trouble(): Trouble | null {
    return this.#trouble;
  }

  set trouble(trouble: Trouble | null) {
    this.#trouble = trouble;
    const proxy = this.#proxy;
    proxy.passesRequests = trouble !== "silent" && trouble !== "deafServer";
    proxy.passesResponses = trouble !== "silent" && trouble !== "deafClient";
    proxy.delayMs = trouble === "delay" ? 200 : trouble === "drip" ? 50 : 0;
    proxy.pieceBytes = trouble === "drip" ? 20 : Infinity;
    proxy.refuses = trouble === "refuse";
  }

  cut(): void {
    this.#proxy.cut();
  }

  cutInFrame(): void {
    this.#proxy.cutAfterBytes = 7;
  }

  stall(): Stall {
    return this.#proxy.stall();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#proxy[Symbol.asyncDispose]();
  }
}

/**
 * Drops replies and keeps the clients away, while another client causes many large results. A write
 * that was applied must still get its result from the retry. Then links fail at random.
 */
export async function lostReplies({ links }: RunningHost, stage: Stage): Promise<void> {
  const { env, truth, findings, kvorum: { op } } = stage;
  await using client = env.connect();
  const key = `lost/${stage.prng.id()}`;
  await client.put(key, "old", { deadlineMs: 60_000 });
  await truth.put("lost/large", "x".repeat(FLOOD.bytes));
  setTrouble(links, "deafClient");
  const outcome = client.txn().do(op.get(key), op.put(key, "new")).commit({ deadlineMs: 120_000 })
    .then(({ results: [old] }) => old?.text(), (error) => error);
  await untilExists(stage, async () => (await truth.get(key))?.text() === "new");
  setTrouble(links, "refuse");
  for (const link of links) link.cut();
  const busy = truth.txn().do(op.get("lost/large"), op.put("lost/busy", ""));
  for (let i = 0; i < FLOOD.count; i += 10) {
    await Promise.all(Array.from({ length: 10 }, () => busy.commit()));
  }
  heal(links);
  if (await outcome !== "old") findings.report(`a retried write got: ${await outcome}`);
  await breakWires(2_000)(env, findings);
  heal(links);
}

/**
 * Drops replies, and then everything. A lock call that times out meanwhile must not keep the lock.
 * Then keeps requests back, and delivers them after their clients have moved on.
 */
export async function silence(host: RunningHost, stage: Stage): Promise<void> {
  await dropTraffic(host, stage);
  await lateWrites(host, stage);
}

async function dropTraffic({ links }: RunningHost, stage: Stage): Promise<void> {
  const { env, truth, kvorum } = stage;
  await using client = env.connect();
  const name = `silent/${stage.prng.id()}`;
  const isQueued = async () => (await truth.range({ prefix: name }, { countOnly: true })).count > 0;
  await client.get(name, { deadlineMs: 60_000 });
  setTrouble(links, "deafClient");
  const call = kvorum.lock(client, name, { deadlineMs: 1_500, ttlSeconds: 600 }, () => {})
    .catch((error) => {
      if (!(error instanceof kvorum.KvorumError)) throw error;
    });
  await untilExists(stage, isQueued);
  setTrouble(links, "silent");
  await sleep(SILENCE_MS);
  heal(links);
  await call;
  await stage.until("the release of a lock whose call timed out", async () => !await isQueued());
}

/** Waits briefly for a request to take effect. It never does if its connection has just failed. */
async function untilExists({ until }: Stage, exists: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + 1_000;
  await until("a request", async () => await exists() || performance.now() > endMs);
}

function setTrouble(links: readonly Link[], trouble: Trouble | null): void {
  for (const link of links) link.trouble = trouble;
}

/** A byte stream cannot recover from lost bytes, so the connections are cut. */
function heal(links: readonly Link[]): void {
  setTrouble(links, null);
  for (const link of links) link.cut();
}
