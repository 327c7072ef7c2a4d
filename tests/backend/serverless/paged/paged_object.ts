/** A paged store on a Durable Object's storage, in virtual time. */
import { SqlDatabase } from "../../../../src/backend/serverless/adapters/sql_database.ts";
import type { PagingPolicy } from "../../../../src/backend/serverless/paged/page_storage.ts";
import { storageDriver } from "../../../../src/integrations/cloudflare/store/storage_driver.ts";
import {
  type KvorumClient,
  op,
  openStore,
  type StoreOptions,
} from "../../../../src/entries/serverless.ts";
import { SimClock } from "../../../../src/testing/simulator/sim_clock.ts";
import { Deployment } from "../deployment.ts";
import { SimStorage } from "./sim_storage.ts";

export const keyOf = (at: number): string => `key/${`${at}`.padStart(6, "0")}`.padEnd(200, "-");

/** Puts 100 small values with long keys, whose tombstones are as large as they are. */
export function putHundred(client: KvorumClient, first: number): Promise<unknown> {
  const puts = Array.from({ length: 100 }, (_, at) => op.put(keyOf(first + at), "1"));
  return client.txn().do(...puts).commit();
}

export class PagedObject {
  readonly storage: SimStorage;
  policy: PagingPolicy = { isDefault: true, converts: false, cacheBytes: 1_048_576 };
  /** The database of the current instance. */
  database!: SqlDatabase;
  #clock: SimClock | null = null;

  constructor(readonly deployment: Deployment) {
    this.storage = new SimStorage(deployment.world.prng.fork("storage"));
  }

  /** Kills the current instance, if any, and opens another. */
  async wake(options: StoreOptions = {}): Promise<KvorumClient> {
    return (await openStore({ ...this.restart(), ...options })).client;
  }

  /** Kills the current instance, if any, and returns the settings of the next. */
  restart(): StoreOptions {
    const { world } = this.deployment;
    this.kill();
    const clock = this.#clock = new SimClock(world, 1);
    clock.release();
    const driver = storageDriver(this.storage.attach(clock));
    const database = this.database = new SqlDatabase(driver, undefined, this.policy);
    const prng = world.prng.fork("instance");
    return { database, clock, prng, onEvent() {} };
  }

  kill(): void {
    if (this.#clock?.isDead === false) this.#clock.kill();
  }
}

export function testObject(name: string, scenario: (object: PagedObject) => Promise<void>): void {
  Deno.test(name, () =>
    new Deployment().run(async (deployment) => {
      const object = new PagedObject(deployment);
      using _storage = object.storage;
      await scenario(object);
      object.kill();
    }));
}
