/** The test page. Tests call the functions of its global `run` object. */
import {
  type BrowserReplica,
  type BrowserReplicaOptions,
  forgetBrowserReplica,
  type KeysByName,
  KvorumError,
  Live,
  Lock,
  openBrowserReplica,
  Session,
  signOutBrowserReplica,
} from "../../../src/entries/browser.ts";
import { get, setMany } from "idb-keyval";
import { CopyDatabase } from "../../../src/host/browser/copy_database.ts";
import { openDatabase } from "../../../src/host/browser/databases.ts";
import { CopyDescriptor } from "../../../src/host/read_replica/stored_copy.ts";
import { create, decode, encodeToBytes } from "../../../src/proto/codec.ts";
import { sleep } from "../../support/sleep.ts";

/**
 * The deadline of a call that should get a response. A test that expects none passes a short one.
 */
const DEADLINE_MS = 10_000;

let replica: BrowserReplica;
let live: Live<string>;
let token: string | null = null;
const errors: string[] = [];
let rendered = "";
const states: string[] = [];
let vacate = () => {};

async function copies(): Promise<string[]> {
  const names = (await indexedDB.databases()).map(({ name }) => name!);
  return names.filter((name) => name.startsWith("kvorum-browser-browser-copy"));
}

function settled(request: IDBRequest): Promise<unknown> {
  return new Promise((resolve, reject) => {
    request.onsuccess = resolve;
    request.onerror = () => reject(request.error);
  });
}

/**
 * Reads from each stored copy, while the worker may be deleting it. The connection closes at once,
 * so a deletion waits for the read. A copy that is gone already is skipped, and not created again.
 */
async function readCopies<T>(read: (store: IDBObjectStore) => IDBRequest<T>): Promise<T[]> {
  const results: T[] = [];
  for (const name of await copies()) {
    const open = indexedDB.open(name);
    open.onupgradeneeded = () => open.transaction!.abort();
    try {
      await settled(open);
    } catch (error) {
      if (error.name === "AbortError") continue;
      throw error;
    }
    const request = read(open.result.transaction("kvorum").objectStore("kvorum"));
    open.result.close();
    await settled(request);
    results.push(request.result);
  }
  return results;
}

const seen: string[] = [];

