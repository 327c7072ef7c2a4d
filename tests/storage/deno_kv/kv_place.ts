import { existsSync } from "node:fs";
import { DenoKvMedium } from "../../../src/storage/deno_kv/kv_medium.ts";
import { LockFile } from "../../../src/storage/file/lock_file.ts";
import { FrameLogStore } from "../../../src/storage/frame_log/frame_log_store.ts";
import type { StorePlace } from "../../../src/storage/conformance/log_store_suite.ts";

/** A Deno KV file in a temporary directory. It can simulate a crash of the stores that use it. */
export class KvPlace implements StorePlace {
  readonly directory: string = Deno.makeTempDirSync();
  readonly path: string = `${this.directory}/data.kv`;
  /** The number of commits that succeed before a simulated crash fails all later ones. */
  commitsLeft: number = Number.POSITIVE_INFINITY;
  /** The number of keys deleted by each commit that deleted any. */
  readonly removals: number[] = [];
  #handles: Array<() => void> = [];
  #failing: Deno.Kv | null = null;
  readonly #layOut: (path: string) => Promise<void>;

  /** @param layOut Creates the file. By default, Deno creates it. */
  constructor(layOut: (path: string) => Promise<void> = () => Promise.resolve()) {
    this.#layOut = layOut;
  }

  async store(): Promise<FrameLogStore> {
    const lockFile = new LockFile(`${this.path}.lock`);
    if (!existsSync(this.path)) await this.#layOut(this.path);
    const kv = await Deno.openKv(this.path);
    let isOpen = true;
    const closeOnce = (): void => {
      if (isOpen) kv.close();
      isOpen = false;
    };
    this.#handles.push(() => {
      closeOnce();
      lockFile.unlock();
    });
    const proxied = new Proxy(kv, {
      get: (target, key) => {
        if (key === "close") return closeOnce;
        if (key === "atomic") return () => this.#counted(target.atomic());
        const value = Reflect.get(target, key, target);
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
    return new FrameLogStore(new DenoKvMedium(proxied, ["kvorum"], this.path, { lockFile }));
  }

  #counted(operation: Deno.AtomicOperation): Deno.AtomicOperation {
    const commit = operation.commit.bind(operation);
    const remove = operation.delete.bind(operation);
    let removed = 0;
    operation.delete = (key) => {
      removed++;
      return remove(key);
    };
    operation.commit = () => {
      if (this.commitsLeft-- <= 0) return Promise.reject(new Error("the process has died"));
      if (removed > 0) this.removals.push(removed);
      return commit();
    };
    return operation;
  }

  kill(): void {
    for (const end of this.#handles) end();
    this.#handles = [];
    this.commitsLeft = Number.POSITIVE_INFINITY;
  }

  /** Fences the store, as a process that bypasses the lock file would. */
  async failWrites(): Promise<void> {
    this.#failing = await Deno.openKv(this.path);
    await this.#failing.set(["kvorum", "owner"], 1_000_000);
  }

  remove(): void {
    this.kill();
    this.#failing?.close();
    Deno.removeSync(this.directory, { recursive: true });
  }
}
