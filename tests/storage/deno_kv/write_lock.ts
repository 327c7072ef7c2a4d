import { DatabaseSync } from "node:sqlite";

/**
 * A second connection to a Deno KV file, which takes SQLite's write lock as another process does.
 */
export class WriteLock {
  /** How many calls Deno KV has rejected. */
  rejections = 0;
  readonly #database: DatabaseSync;

  constructor(path: string) {
    this.#database = new DatabaseSync(path);
  }

  /** Holds the lock until a call that was passed to `observe` rejects. */
  take(): void {
    this.#database.exec("BEGIN IMMEDIATE");
  }

  async observe<T>(call: Promise<T>): Promise<T> {
    try {
      return await call;
    } catch (error) {
      this.rejections++;
      if (this.#database.isTransaction) this.#database.exec("ROLLBACK");
      throw error;
    }
  }

  /** Observes every commit of `kv`. */
  observeCommits(kv: Deno.Kv): Deno.Kv {
    const atomic = kv.atomic.bind(kv);
    kv.atomic = () => {
      const operation = atomic();
      const commit = operation.commit.bind(operation);
      operation.commit = () => this.observe(commit());
      return operation;
    };
    return kv;
  }

  /** Observes `Deno.openKv` until the result is disposed. */
  observeOpens(): Disposable {
    const { openKv } = Deno;
    const replace = (value: typeof openKv) => void Object.defineProperty(Deno, "openKv", { value });
    replace((path) => this.observe(openKv(path)));
    return { [Symbol.dispose]: () => replace(openKv) };
  }

  [Symbol.dispose](): void {
    this.#database.close();
  }
}
