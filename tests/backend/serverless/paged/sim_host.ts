/** Runs a paged store on simulated storage, and opens it again whenever it has stopped. */
import { SqlDatabase } from "../../../../src/backend/serverless/adapters/sql_database.ts";
import type { PagingPolicy } from "../../../../src/backend/serverless/paged/page_storage.ts";
import { storageDriver } from "../../../../src/integrations/cloudflare/store/storage_driver.ts";
import {
  type KvorumClient,
  openStore,
  type Store,
  type StoreOptions,
} from "../../../../src/entries/serverless.ts";
import { SimClock } from "../../../../src/testing/simulator/sim_clock.ts";
import type { World } from "../../../../src/testing/simulator/world.ts";
import type { Findings } from "../../../chaos/environment.ts";
import type { SimStorage } from "./sim_storage.ts";

const CALL_MS_MAX = 120_000;

/** The process crashed during a call. */
export class Crash extends Error {}

/** One process at a time, as a Durable Object has. */
export class SimHost {
  /** Why the store has stopped itself, each time that it did. */
  readonly failures: unknown[] = [];
  #clock: SimClock | null = null;
  #store: Store | null = null;

  constructor(
    readonly world: World,
    readonly storage: SimStorage,
    readonly findings: Findings,
    public policy: PagingPolicy,
    readonly options: StoreOptions,
  ) {}

  /**
   * Calls the store, which it opens if needed.
   * @throws {Crash}
   */
  async call<T>(call: (client: KvorumClient, store: Store) => Promise<T>): Promise<T> {
    if (this.#clock?.isDead !== false) await this.#open();
    return await this.#whileAlive(call(this.#store!.client, this.#store!));
  }

  databaseFor(clock: SimClock): SqlDatabase {
    return new SqlDatabase(storageDriver(this.storage.attach(clock)), undefined, this.policy);
  }

  kill(): void {
    if (this.#clock?.isDead === false) this.#clock.kill();
  }

  async #open(): Promise<void> {
    const clock = this.#clock = new SimClock(this.world, 1);
    clock.release();
    clock.onKilled.add(() => this.storage.statementsLeft = Infinity);
    try {
      this.#store = await this.#whileAlive(openStore({
        ...this.options,
        database: this.databaseFor(clock),
        clock,
        prng: this.world.prng.fork("instance"),
        onEvent: (event) => {
          if (clock.isDead) return;
          this.findings.count(event.type);
          if (event.type !== "failed") return;
          this.failures.push(event.error);
          clock.defer(() => clock.kill());
        },
      }));
    } catch (error) {
      this.kill();
      throw error;
    }
  }

  #whileAlive<T>(promise: Promise<T>): Promise<T> {
    const clock = this.#clock!;
    return new Promise((resolve, reject) => {
      const onKilled = () => reject(new Crash());
      if (clock.isDead) onKilled();
      clock.onKilled.add(onKilled);
      const timer = clock.after(CALL_MS_MAX, () => reject(new Error("A call never ends")));
      promise.then(resolve, reject).finally(() => {
        timer.stop();
        clock.onKilled.delete(onKilled);
      });
    });
  }
}
