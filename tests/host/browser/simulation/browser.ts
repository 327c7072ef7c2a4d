/**
 * One origin of a browser, in virtual time. Each page and worker evaluates the real bundle with
 * globals of its own, so they share no module's state, and may run different releases.
 */
import type { Clock } from "../../../../src/base/clock.ts";
import type { World } from "../../../../src/testing/simulator/world.ts";
import { Broadcasts, MessagePort, type Network, SOCKET_STATES } from "./channels.ts";
import { IndexedDb, KEY_RANGE } from "./indexed_db.ts";
import { Emitter, Realm } from "./realm.ts";
import { WebLocks } from "./web_locks.ts";

/** The bundles of one release. */
export interface Scripts {
  readonly page: string;
  readonly worker: string;
}

/** A loaded page. */
export interface Page {
  readonly realm: Realm;
  readonly window: Emitter;
  /** What `page_script.ts` exposes. */
  readonly kvorum: typeof import("@kvorum/kvorum/browser") & typeof import("@kvorum/kvorum/stores");
}

const compiled = new Map<string, (globals: object) => void>();

function evaluate(script: string, globals: object): void {
  if (!compiled.has(script)) {
    const prelude = `"use strict"; const { ${Object.keys(globals)} } = globalThis;`;
    compiled.set(script, new Function("globalThis", `${prelude} (() => { ${script} })();`));
  }
  compiled.get(script)!(globals);
}

/** Makes a factory callable with `new`. */
function constructorOf(create: (...args: never[]) => object) {
  return function (...args: never[]) {
    return create(...args);
  };
}

export class Browser {
  readonly indexedDb: IndexedDb;
  readonly localStorage = new Map<string, string>();
  readonly caches = new Set<string>();
  readonly #world: World;
  readonly #clock: Clock;
  readonly #network: Network;
  readonly #realm: Realm;
  readonly #broadcasts = new Broadcasts();
  #locks: WebLocks;

  constructor(world: World, clock: Clock, network: Network) {
    this.#world = world;
    this.#clock = clock;
    this.#network = network;
    this.#realm = new Realm(world);
    this.#locks = new WebLocks(this.#realm);
    this.indexedDb = new IndexedDb(this.#realm);
  }

  /** @param splitsLocks Whether later pages get another set of Web Locks, as in Chromium. */
  clearSiteData(splitsLocks: boolean): void {
    this.indexedDb.clear();
    this.localStorage.clear();
    this.caches.clear();
    if (splitsLocks) this.#locks = new WebLocks(this.#realm);
  }

  openPage(scripts: Scripts): Page {
    const realm = new Realm(this.#world);
    const window = new Emitter();
    const createFrame = () => ({
      contentWindow: Object.assign(new Emitter(), { navigator: { locks: this.#locks.of(realm) } }),
      remove() {},
    });
    const globals = {
      ...this.#globalsOf(realm),
      document: { defaultView: window, createElement: createFrame, head: { append() {} } },
      localStorage: storageOf(this.localStorage),
      sessionStorage: storageOf(new Map()),
      caches: {
        keys: () => realm.deliver(this.caches, [...this.caches]),
        open: (name: string) => realm.deliver(this.caches, this.caches.add(name)),
        delete: (name: string) => realm.deliver(this.caches, this.caches.delete(name)),
      },
      Worker: constructorOf(() => this.#startWorker(realm, scripts.worker)),
    };
    evaluate(scripts.page, globals);
    return { realm, window, kvorum: Reflect.get(globals, "kvorum") };
  }

  #startWorker(page: Realm, script: string): object {
    const realm = new Realm(this.#world, page);
    const { port1, port2 } = MessagePort.pair(page, realm);
    realm.post(port2, () =>
      evaluate(script, {
        ...this.#globalsOf(realm),
        addEventListener: port2.addEventListener.bind(port2),
        postMessage: port2.postMessage.bind(port2),
      }));
    return Object.assign(port1, { terminate: () => realm.end() });
  }

  #globalsOf(realm: Realm): object {
    const prng = this.#world.prng.fork("globals");
    const startMs = this.#world.nowMs;
    const wallMs = () => this.#clock.wallMs();
    return {
      ...timersOf(realm),
      performance: { now: () => this.#world.nowMs - startMs, timeOrigin: wallMs() },
      Date: Object.assign(class extends Date {}, { now: wallMs }),
      crypto: {
        randomUUID: () => prng.id().toString(16),
        getRandomValues: (words: Uint32Array) => words.fill(prng.between(0, 2 ** 32)),
      },
      isSecureContext: true,
      location: new URL("https://site.invalid/"),
      navigator: { userAgent: "", locks: this.#locks.of(realm) },
      indexedDB: this.indexedDb.of(realm),
      IDBKeyRange: KEY_RANGE,
      MessagePort,
      MessageChannel: constructorOf(() => MessagePort.pair(realm, realm)),
      BroadcastChannel: constructorOf((name) => this.#broadcasts.open(realm, name)),
      WebSocket: Object.assign(constructorOf(() => this.#network.openSocket(realm)), SOCKET_STATES),
      fetch: () => Promise.reject(new TypeError("Failed to fetch")),
    };
  }
}

function storageOf(items: Map<string, string>): object {
  return {
    getItem: (key: string) => items.get(key) ?? null,
    setItem: (key: string, value: string) => items.set(key, value),
    removeItem: (key: string) => items.delete(key),
  };
}

function timersOf(realm: Realm): object {
  const clear = (cancel?: () => void) => cancel?.();
  return {
    setTimeout: (task: () => void, delayMs = 0) => realm.after(delayMs, task),
    setInterval(task: () => void, periodMs: number) {
      const tick = () => {
        cancel = realm.after(periodMs, tick);
        task();
      };
      let cancel = realm.after(periodMs, tick);
      return () => cancel();
    },
    clearTimeout: clear,
    clearInterval: clear,
    AbortSignal: {
      [Symbol.hasInstance]: (it: unknown) => it instanceof AbortSignal,
      abort: (reason: unknown) => AbortSignal.abort(reason),
      any(signals: AbortSignal[]) {
        const signal = AbortSignal.any(signals);
        // The runtime holds a dependent signal weakly, and a run must not depend on a collection.
        realm.onEnd.add(() => signal);
        return signal;
      },
      timeout(delayMs: number) {
        const timeout = new AbortController();
        realm.after(delayMs, () => timeout.abort(new DOMException("", "TimeoutError")));
        return timeout.signal;
      },
    },
  };
}
