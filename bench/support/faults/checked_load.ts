/** Clients that stay through many faults, and check every result. They end with their process. */
import { compare, connect, type KvorumClient, lock, op } from "@kvorum/kvorum";
import { randomBytes } from "node:crypto";
import { sleep } from "../../../tests/support/sleep.ts";

/** The login of all clients. */
export const ROOT = { user: "root", password: "only for this benchmark" } as const;

/** The number of small writers, readers, watchers and counters; there are twice as many holders. */
const CLIENTS_PER_KIND = 3;
const PAUSE_MS = 500;
/** One of these a second exceeds the 1 Mbit/s of a slow link. */
const LARGE_BYTES = 200_000;

/** What has happened since the last report. */
export interface Tally {
  callCount: number;
  longestCallMs: number;
  latestEventMs: number;
  lostLocks: number;
  /** Calls that failed, watches that ended, and wrong results. */
  failures: string[];
}

/** Writers, readers, watchers, lock holders, and counters that take turns under one lock. */
export class CheckedLoad {
  readonly #urls: readonly string[];
  readonly #sockets = new Set<WebSocket>();
  /** For each watcher, the time of the response to each put whose event it still lacks. */
  readonly #watchers: { revision: number; readonly dueMs: Map<number, number> }[] = [];
  #tally: Tally = emptyTally();
  #acknowledgedRevision = 0;
  #count = 0;
  #isCounting = false;

  private constructor(urls: readonly string[]) {
    this.#urls = urls;
  }

  /** Starts the clients on a new store. */
  static async start(urls: readonly string[]): Promise<CheckedLoad> {
    const load = new CheckedLoad(urls);
    for (let i = 0; i < CLIENTS_PER_KIND; i++) await load.#startWatcher();
    for (let i = 0; i < CLIENTS_PER_KIND; i++) {
      await load.#repeat((client) => load.#write(client));
      await load.#repeat((client) => load.#read(client));
      await load.#repeat((client) => load.#countOnce(client));
    }
    for (let i = 0; i < 2 * CLIENTS_PER_KIND; i++) {
      await load.#repeat((client) => load.#hold(client, `held/${i}`));
    }
    await load.#startLargeWriter();
    return load;
  }

  /** The number of fenced increments that have succeeded. */
  get count(): number {
    return this.#count;
  }

  /** The number of open connections to a member. */
  connectionsTo(url: string): number {
    return [...this.#sockets].filter((it) => new URL(it.url).port === new URL(url).port).length;
  }

  /** Returns the tally, and begins the next. An event that has not arrived is late until now. */
  take(): Tally {
    for (const { dueMs } of this.#watchers) {
      for (const sinceMs of dueMs.values()) this.#noteEvent(sinceMs);
    }
    const tally = this.#tally;
    this.#tally = emptyTally();
    return tally;
  }

  /** Returns a client that has logged in, so that the members hash one password at a time. */
  async #connect(): Promise<KvorumClient> {
    const client = connect([...this.#urls], {
      ...ROOT,
      webSocket: (url) => {
        const socket = new WebSocket(url);
        socket.addEventListener("open", () => this.#sockets.add(socket));
        socket.addEventListener("close", () => this.#sockets.delete(socket));
        return socket;
      },
    });
    await client.get("small");
    return client;
  }

  async #repeat(step: (client: KvorumClient) => Promise<void>): Promise<void> {
    const client = await this.#connect();
    const loop = async () => {
      for (;;) await step(client).catch(this.#fail).then(() => sleep(PAUSE_MS));
    };
    void loop();
  }

  async #startLargeWriter(): Promise<void> {
    const client = await this.#connect();
    const value = new Uint8Array(randomBytes(LARGE_BYTES));
    setInterval(() => this.#timed(client.put("large", value)).catch(this.#fail), 1_000);
  }

  async #startWatcher(): Promise<void> {
    const watch = (await this.#connect()).watch("small");
    await watch.opened();
    const watcher = { revision: 0, dueMs: new Map<number, number>() };
    this.#watchers.push(watcher);
    const follow = async () => {
      let version = 0;
      for await (const { events } of watch) {
        for (const { kv } of events) {
          if (kv.version !== version + 1) this.#fail("A watch skipped or repeated an event");
          version = kv.version;
          watcher.revision = kv.modRevision;
          this.#noteEvent(watcher.dueMs.get(kv.modRevision) ?? performance.now());
          watcher.dueMs.delete(kv.modRevision);
        }
      }
    };
    follow().then(() => this.#fail("A watch ended"), this.#fail);
  }

  async #write(client: KvorumClient): Promise<void> {
    const { revision } = await this.#timed(client.put("small", "ten bytes."));
    this.#acknowledgedRevision = Math.max(this.#acknowledgedRevision, revision);
    for (const watcher of this.#watchers) {
      if (watcher.revision < revision) watcher.dueMs.set(revision, performance.now());
    }
  }

  async #read(client: KvorumClient): Promise<void> {
    const revisionMin = this.#acknowledgedRevision;
    const entry = await this.#timed(client.get("small"));
    if ((entry?.modRevision ?? 0) < revisionMin) this.#fail("A read was stale");
  }

  /** Increments the count under a lock. The key's version shows a write that was applied twice. */
  async #countOnce(client: KvorumClient): Promise<void> {
    await lock(client, "turn", async ({ key, token, signal }) => {
      if (this.#isCounting) this.#fail("A lock had two holders");
      this.#isCounting = true;
      try {
        const version = (await this.#timed(client.get("count")))?.version ?? 0;
        if (version !== this.#count) this.#fail(`The count is ${version}, not ${this.#count}`);
        const increment = client.txn()
          .when(compare.createRevision(key, "==", token))
          .do(op.put("count", `${version + 1}`));
        const { succeeded } = await this.#timed(increment.commit());
        this.#count = succeeded ? version + 1 : version;
        if (!succeeded || signal.aborted) this.#tally.lostLocks++;
      } finally {
        this.#isCounting = false;
      }
    });
  }

  async #hold(client: KvorumClient, name: string): Promise<void> {
    await lock(client, name, async ({ signal }) => {
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      this.#tally.lostLocks++;
    });
  }

  async #timed<T>(call: Promise<T>): Promise<T> {
    const startMs = performance.now();
    try {
      return await call;
    } finally {
      this.#tally.callCount++;
      this.#tally.longestCallMs = Math.max(this.#tally.longestCallMs, performance.now() - startMs);
    }
  }

  #noteEvent(sinceMs: number): void {
    this.#tally.latestEventMs = Math.max(this.#tally.latestEventMs, performance.now() - sinceMs);
  }

  readonly #fail = (error: unknown): void => {
    this.#tally.failures.push(`${error}`);
  };
}

function emptyTally(): Tally {
  return { callCount: 0, longestCallMs: 0, latestEventMs: 0, lostLocks: 0, failures: [] };
}
