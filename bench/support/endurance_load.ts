/** A mixed load that runs until it is stopped, and counts what goes wrong. */
import {
  authEnable,
  connect,
  FetchTransport,
  issueToken,
  type KvorumClient,
  lock,
  Presence,
  Users,
  type Watch,
} from "../../src/client/mod.ts";
import { sleep } from "../../tests/support/sleep.ts";

const ROOT = { user: "root", password: "only for this benchmark" };
const TOKEN_SECONDS = 60;
const KEY_COUNT = 500;
const VALUE = new Uint8Array(4_000);
const PUT_PAUSE_MS = 40;
const GET_PAUSE_MS = 50;
const RETRY_PAUSE_MS = 10;
const COMPACTION_MS = 30_000;
const WATCHING_CLIENTS = 10;
const QUIET_WATCHES_PER_CLIENT = 50;
const BUSY_WATCHES = 3;
const CONTENDERS = 3;

/** What has happened since the last report. */
export interface Tally {
  puts: number;
  slowestGetMs: number;
  lostLocks: number;
  /** Calls that failed, watches that ended, and events that were skipped or repeated. */
  failures: string[];
}

/** Clients of one store, whose tokens expire every minute. */
export class EnduranceLoad implements AsyncDisposable {
  #tally: Tally = emptyTally();
  readonly #urls: string[];
  readonly #root: KvorumClient;
  readonly #clients: KvorumClient[] = [];
  readonly #stopping = new AbortController();
  readonly #loops: Promise<void>[] = [];
  #holderCount = 0;

  private constructor(urls: string[]) {
    this.#urls = urls;
    this.#root = connect(urls, ROOT);
  }

  /** Enables authentication on a new store, and starts the load. */
  static async start(urls: string[]): Promise<EnduranceLoad> {
    await using first = connect(urls);
    const users = new Users(first);
    await users.add(ROOT.user, ROOT.password);
    await users.grant(ROOT.user, "root");
    await authEnable(first);
    const load = new EnduranceLoad(urls);
    await load.#startWatches();
    load.#startCalls();
    load.#startLocks();
    return load;
  }

  /** Returns the tally, and begins the next. */
  take(): Tally {
    const tally = this.#tally;
    this.#tally = emptyTally();
    return tally;
  }

  #connect(subject: string): KvorumClient {
    const permissions = [{ access: "readwrite", range: { prefix: "app/" } }] as const;
    const options = { subject, permissions, ttlSeconds: TOKEN_SECONDS };
    return connect(this.#urls, {
      token: async () => (await issueToken(this.#root, options)).token,
    });
  }

  /** A client that stays until the end. */
  #stay(subject: string): KvorumClient {
    const client = this.#connect(subject);
    this.#clients.push(client);
    return client;
  }

  async #startWatches(): Promise<void> {
    for (let c = 0; c < WATCHING_CLIENTS; c++) {
      const client = this.#stay(`watcher ${c}`);
      for (let w = 0; w < QUIET_WATCHES_PER_CLIENT; w++) {
        await this.#follow("a quiet watch", client.watch({ prefix: `app/users/${c}/${w}/` }));
      }
      if (c < BUSY_WATCHES) {
        await this.#follow("a busy watch", client.watch({ prefix: "app/data/" }));
      }
    }
    await this.#stay("unread").watch({ prefix: "app/data/" }).opened();
    const json = connect([], { transport: new FetchTransport(this.#urls, ROOT) });
    this.#clients.push(json);
    await this.#follow("an idle JSON watch", json.watch("app/flag"));
    await this.#root.put("app/flag", "on");
  }

  /** Reads a watch in the background. Each key's versions must count up without a gap. */
  async #follow(what: string, watch: Watch): Promise<void> {
    await watch.opened();
    const versions = new Map<string, number>();
    const read = async () => {
      for await (const { events } of watch) {
        for (const { kv: { name, version } } of events) {
          if (version !== (versions.get(name) ?? 0) + 1) this.#fail(what, "missed an event");
          versions.set(name, version);
        }
      }
    };
    this.#loops.push(read().catch((error) => this.#fail(what, error)));
  }

  #startCalls(): void {
    const [writer, reader] = [this.#stay("writer"), this.#stay("reader")];
    let putCount = 0;
    this.#repeat("a put", PUT_PAUSE_MS, async () => {
      await writer.put(`app/data/${putCount++ % KEY_COUNT}`, VALUE);
      this.#tally.puts++;
    });
    this.#repeat("a get", GET_PAUSE_MS, async () => {
      const startMs = performance.now();
      await reader.get("app/flag").finally(() => {
        this.#tally.slowestGetMs = Math.max(this.#tally.slowestGetMs, performance.now() - startMs);
      });
    });
    let earlier = 0;
    this.#repeat("a compaction", COMPACTION_MS, async () => {
      if (earlier > 0) await this.#root.compact(earlier);
      earlier = (await this.#root.put("app/compacted", "")).revision;
    });
    this.#repeat("a visitor", 2_000, async () => {
      await using client = this.#connect("visitor");
      await using _presence = await Presence.join(client, "app/room");
    });
  }

  #startLocks(): void {
    const { signal } = this.#stopping;
    const holder = this.#stay("holder");
    this.#repeat(
      "the long holder",
      RETRY_PAUSE_MS,
      () =>
        lock(holder, "app/leader", { signal }, async (held) => {
          while (!held.signal.aborted) await sleep(100);
          if (!signal.aborted) this.#tally.lostLocks++;
        }),
    );
    for (let i = 0; i < CONTENDERS; i++) {
      const client = this.#stay(`contender ${i}`);
      this.#repeat(
        "a contender",
        RETRY_PAUSE_MS,
        () =>
          lock(client, "app/turn", { signal }, async (held) => {
            if (++this.#holderCount > 1) this.#fail("a lock", "has two holders");
            await sleep(250);
            this.#holderCount--;
            if (held.signal.aborted && !signal.aborted) this.#tally.lostLocks++;
          }),
      );
    }
  }

  #repeat(what: string, pauseMs: number, run: () => Promise<unknown>): void {
    const { signal } = this.#stopping;
    const loop = async () => {
      while (!signal.aborted) {
        await run().catch((error) => this.#fail(what, error));
        const untilMs = performance.now() + pauseMs;
        while (performance.now() < untilMs && !signal.aborted) await sleep(Math.min(pauseMs, 500));
      }
    };
    this.#loops.push(loop());
  }

  #fail(what: string, error: unknown): void {
    if (!this.#stopping.signal.aborted) this.#tally.failures.push(`${what}: ${error}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    await Promise.all([...this.#clients, this.#root].map((client) => client.close()));
    await Promise.all(this.#loops);
  }
}

function emptyTally(): Tally {
  return { puts: 0, slowestGetMs: 0, lostLocks: 0, failures: [] };
}
