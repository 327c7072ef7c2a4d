// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/** Workers of one group in virtual time, each with a serverless instance of its own. */
import { type Owned, ownPartitions } from "../../../../src/client/mod.ts";
import { aborted } from "../../../../src/client/recipes/wait.ts";
import { Deployment } from "../../../backend/serverless/deployment.ts";
import { track } from "../../../support/virtual_time.ts";

export const TTL_MS = 10_000;

/** A deployment that records every run of its workers' functions. */
export class Group extends Deployment {
  readonly runs: (Owned & { value: string; startMs: number })[] = [];
  readonly errors: unknown[] = [];

  async client(options = {}) {
    return (await this.open(options)).store.client;
  }

  /** Starts a worker. By default, its function runs until its signal aborts. */
  async join(
    value: string,
    { run = untilAborted, instance = {}, prepare = (_) => {}, ...options } = {},
  ) {
    const { store: { client }, clock } = await this.open(instance);
    prepare(client);
    const stop = new AbortController();
    const onError = (error) => void this.errors.push(error);
    const all = { count: 6, value, signal: stop.signal, onError, ...options };
    const call = track(ownPartitions(client, "rooms", all, (owned) => {
      this.runs.push({ ...owned, value, startMs: this.clock.nowMs() });
      return run(owned, client);
    }));
    await this.settle();
    return { client, clock, call, drain: () => (stop.abort(), this.settle()) };
  }

  /** Long enough for every instance to see a change, and react to it. */
  settle(): Promise<void> {
    return this.sleep(2_000);
  }

  /** The runs whose signals have not aborted. */
  get live() {
    return this.runs.filter(({ signal }) => !signal.aborted);
  }

  /** How many partitions each worker runs. */
  counts(): Record<string, number> {
    const byWorker = Map.groupBy(this.live, ({ value }) => value);
    return Object.fromEntries([...byWorker].map(([value, { length }]) => [value, length]));
  }

  runsOf(partition: number) {
    return this.runs.filter((run) => run.partition === partition);
  }
}

export function untilAborted({ signal }: Owned): Promise<void> {
  return aborted(signal);
}

/** Defines a test that runs in a new group. */
export function test(name: string, scenario: (group: Group) => Promise<void>): void {
  Deno.test(name, () => new Group().run(scenario));
}
