import { assert, assertEquals } from "@std/assert";
import type { ServerProcess } from "../support/local_cluster.ts";
import { sleep } from "../support/sleep.ts";

/** The timeout of one call while the machine is busy fuzzing. */
const CALL_MS = 10_000;
const PAUSE_MS = 5;

interface TxnResponse {
  readonly responses: readonly {
    readonly response_range?: { readonly kvs?: readonly { readonly value: string }[] };
  }[];
}

/** A well-behaved client of the fuzzed member, whose calls must all succeed. */
export class Witness {
  /** The number of completed put-and-get rounds. */
  rounds = 0;
  /** The duration of the slowest round. */
  slowestMs = 0;
  readonly #server: ServerProcess;
  #isDone = false;
  readonly #running: Promise<void>;

  constructor(server: ServerProcess) {
    this.#server = server;
    this.#running = this.#run();
    // Avoid an unhandled rejection. `stop()` reports the failure.
    this.#running.catch(() => this.#isDone = true);
  }

  /** Whether a call has failed. */
  get hasFailed(): boolean {
    return this.#isDone;
  }

  async #run(): Promise<void> {
    while (!this.#isDone) {
      const startMs = performance.now();
      const key = btoa("witness/" + this.rounds % 50);
      const value = btoa(String(this.rounds));
      // Use one transaction, because a mutated request may happen to be a valid delete.
      const success = [{ request_put: { key, value } }, { request_range: { key } }];
      const response = await this.#server.call<TxnResponse>("/v3/kv/txn", { success }, CALL_MS);
      assert(response !== null, `put and get number ${this.rounds} failed`);
      const got = response.responses[1].response_range?.kvs?.[0].value;
      assertEquals(got, value, `get number ${this.rounds} is wrong`);
      this.slowestMs = Math.max(this.slowestMs, performance.now() - startMs);
      this.rounds++;
      await sleep(PAUSE_MS);
    }
  }

  /**
   * Stops the client.
   * @throws {AssertionError} If a call has failed.
   */
  async stop(): Promise<void> {
    this.#isDone = true;
    await this.#running;
  }
}
