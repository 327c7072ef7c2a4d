import type { SeededPrng } from "../../../../src/base/prng.ts";
import type { MvccStore } from "../../../../src/core/mvcc/store.ts";
import { create } from "../../../../src/proto/codec.ts";
import type { Command } from "../../../../src/proto/command.ts";
import * as kv from "../../../../src/proto/kv.ts";
import { WatchCreateRequest } from "../../../../src/proto/watch.ts";
import * as make from "../batches.ts";

/** Random requests over a fixed set of keys, some of them longer than a page. */
export class RandomRequests {
  #sequence = 0;

  constructor(
    readonly prng: SeededPrng,
    readonly store: MvccStore,
    readonly keyCount: number,
    readonly largeValueBytes: number,
  ) {}

  pick<T>(...items: T[]): T {
    return items[this.prng.between(0, items.length)];
  }

  key(): Uint8Array {
    const n = this.prng.between(0, this.keyCount);
    if (n % 41 === 7) return Uint8Array.of(255, n & 255, 0);
    if (n % 7 === 5) return make.bytes(`${"l".repeat(n % 2 === 0 ? 600 : 14)}${n}`);
    return make.bytes(`${"abc"[n % 3]}/${n}${n % 97 === 0 ? "-".repeat(300) : ""}`);
  }

  span(): { key: Uint8Array; rangeEnd?: Uint8Array } {
    if (this.prng.chance(0.5)) return { key: this.key() };
    return { key: this.key(), rangeEnd: this.prng.chance(0.2) ? Uint8Array.of(0) : this.key() };
  }

  lease(): bigint {
    return BigInt(this.prng.between(1, 12)) * this.pick(1n, -1n, -(2n ** 59n));
  }

  /** A revision from just before the compact revision to just after the current one. */
  revision(): number {
    const { compactRevision, revision } = this.store;
    return this.prng.between(Math.max(0, compactRevision - 2), revision + 2);
  }

  range(): kv.RangeRequest {
    const { prng } = this;
    const bound = () => prng.chance(0.08) ? this.revision() : 0;
    const sorts = prng.chance(0.4);
    return create(kv.RangeRequest, {
      ...this.span(),
      revision: prng.chance(0.4) ? this.revision() : 0,
      limit: this.pick(0, 1, 5, 5, 50),
      sortOrder: sorts ? prng.between(0, 3) : 0,
      sortTarget: sorts ? this.pick(0, 0, 1, 2, 3, 4) : 0,
      keysOnly: prng.chance(0.2),
      countOnly: prng.chance(0.1),
      minModRevision: bound(),
      maxCreateRevision: bound(),
    });
  }

  watch(startRevision: number): WatchCreateRequest {
    const prevKv = this.prng.chance(0.5);
    return create(WatchCreateRequest, { ...this.span(), startRevision, prevKv });
  }

  #put(): kv.PutRequest {
    const { prng } = this;
    const length = this.pick(0, 3, 3, 40, 40, 300, prng.chance(0.1) ? this.largeValueBytes : 1);
    const value = new Uint8Array(length).fill(prng.between(0, 256));
    return create(kv.PutRequest, {
      key: this.key(),
      ...(prng.chance(0.04) ? { ignoreValue: true } : { value }),
      lease: prng.chance(0.25) ? this.lease() : 0n,
      prevKv: prng.chance(0.3),
    });
  }

  #delete(): kv.DeleteRangeRequest {
    const { prng } = this;
    const key = this.key();
    const narrow = prng.chance(0.8) ? { key } : { key, rangeEnd: Uint8Array.of(...key, 122) };
    const span = prng.chance(0.99) ? narrow : this.span();
    return create(kv.DeleteRangeRequest, { ...span, prevKv: prng.chance(0.5) });
  }

  #operation(depth: number): kv.RequestOp {
    const { prng } = this;
    if (prng.chance(0.5)) return { requestPut: this.#put() };
    if (prng.chance(0.5)) return { requestRange: this.range() };
    if (depth < 2 && prng.chance(0.3)) return { requestTxn: this.#txn(depth + 1) };
    return { requestDeleteRange: this.#delete() };
  }

  #txn(depth: number): kv.TxnRequest {
    const { prng } = this;
    const some = <T>(countMax: number, one: () => T) =>
      Array.from({ length: prng.between(0, countMax + 1) }, one);
    const compare = () =>
      create(kv.Compare, {
        ...this.span(),
        result: prng.between(0, 4),
        target: kv.CompareTarget.MOD,
        modRevision: this.revision(),
      });
    const success = some(4, () => this.#operation(depth));
    // An open-ended delete and then a put are the only way to change a key twice in one revision.
    if (depth === 0 && prng.chance(0.05)) {
      const key = Uint8Array.of(255, 7, 0);
      success.splice(
        0,
        Infinity,
        { requestDeleteRange: create(kv.DeleteRangeRequest, { key, rangeEnd: Uint8Array.of(0) }) },
        { requestPut: create(kv.PutRequest, { key }) },
      );
    }
    return { compare: some(1, compare), success, failure: some(4, () => this.#operation(depth)) };
  }

  command(): Command {
    const { prng } = this;
    const isRetry = prng.chance(0.05);
    const sequence = isRetry ? Math.max(1, this.#sequence - 2) : ++this.#sequence;
    const identity = prng.chance(0.5) ? { client: 1n, sequence } : null;
    const id = this.lease();
    const x = prng.next();
    if (x < 0.55) return make.put(this.#put(), identity);
    if (x < 0.66) return make.deleteRange(this.#delete(), identity);
    if (x < 0.89) return make.txn(this.#txn(0), identity);
    if (x < 0.91) {
      return make.compaction({ revision: this.pick(this.revision(), this.store.revision) });
    }
    if (x < 0.95) return make.leaseGrant({ id, ttl: prng.between(1, 30) }, identity);
    return this.pick(make.leaseRenew, make.leaseRenew, make.leaseRevoke, make.leaseExpire)({ id });
  }
}
