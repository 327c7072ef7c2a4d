import type { Stoppable } from "../../../../base/clock.ts";
import type { LogTip } from "../../database.ts";
import { disconnect } from "./connect.ts";
import { type Client, runStatement } from "./driver.ts";
import type { PrimaryFinder } from "./primary_finder.ts";
import { FROZEN_MS, limitIdleSession, limitSends } from "./session_limits.ts";
import { TimeLimitError, withTimeLimit } from "./time_limit.ts";

/** How long a statement, or a test notification, may take on the listening connection. */
const RESPONSE_TIMEOUT_MS = 3_000;
/** After notifications turned out not to arrive, the listener does not try again for this long. */
const UNSUPPORTED_MS = 3_600_000;
/**
 * While it has subscribers, the session shows the server this often that the instance is not
 * frozen.
 */
const HEARTBEAT_MS = FROZEN_MS / 4;
/** Without subscribers there is no heartbeat, so the session must end before the server ends it. */
const LINGER_MS_MAX = FROZEN_MS / 2;

/** What the listener needs of its adapter. */
export interface ListenerOptions {
  readonly finder: PrimaryFinder;
  /** Whether the user chose the connection for notifications, rather than for statements. */
  readonly isExplicit: boolean;
  readonly channel: string;
  readonly storeName: string;
  readonly idleTimeoutMs: number;
  /** Sends a notification over another connection. */
  notify(payload: string): Promise<unknown>;
  readTip(): Promise<LogTip | null>;
  warn(problem: string): void;
}

interface Subscriber {
  readonly onTip: (tip: LogTip) => void;
  readonly onEnd: (error: unknown) => void;
}

/** One listening connection, from the attempt to open it to its end. */
interface Session {
  readonly abort: AbortController;
  /** Resolves with whether notifications arrive. */
  readonly isListening: Promise<boolean>;
}

/**
 * Receives notifications on a connection of its own. The connection outlives its subscribers by the
 * idle timeout, because every wait for a lock subscribes briefly.
 */
export class Listener {
  readonly #options: ListenerOptions;
  readonly #subscribers = new Set<Subscriber>();
  #session: Session | null = null;
  #idleTimer: ReturnType<typeof setTimeout> | undefined;
  #disconnected: Promise<unknown> = Promise.resolve();
  #retryAtMs = 0;
  /** Sends a heartbeat that came due while there was no subscriber. */
  #resumeHeartbeat: (() => void) | null = null;

  constructor(options: ListenerOptions) {
    this.#options = options;
  }

  /** Implements `SharedDatabase.subscribe`. */
  subscribe(onTip: Subscriber["onTip"], onEnd: Subscriber["onEnd"]): Stoppable {
    if (performance.now() < this.#retryAtMs) return { stop() {} };
    const subscriber = { onTip, onEnd };
    clearTimeout(this.#idleTimer);
    this.#subscribers.add(subscriber);
    this.#resumeHeartbeat?.();
    this.#announceTip(subscriber, this.#session ??= this.#start());
    return {
      stop: () => {
        if (!this.#subscribers.delete(subscriber) || this.#subscribers.size > 0) return;
        const lingerMs = Math.min(this.#options.idleTimeoutMs, LINGER_MS_MAX);
        this.#idleTimer = setTimeout(() => this.close(), lingerMs);
      },
    };
  }

  /** Drops the connection and ends all subscriptions with `error`. */
  fail(error: unknown): void {
    const subscribers = [...this.#subscribers];
    this.close();
    for (const { onEnd } of subscribers) onEnd(error);
  }

  /** Drops the connection and all subscriptions. It never rejects. */
  close(): Promise<unknown> {
    clearTimeout(this.#idleTimer);
    this.#subscribers.clear();
    this.#session?.abort.abort();
    this.#session = null;
    this.#resumeHeartbeat = null;
    return this.#disconnected;
  }

  #start(): Session {
    const abort = new AbortController();
    return { abort, isListening: this.#listen(abort.signal) };
  }

  async #announceTip(subscriber: Subscriber, session: Session): Promise<void> {
    try {
      if (!await session.isListening || !this.#subscribers.has(subscriber)) return;
      const tip = await this.#options.readTip();
      if (tip !== null && this.#subscribers.has(subscriber)) subscriber.onTip(tip);
    } catch (error) {
      if (this.#session === session) this.fail(error);
    }
  }

  async #listen(signal: AbortSignal): Promise<boolean> {
    const { finder, isExplicit, channel, storeName } = this.#options;
    const client = await finder.connect(signal);
    const onAbort = () => this.#disconnected = disconnect(client, false);
    if (signal.aborted) onAbort();
    signal.throwIfAborted();
    signal.addEventListener("abort", onAbort);
    client.on("error", (error) => signal.aborted || this.fail(error));
    client.on("notification", ({ payload }) => {
      const [name, index, entryId] = payload.split(" ");
      if (name !== storeName || signal.aborted) return;
      const tip = { index: Number(index), entryId, version: null };
      for (const { onTip } of this.#subscribers) onTip(tip);
    });
    const run = (text: string, timeoutMs = RESPONSE_TIMEOUT_MS) =>
      withTimeLimit(runStatement(client, text), timeoutMs, "response", signal);
    const [{ pid }] = await run("SELECT pg_backend_pid() AS pid");
    const isDirect = Number(pid) === client.processID;
    // LISTEN through a transaction pooler would subscribe a server connection that other clients
    // use next.
    if (!isDirect && !isExplicit) return this.#giveUp("the URL names a pooler or proxy");
    const listen = `LISTEN "${channel}"`;
    // A listenUrl may name a session pooler, which works, or a transaction pooler or another
    // database.
    if (isExplicit) {
      await run(listen);
      if (!await this.#receivesTest(client, signal)) {
        await run(`UNLISTEN "${channel}"`);
        return this.#giveUp("a test notification did not arrive through listenUrl");
      }
    }
    await run(`SELECT ${limitSends("session")}, (${limitIdleSession(FROZEN_MS)})`);
    await run(listen);
    // The timeout detects a connection that a firewall or proxy has dropped without closing it.
    this.#startHeartbeat(() => run(listen, FROZEN_MS), signal);
    return true;
  }

  #startHeartbeat(send: () => Promise<unknown>, signal: AbortSignal): void {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const schedule = () => {
      if (!signal.aborted) timer = setTimeout(beat, HEARTBEAT_MS);
    };
    const beat = () => {
      const isNeeded = this.#subscribers.size > 0;
      this.#resumeHeartbeat = isNeeded ? null : beat;
      if (isNeeded) send().then(schedule, (error) => signal.aborted || this.fail(error));
    };
    signal.addEventListener("abort", () => clearTimeout(timer));
    schedule();
  }

  async #receivesTest(client: Client, signal: AbortSignal): Promise<boolean> {
    // No store has a colon in its name.
    const payload = `test:${crypto.randomUUID()}`;
    const arrived = new Promise<boolean>((resolve) => {
      client.on("notification", (message) => message.payload === payload && resolve(true));
    });
    await this.#options.notify(payload);
    return await withTimeLimit(arrived, RESPONSE_TIMEOUT_MS, "notification", signal).catch(
      (error) => {
        if (error instanceof TimeLimitError) return false;
        throw error;
      },
    );
  }

  #giveUp(reason: string): false {
    this.#retryAtMs = performance.now() + UNSUPPORTED_MS;
    this.close();
    this.#options.warn(
      `Watchers poll for changes because ${reason}. For notifications, set listenUrl or ` +
        "--backend-listen-url to a direct connection or a session pooler",
    );
    return false;
  }
}