Object.assign(globalThis, {
  run: {
    /** @returns the error as text, or "open" */
    async open(endpoint: string, more: Partial<BrowserReplicaOptions> = {}): Promise<string> {
      const onError = (error: Error) => void errors.push(String(error));
      const options = { worker: "/worker.js", endpoints: [endpoint], onError, ...more };
      try {
        replica = await openBrowserReplica(options);
        return "open";
      } catch (error) {
        return String(error);
      }
    },
    status: () => ({ ...replica.status }),
    isHolder: () => replica.isHolder,
    renewToken: () => replica.renewToken(),
    /** The names of the keys in the copy, and the copy's revision. */
    async local(prefix: string): Promise<{ names: string[]; revision: number }> {
      const options = { serializable: true };
      const { kvs, revision } = await replica.client.range({ prefix }, options);
      return { names: kvs.map(({ name }) => name), revision };
    },
    async get(key: string): Promise<string | undefined> {
      return (await replica.client.get(key))?.text();
    },
    /** @returns the error of a read that the cluster has to confirm */
    async tryToGet(key: string, deadlineMs = DEADLINE_MS): Promise<string> {
      try {
        await replica.client.get(key, { deadlineMs });
        return "it was confirmed";
      } catch (error) {
        return error instanceof KvorumError ? error.code : String(error);
      }
    },
    async put(key: string, value: string): Promise<number> {
      return (await replica.client.put(key, value)).revision;
    },
    async watch(prefix: string): Promise<void> {
      const watch = replica.client.watch({ prefix }, { startRevision: 1 });
      await watch.opened();
      (async () => {
        for await (const { events } of watch) seen.push(...events.map(({ kv }) => kv.name));
      })();
    },
    seen: () => seen,
    async lock(name: string): Promise<boolean> {
      // WebKit cannot parse `await using`.
      const session = await Session.open(replica.client);
      const { token } = await Lock.acquire(session, name);
      await session.close();
      return token > 0;
    },
    /** Sends a request to the script in the worker (`program.ts`) and returns its response. */
    callWorkerScript(name: string): Promise<unknown> {
      const requests = new BroadcastChannel("requests");
      return new Promise((resolve) => {
        // Repeat the request, because the script may not be listening yet.
        const resending = setInterval(() => requests.postMessage(name), 500);
        requests.onmessage = ({ data }) => {
          clearInterval(resending);
          requests.close();
          resolve(data);
        };
        requests.postMessage(name);
      });
    },
    /** The highest revision of any stored copy. */
    async storedRevision(): Promise<number> {
      const manifests = (await readCopies((store) => store.get("newest"))).filter(Boolean);
      return Math.max(0, ...manifests.map(({ header }) => decode(CopyDescriptor, header).revision));
    },
    /** Deletes the segments of a closed replica's stored copy. */
    async losePart(): Promise<void> {
      const open = indexedDB.open((await copies())[0]);
      await settled(open);
      const store = open.result.transaction("kvorum", "readwrite").objectStore("kvorum");
      await settled(store.delete(IDBKeyRange.bound(["segment"], ["segment", []])));
      open.result.close();
    },
    /** Stores a copy again after another writer has replaced it, and returns what is left. */
    async raceWriters(): Promise<unknown[]> {
      const [slow, other] = [0, 1].map(() => new CopyDatabase("raced", "owner"));
      const write = (database: CopyDatabase, id: string) => {
        const segments = [{ id, byteLength: 1, bytes: Uint8Array.of(1) }];
        return database.replace({ segments }, segments);
      };
      await write(slow, "a");
      await slow.read();
      await write(other, "b");
      const outcome = [await write(slow, "a"), (await slow.read()).snapshot];
      await Promise.all([slow.close(), other.close()]);
      await settled(indexedDB.deleteDatabase("kvorum-browser-raced-copy-owner"));
      return outcome;
    },
    /** Stores a copy in the database whose name has no owner, with only the first fields. */
    async downgradeCopy(owner: number[]): Promise<void> {
      const [name] = await copies();
      const own = await openDatabase(name);
      const { version: _, ...manifest } = await get("newest", own.use);
      const { header, spans, asOfMs, store, instances } = decode(CopyDescriptor, manifest.header);
      const descriptor = { header, spans, asOfMs, store, instances, owner: Uint8Array.from(owner) };
      const [{ id }] = manifest.segments;
      const old = await openDatabase("kvorum-browser-browser-copy");
      await setMany([
        ["holder", 1],
        ["newest", {
          ...manifest,
          header: encodeToBytes(CopyDescriptor, create(CopyDescriptor, descriptor)),
        }],
        [["segment", id], await get(["segment", id], own.use)],
      ], old.use);
      for (const database of [own, old]) database.close();
      await settled(indexedDB.deleteDatabase(name));
    },
    /** Opens with a token function that returns `token`, or throws if that is null. */
    openWithFunction(endpoint: string, first: string | null): Promise<string> {
      token = first;
      const request = () => token ?? Promise.reject(new TypeError("Failed to fetch"));
      return this.open(endpoint, { token: request });
    },
    /** Opens with a token function whose first call hangs, and reads a key at once. */
    async readWithSlowToken(endpoint: string, later: string, key: string): Promise<unknown> {
      let calls = 0;
      const request = () =>
        calls++ === 0 ? new Promise<string>(() => {}) : sleep(500).then(() => later);
      await this.open(endpoint, { token: request });
      return await this.read(key);
    },
    /** Opens with proxies, in which Vue and Svelte keep state, and changes them at once. */
    async openWithReactiveOptions(endpoint: string, token: string, prefix: string): Promise<void> {
      const [endpoints, select] = [new Proxy([endpoint], {}), new Proxy({ prefix }, {})];
      const opening = openBrowserReplica({ worker: "/worker.js", endpoints, select, token });
      select.prefix = "other/";
      endpoints.pop();
      replica = await opening;
    },
    setToken: (next: string) => void (token = next),
    /** @returns the value, or the error's code */
    read: (key: string, deadlineMs = DEADLINE_MS) =>
      replica.client.get(key, { serializable: true, deadlineMs })
        .then((kv) => kv?.text(), ({ code }) => code),
    tryToPut: (key: string) =>
      replica.client.put(key, "", { deadlineMs: DEADLINE_MS }).then(
        () => "written",
        ({ code }) => code,
      ),
    async follow(prefix: string): Promise<void> {
      const texts = (keys: KeysByName) => [...keys.values()].map((kv) => kv.text()).join();
      live = await Live.follow(replica.client, { prefix }, texts);
      rendered = live.getSnapshot();
      live.subscribe(() => rendered = live.getSnapshot());
    },
    /** What a subscriber such as `useSyncExternalStore` last read from the view. */
    rendered: () => rendered,
    view: () => live.ended.aborted ? "ended" : live.value,
    /** @returns the error as text, or "signed out" */
    signOut: () => replica.signOut().then(() => "signed out", String),
    signOutWithoutReplica: (name?: string) =>
      signOutBrowserReplica(name).then(() => "signed out", String),
    /**
     * Opens with a function that fetches its tokens from `tokenUrl`, and records each new state.
     */
    openWithFetch(endpoint: string, tokenUrl: string, more = {}): Promise<string> {
      const token = async () => await (await fetch(tokenUrl)).text();
      const onStatus = ({ state }) => void (states.at(-1) === state || states.push(state));
      return this.open(endpoint, { token, onStatus, ...more });
    },
    states: () => states,
    /** @returns the error as text, or "written" */
    write(key: string, deadlineMs: number, abortMs = 60_000): Promise<string> {
      const options = { deadlineMs, signal: AbortSignal.timeout(abortMs) };
      return replica.client.put(key, "", options).then(() => "written", String);
    },
    /** The number of databases that contain a text. */
    async countStored(text: string): Promise<number> {
      const contains = (value: unknown) =>
        ArrayBuffer.isView(value) && new TextDecoder().decode(value).includes(text);
      const stored = await readCopies((store) => store.getAll());
      return stored.filter((values) => values.some(contains)).length;
    },
    errors: () => errors,
    close: () => replica.close(),
    /** @returns the error as text, or "forgotten" */
    forget: () => forgetBrowserReplica().then(() => "forgotten", String),
    /** Creates the database that a Raft learner has left behind. */
    leaveOldData(): Promise<void> {
      return new Promise((resolve) => {
        const request = indexedDB.open("kvorum-browser-browser", 1);
        request.onupgradeneeded = () => {
          request.result.createObjectStore("kvorum").put(Uint8Array.of(1, 2, 3), 1);
        };
        request.onsuccess = () => {
          request.result.close();
          resolve();
        };
      });
    },
    /** Writes a key, and stays in one stage of using the database until `vacate`. */
    occupy(name: string, stage: "upgrade" | "transaction" | "open"): Promise<void> {
      const vacated = Promise.withResolvers<void>();
      const occupied = Promise.withResolvers<void>();
      let isVacated = false;
      vacate = () => (isVacated = true, vacated.resolve());
      const write = (keys: IDBObjectStore, repeats: boolean) => {
        keys.put("secret", "earlier user").onsuccess = () => {
          if (repeats) occupied.resolve();
          if (repeats && !isVacated) write(keys, true);
        };
      };
      const use = () => {
        const open = indexedDB.open(name, 1);
        open.onupgradeneeded = () =>
          write(open.result.createObjectStore("kvorum"), stage === "upgrade");
        open.onsuccess = () => {
          vacated.promise.then(() => open.result.close());
          if (stage !== "transaction") return occupied.resolve();
          write(open.result.transaction("kvorum", "readwrite").objectStore("kvorum"), true);
        };
        return vacated.promise;
      };
      // A worker holds this lock on its copy.
      if (name.includes("-copy-")) navigator.locks.request(name, { mode: "shared" }, use);
      else use();
      return occupied.promise;
    },
    /** Delays this page's listings of databases until `vacate`. */
    delayListings(): void {
      const { promise, resolve } = Promise.withResolvers<void>();
      const list = indexedDB.databases.bind(indexedDB);
      indexedDB.databases = () => promise.then(list);
      vacate = resolve;
    },
    /**
     * Signs out beside a connection to the copy that nobody closes. Also returns its record count.
     */
    async signOutBesideLeak(): Promise<[string, number]> {
      const open = indexedDB.open((await copies())[0]);
      await settled(open);
      const outcome = await this.signOut();
      const count = open.result.transaction("kvorum").objectStore("kvorum").count();
      await settled(count);
      open.result.close();
      return [outcome, count.result];
    },
    vacate: () => vacate(),
    async hasKey(name: string, key: string): Promise<boolean> {
      let database = await openDatabase(name);
      // A pending erasure may delete the database while it opens.
      while (database.isGone) database = await openDatabase(name);
      return await get(key, database.use).finally(() => database.close()) !== undefined;
    },
    /** Keeps the result of the next worker's `open` from the page, which still gets its status. */
    dropOpenResult(): void {
      globalThis.Worker = class extends Worker {
        constructor(url: string | URL, options?: WorkerOptions) {
          super(url, options);
          this.addEventListener("message", (event) => {
            if (event.data.value === null) event.stopImmediatePropagation();
          });
        }
      };
    },
    /** Starts to close the replica. Its worker keeps running until `vacate`. */
    closeSlowly(): Promise<void> {
      const { postMessage } = Worker.prototype;
      return new Promise((resolve) => {
        Worker.prototype.postMessage = function (message, ...rest) {
          const post = () => postMessage.call(this, message, ...rest);
          if (message.path?.[0] !== "close") return post();
          vacate = post;
          resolve();
        };
        replica.close();
      });
    },
    /** Closes right after two writes: the second falls between two periodic saves. */
    async putTwiceAndClose(key: string): Promise<number> {
      let revision = 0;
      for (const value of ["1", "2"]) {
        ({ revision } = await replica.client.put(key, value));
        while ((await this.local(key)).revision < revision) continue;
      }
      await replica.close();
      return revision;
    },
    /** The names of the site's IndexedDB databases and OPFS entries. */
    async stored(): Promise<string[]> {
      const root = await navigator.storage.getDirectory();
      const databases = await indexedDB.databases();
      return [...databases.map(({ name }) => name!), ...await Array.fromAsync(root.keys())];
    },
  },
});
