import type { RunResult } from "./sweep.ts";

/** A run takes seconds, so only a hang lasts this long. */
const RUN_MS_MAX = 900_000;

/** Runs simulators in a worker, so that a hang or an unhandled rejection fails only its own run. */
export class Runner implements Disposable {
  #worker: Worker | null = null;

  /** Runs one seed. Call it again only after it has resolved. */
  async run(name: string, seed: number, isRepeat: boolean): Promise<RunResult> {
    const worker = this.#worker ??= new Worker(new URL("worker.ts", import.meta.url), {
      type: "module",
    });
    const { promise, resolve } = Promise.withResolvers<RunResult>();
    const timer = setTimeout(() => resolve({ failure: "The run hangs" }), RUN_MS_MAX);
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = (event) => {
      event.preventDefault();
      resolve({ failure: event.message });
    };
    worker.postMessage({ name, seed, isRepeat });
    const result = await promise;
    clearTimeout(timer);
    // A failed run may have left timers or changed globals behind.
    if ("failure" in result) this[Symbol.dispose]();
    return result;
  }

  [Symbol.dispose](): void {
    this.#worker?.terminate();
    this.#worker = null;
  }
}
