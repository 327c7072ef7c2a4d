/**
 * Keeps the bearers of scoped tokens from filling the store. A write must fit the allowance of each
 * range that it grows, and must leave the store's reserve free. Like the quota, both are checked
 * before the write is proposed. Nothing here is replicated, and nothing raises an alarm.
 */
import type { Backend } from "../../backend/backend.ts";
import { compareBytes, latin1 } from "../../base/bytes.ts";
import type { KeyInterval } from "../../core/mvcc/key_interval.ts";
import type { ScopedRights } from "../../core/state_machine/auth/scoped_logins.ts";
import { mapOperations, operationsOf } from "../../proto/keys.ts";
import type { TxnRequest } from "../../proto/kv.ts";
import type { Rpc } from "../../proto/rpc.ts";
import { LeaseAllowance } from "./lease_allowance.ts";
import { RangeAccount, type RangeWrite } from "./range_account.ts";
import { SpaceRefusal } from "./refusal.ts";
import type { RefusalReports } from "./refusal_reports.ts";
import { StoreReserve } from "./store_reserve.ts";
import { costOfCall, GRANT_COST } from "./write_cost.ts";

/** The default allowance, as a share of the store's limit. */
const ALLOWANCE_SHARE = 1 / 4;
/** Past this, idle accounts are dropped, and their ranges are measured again. */
const ACCOUNTS_MAX = 16_384;

/** A call that the bearer's permissions allow. */
interface BearerCall {
  readonly bearer: ScopedRights;
  readonly rpc: Rpc;
  readonly request: object;
  readonly signal: AbortSignal | undefined;
}

/** Admits the writes of bearers. */
export class ScopedSpace {
  readonly #backend: Backend;
  readonly #reports: RefusalReports;
  readonly #reserve: StoreReserve;
  readonly #leases: LeaseAllowance;
  readonly #accounts = new Map<string, RangeAccount>();

  constructor(backend: Backend, reports: RefusalReports) {
    this.#backend = backend;
    this.#reports = reports;
    this.#reserve = new StoreReserve(backend);
    this.#leases = new LeaseAllowance(backend);
  }

  /**
   * Serves a call if it fits. One that fits at once is served synchronously, so it keeps its order.
   * @throws {SpaceRefusal} if it does not fit
   */
  async run<T>({ bearer, rpc, request, signal }: BearerCall, serve: () => Promise<T>): Promise<T> {
    const { machine, whenFull } = this.#backend;
    const cost = costOfCall(machine.store, rpc, request);
    if (cost.storeBytes === 0) return await serve();
    const { txn } = cost;
    const quotaBytes = bearer.quotaBytes ||
      Math.floor(ALLOWANCE_SHARE * whenFull.spaceUse().limitBytes);
    const { promise: settled, resolve } = Promise.withResolvers<void>();
    try {
      const ranges = txn === null || quotaBytes === Infinity ? [] : rangesOf(bearer, txn);
      for (const range of ranges) {
        const write: RangeWrite = { quotaBytes, txn: partOf(bearer, txn!, range), settled, signal };
        const admitted = this.#accountOf(range).admit(write);
        if (admitted !== null) await admitted;
      }
      if (cost === GRANT_COST && quotaBytes !== Infinity) {
        const { limitBytes, leases } = whenFull.spaceUse();
        const allowedBytes = ALLOWANCE_SHARE * Math.min(limitBytes, leases.usableBytes);
        const admitted = this.#leases.admit(bearer.owner, allowedBytes);
        if (admitted !== null) await admitted;
      }
      const admitted = this.#reserve.admit(bearer.owner, cost, settled);
      if (admitted !== null) await admitted;
      return await serve();
    } catch (error) {
      if (error instanceof SpaceRefusal) this.#reports.add(bearer.name, error);
      throw error;
    } finally {
      resolve();
    }
  }

  #accountOf(range: KeyInterval): RangeAccount {
    const { start, end } = range;
    const id = `${start.length} ${latin1(start)}${end === null ? "" : latin1(end)}`;
    let account = this.#accounts.get(id);
    if (account !== undefined) return account;
    if (this.#accounts.size >= ACCOUNTS_MAX) {
      for (const [oldId, { isIdle }] of this.#accounts) if (isIdle) this.#accounts.delete(oldId);
    }
    this.#accounts.set(id, account = new RangeAccount(this.#backend, range));
    return account;
  }
}

/**
 * The bearer's ranges into which a transaction puts keys.
 *
 * Safety: they are in key order, so that no two writes wait for each other.
 */
function rangesOf({ writable }: ScopedRights, txn: TxnRequest): KeyInterval[] {
  const ranges = operationsOf(txn)
    .flatMap(({ requestPut }) => (requestPut && writable.around(requestPut.key)) ?? []);
  return [...new Set(ranges)].sort((a, b) => compareBytes(a.start, b.start));
}

/** A transaction without its puts and deletes in the bearer's other ranges. */
function partOf({ writable }: ScopedRights, txn: TxnRequest, range: KeyInterval): TxnRequest {
  return mapOperations(txn, (operation) => {
    const write = operation.requestPut ?? operation.requestDeleteRange;
    return write !== undefined && writable.around(write.key) === range ? operation : {};
  });
}
