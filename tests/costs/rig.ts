import { type KvorumClient, namespaced, op } from "../../src/client/mod.ts";
import { Deployment, NEAR } from "../backend/serverless/deployment.ts";
import { Meter } from "./meter.ts";

export const VALUE = "v".repeat(100);

/** One row of the table. It runs at its usual size, and at ten times that size. */
export type Case = [call: string, dimension: string, size: number, run: Run];
type Run = (rig: Rig, size: number) => Promise<unknown>;

/** Calls a function `count` times at once. */
export function times<T>(count: number, run: (i: number) => T): Promise<Awaited<T>[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => run(i)));
}

/** A serverless store in virtual time, with one metered client. */
export class Rig {
  readonly deployment = new Deployment();
  readonly meter = new Meter();
  client!: KvorumClient;
  /** A client of the same instance, whose traffic is not counted. */
  other!: KvorumClient;

  /** Runs a case, and returns its costs since `start`. */
  static async measure(run: Run, size: number): Promise<Record<string, number>> {
    const rig = new Rig();
    // As PostgreSQL and buckets do, which therefore keep a longer log.
    rig.deployment.database.keepsReplacedSnapshots = true;
    using meter = rig.meter;
    return await rig.deployment.run(async (deployment) => {
      const fate = (method) => {
        if (method !== "subscribe") meter.add("trips");
        return NEAR;
      };
      const { store } = await deployment.open({ fate });
      [rig.client, rig.other] = [store.connect(), store.client];
      meter.attach(rig.client);
      await rig.start();
      await run(rig, size);
      return meter.take();
    });
  }

  /** Lets the set-up finish, and starts counting. */
  async start(): Promise<void> {
    await this.sleep(500);
    this.meter.take();
  }

  sleep(ms: number): Promise<void> {
    return this.deployment.sleep(ms);
  }

  /** A new wrapper of the client, as a server makes for each request. */
  wrapper(): KvorumClient {
    return namespaced(this.client, "tenant/");
  }

  /** Stores keys below `name/`, and starts counting. */
  async fill(count: number): Promise<void> {
    const puts = Array.from({ length: count }, (_, i) => op.put(`name/key-${i}`, `"${VALUE}"`));
    while (puts.length > 0) await this.other.txn().do(...puts.splice(0, 100)).commit();
    await this.start();
  }
}
