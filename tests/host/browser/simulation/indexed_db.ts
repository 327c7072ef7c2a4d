/**
 * The part of IndexedDB that a replica uses. A transaction commits without its page, as in
 * Chromium. A deletion waits for every open connection, and later opens wait behind it.
 */
import { Emitter, type Realm } from "./realm.ts";

/** Values by the JSON of their key. */
type Records = Map<string, unknown>;

interface Database {
  records: Records;
  readonly connections: Map<Emitter, Realm>;
  /** The page that last stored a value, itself or in its worker. */
  writer: Realm | null;
}

/** `IDBKeyRange`. The replica's bounds sort as their JSON does, except for a key's prefix. */
export const KEY_RANGE = {
  bound(lower: unknown, upper: unknown): (key: string) => boolean {
    const [from, to] = [lower, upper].map((key) => JSON.stringify(key).slice(0, -1));
    return (key) => from < key.slice(0, -1) && key.slice(0, -1) < to;
  },
};

export class IndexedDb {
  readonly databases = new Map<string, Database>();
  /** Called when a page empties or deletes a database that has values. */
  onErase = (_name: string, _eraser: Realm, _writer: Realm): void => {};
  readonly #browser: Realm;
  /** Opens and deletions by database. Each returns false while it is blocked. */
  readonly #waiting = new Map<string, (() => boolean)[]>();

  constructor(browser: Realm) {
    this.#browser = browser;
  }

  /** The `indexedDB` of a realm. */
  of(realm: Realm): object {
    return {
      open: (name) => this.#open(realm, name),
      deleteDatabase: (name) => this.#delete(realm, name),
      databases: async () => {
        await this.#browser.deliver(this, null);
        return await realm.deliver(this, [...this.databases.keys()].map((name) => ({ name })));
      },
    };
  }

  /** Whether any stored bytes contain `text`. */
  contains(text: string): boolean {
    return [...this.databases.values()].flatMap(({ records }) => [...records.values()])
      .some((value) =>
        value instanceof Uint8Array && new TextDecoder().decode(value).includes(text)
      );
  }

  /** Deletes all databases, and closes their connections by force. */
  clear(): void {
    for (const { connections } of this.databases.values()) {
      for (const [it, realm] of connections) realm.post(this, () => it.emit("close"));
    }
    this.databases.clear();
    for (const name of this.#waiting.keys()) this.#advance(name);
  }

  #enqueue(name: string, step: () => boolean): void {
    this.#browser.post(this, () => {
      this.#waiting.set(name, [...this.#waiting.get(name) ?? [], step]);
      this.#advance(name);
    });
  }

  #advance(name: string): void {
    const waiting = this.#waiting.get(name)!;
    while (waiting[0]?.()) waiting.shift();
  }

  #open(realm: Realm, name: string): Emitter {
    const request = new Emitter();
    this.#enqueue(name, () => {
      if (realm.isEnded) return true;
      const database = this.databases.get(name) ??
        { records: new Map(), connections: new Map(), writer: null };
      this.databases.set(name, database);
      const close = () =>
        this.#browser.post(this, () => {
          database.connections.delete(result);
          this.#advance(name);
        });
      const transaction = () => this.#transaction(realm, name, database);
      const result = Object.assign(new Emitter(), { close, transaction });
      database.connections.set(result, realm);
      realm.onEnd.add(close);
      realm.post(this, () => Object.assign(request, { result }).emit("success"));
      return true;
    });
    return request;
  }

  #delete(realm: Realm, name: string): Emitter {
    const request = new Emitter();
    this.#enqueue(name, () => {
      const { connections = new Map(), writer } = this.databases.get(name) ?? {};
      for (const [it, owner] of connections) owner.post(this, () => it.emit("versionchange"));
      if (connections.size > 0) return false;
      if (writer) this.onErase(name, realm.page, writer);
      this.databases.delete(name);
      realm.post(this, () => request.emit("success"));
      return true;
    });
    return request;
  }

  #transaction(realm: Realm, name: string, database: Database): Emitter {
    const requests = new Map<Emitter, (records: Records) => unknown>();
    const request = (run: (records: Records) => unknown) => {
      const it = new Emitter();
      requests.set(it, run);
      return it;
    };
    const keysIn = (records: Records, range) =>
      typeof range === "function" ? [...records.keys()].filter(range) : [JSON.stringify(range)];
    const transaction = Object.assign(new Emitter(), { commit() {}, objectStore: () => store });
    const store = {
      transaction,
      get: (key) => request((records) => structuredClone(records.get(JSON.stringify(key)))),
      getAllKeys: () => request((records) => [...records.keys()].map((key) => JSON.parse(key))),
      count: (range) => request((records) => keysIn(records, range).length),
      delete: (range) => request((all) => keysIn(all, range).forEach((key) => all.delete(key))),
      put: (value, key) =>
        request((records) => {
          records.set(JSON.stringify(key), structuredClone(value));
          database.writer = realm.page;
        }),
      add: (value, key) =>
        request((records) => {
          if (records.has(JSON.stringify(key))) throw new DOMException("", "ConstraintError");
          records.set(JSON.stringify(key), value);
        }),
      clear: () =>
        request((records) => {
          if (database.writer) this.onErase(name, realm.page, database.writer);
          database.writer = null;
          records.clear();
        }),
    };
    this.#browser.post(this, () => {
      const records = new Map(database.records);
      try {
        for (const [it, run] of requests) Object.assign(it, { result: run(records) });
      } catch (error) {
        return realm.post(this, () => Object.assign(transaction, { error }).emit("abort"));
      }
      database.records = records;
      realm.post(this, () => {
        for (const it of requests.keys()) it.emit("success");
        transaction.emit("complete");
      });
    });
    return transaction;
  }
}
