/** Random requests for a {@linkcode SimPair}. */
import { assert } from "@std/assert";
import type { Prng } from "../../../../src/base/prng.ts";
import { compare, defragment, op } from "../../../../src/entries/serverless.ts";
import { LEASE } from "../../../../src/proto/lease.ts";
import { revisionOf, type SimPair } from "./sim_pair.ts";

const KEY_COUNT = 1_500;
/** Longer than any run, unless the run sleeps that long. */
const TTL_SECONDS = 100_000;

/** Keys are long, so that a small store has a deep index and a delete changes many pages. */
export function keyOf(number: number): string {
  return `key/${`${number}`.padStart(4, "0")}`.padEnd(number % 97 === 0 ? 3_000 : 400, "/path");
}

export class SimWorkload {
  #valueCount = 0;
  #leaseCount = 0n;
  /** The lease that some puts use. */
  #lease = 0n;

  constructor(
    readonly pair: SimPair,
    readonly prng: Prng,
    readonly sleep: (ms: number) => Promise<void>,
  ) {}

  async fill(): Promise<void> {
    for (let first = 0; first < KEY_COUNT; first += 100) await this.putMany(first, 100);
  }

  /** Sends one random request. */
  async step(): Promise<void> {
    const { pair, prng } = this;
    const choice = prng.next();
    if (choice < 0.3) await this.readRange();
    else if (choice < 0.5) await this.put();
    else if (choice < 0.62) await this.putMany(prng.between(0, KEY_COUNT), prng.between(2, 100));
    else if (choice < 0.7) await this.#putTogether();
    else if (choice < 0.8) await this.deleteRange(prng.chance(0.1) ? 400 : 20);
    else if (choice < 0.86) await this.#swap();
    else if (choice < 0.9) await this.#watchHistory();
    else if (choice < 0.94) await pair.compact(await revisionOf(pair.memory) - prng.between(0, 8));
    else if (choice < 0.97) await pair.attempt((client) => defragment(client));
    else if (!pair.isImpaired) await this.#replaceLease();
  }

  put(): Promise<boolean> {
    const [key, value] = [this.#key(), this.#value()];
    const options = { previous: this.prng.chance(0.3), lease: this.#someLease() };
    return this.pair.write((client) => client.put(key, value, options));
  }

  putMany(first: number, count: number): Promise<boolean> {
    const puts = Array.from(
      { length: count },
      (_, at) => op.put(keyOf(first + at), this.#value(), { lease: this.#someLease() }),
    );
    return this.pair.write((client) => client.txn().do(...puts).commit());
  }

  deleteRange(keysMax: number): Promise<boolean> {
    const [range, previous] = [this.#range(keysMax), this.prng.chance(0.3)];
    return this.pair.write((client) => client.delete(range, { previous }));
  }

  async readRange(): Promise<void> {
    const { pair, prng } = this;
    const range = this.#range(100);
    const past = Math.max(1, await revisionOf(pair.memory) - prng.between(0, 12));
    const options = {
      revision: prng.chance(0.3) ? past : 0,
      limit: prng.chance(0.5) ? prng.between(1, 20) : 0,
      descending: prng.chance(0.2),
      keysOnly: prng.chance(0.2),
    };
    await pair.read((client) => client.range(range, options));
  }

  #putTogether(): Promise<void> {
    const puts = Array.from(
      { length: this.prng.between(2, 12) },
      () => [this.#key(), this.#value()],
    );
    return this.pair.putTogether(new Map(puts));
  }

  #swap(): Promise<boolean> {
    const [key, value] = [this.#key(), this.#value()];
    return this.pair.write((client) =>
      client.txn().when(compare.version(key, ">", 0))
        .do(op.get(key), op.delete(key)).otherwise(op.put(key, value)).commit()
    );
  }

  /** Replays the last revisions through a watch. */
  async #watchHistory(): Promise<void> {
    const last = await revisionOf(this.pair.memory);
    await this.pair.read(async (client) => {
      const events = [];
      for await (const batch of client.watch({ all: true }, { startRevision: last - 3 })) {
        events.push(...batch.events);
        if (events.at(-1)?.kv.modRevision === last) return events;
      }
    });
  }

  /** Lets the lease expire or revokes it, and grants the next one. */
  async #replaceLease(): Promise<void> {
    const { pair } = this;
    const exists = async (client, id) => (await client.leases.list()).includes(id);
    const ended = this.#lease;
    if (ended !== 0n && this.prng.chance(0.5)) {
      await this.sleep(TTL_SECONDS * 1_000 + 5_000);
      await pair.retry((_, store) => store.runDue());
      pair.host.findings.count("expired leases");
    } else if (ended !== 0n) {
      await pair.retry(async (client) =>
        await exists(client, ended) && client.leases.revoke(ended)
      );
    }
    if (ended !== 0n) {
      assert(!await pair.retry((client) => exists(client, ended)), "A lease outlives its end");
      await pair.memory.leases.revoke(ended);
    }
    const id = this.#lease = ++this.#leaseCount;
    const grant = (client, ttl) => client.call(LEASE.LeaseGrant, () => ({ id, ttl }), () => {});
    await pair.retry(async (client) => await exists(client, id) || grant(client, TTL_SECONDS));
    await grant(pair.memory, 10 * TTL_SECONDS);
  }

  #someLease(): bigint {
    return this.prng.chance(0.1) ? this.#lease : 0n;
  }

  #key(): string {
    return keyOf(this.prng.between(0, KEY_COUNT));
  }

  #range(keysMax: number) {
    const first = this.prng.between(0, KEY_COUNT);
    return { from: keyOf(first), to: keyOf(first + this.prng.between(1, keysMax)) };
  }

  /** Every value is new. A few exceed a page. */
  #value(): string {
    const length = this.prng.chance(0.01) ? 20_000 : this.prng.between(0, 300);
    return `${++this.#valueCount}`.padEnd(length, ".");
  }
}
