import type { AppliedBatch, Machine } from "../../../src/core/state_machine/machine.ts";
import { decode } from "../../../src/proto/codec.ts";
import { CommandKind, decodeEntry } from "../../../src/proto/command.ts";
import { SortTarget, TxnRequest, type TxnResponse } from "../../../src/proto/kv.ts";
import { AlarmType } from "../../../src/proto/maintenance.ts";
import { hasDatabases, type Users } from "../checks/users.ts";
import type { Table } from "../model/auth_model.ts";
import type { KvModel } from "../model/kv_model.ts";

/** Rejections of the caller, which are not stored under the request identity. */
const NOT_KEPT: ReadonlySet<string | null> = new Set([
  "identity expired",
  "permission denied",
  "user name empty",
  "old auth revision",
]);

/**
 * Applies an entry and checks `isPast` and `storedResultOf` against the outcome. Members rely on
 * both to decide what to propose again and how to respond to retries.
 *
 * @param readKeysMax Most keys a transaction may read while it is applied.
 */
export function applyChecked(
  machine: Machine,
  data: Uint8Array,
  readKeysMax: number,
  report: (what: string) => void,
): AppliedBatch {
  const { commands, ...origin } = decodeEntry(data);
  const wasPast = machine.isPast(origin) || machine.members.wasRemoved(origin.origin);
  const { store: { counts, keyCount } } = machine;
  const { puts } = counts;
  const batch = machine.apply(data);
  const keysMax = Math.max(1, keyCount + counts.puts - puts);
  for (const [i, { response, pending }] of batch.results.entries()) {
    if (commands[i].kind !== CommandKind.Txn || response === null) continue;
    const { body, identity } = commands[i];
    const isTooMuch = keysIn(response as TxnResponse) > readKeysMax ||
      // A response looked up by identity may belong to a different request.
      identity === null && pending === undefined &&
        sortsValues(decode(TxnRequest, body), response as TxnResponse);
    if (isTooMuch) report("reads too many keys in one step");
    // A deferred response is not stored for retries, so small reads must not be deferred.
    if (pending === undefined || rangesIn(body) * keysMax > readKeysMax) continue;
    report(`defers a read that fits in one step of ${keysMax} keys`);
  }
  if (batch.duplicate) {
    if (!wasPast) report("skips a batch that it reported as not yet applied");
    return batch;
  }
  if (wasPast) report("applies a batch that it reported as a duplicate");
  if (origin.origin !== 0n && !machine.isPast(origin)) {
    report("reports an applied batch as pending");
  }
  const last = commands.findLastIndex(({ identity }) => identity !== null);
  if (last < 0 || NOT_KEPT.has(batch.results[last].reason)) return batch;
  const { identities } = machine;
  const identity = commands[last].identity!;
  // No backend screens these batches, so an evicted request runs again, and its first result
  // counts.
  if (identities.recall(identity) !== identities.find(identity)) return batch;
  const known = machine.storedResultOf(commands[last]);
  const isKept = known?.reason === "identity expired" ||
    known?.reason === batch.results[last].reason;
  if (!isKept) {
    report(`reports ${known?.reason} for a request that ended with ${batch.results[last].reason}`);
  }
  return batch;
}

/** Number of keys in a response's ranges. */
function keysIn({ responses }: TxnResponse): number {
  return responses.reduce(
    (sum, { responseRange: range, responseTxn: txn }) =>
      sum + (range?.kvs.length ?? 0) + (txn === undefined ? 0 : keysIn(txn)),
    0,
  );
}

/** Whether an executed range sorts by value, which can be slow. */
function sortsValues(request: TxnRequest, { succeeded, responses }: TxnResponse): boolean {
  return request[succeeded ? "success" : "failure"].some(({ requestRange, requestTxn }, i) => {
    const { responseTxn } = responses[i];
    if (requestTxn !== undefined && responseTxn !== undefined) {
      return sortsValues(requestTxn, responseTxn);
    }
    return requestRange !== undefined && requestRange.rangeEnd.length > 0 &&
      requestRange.sortTarget === SortTarget.VALUE;
  });
}

/** Number of ranges in a transaction; Infinity if one of them is always deferred. */
function rangesIn(body: Uint8Array): number {
  const count = ({ success, failure }: TxnRequest): number =>
    [...success, ...failure].reduce((sum, { requestRange: range, requestTxn }) => {
      if (requestTxn !== undefined) return sum + count(requestTxn);
      if (range === undefined) return sum;
      const isLong = range.revision > 0 || range.sortTarget === SortTarget.VALUE;
      return isLong ? Infinity : sum + 1;
    }, 0);
  return count(decode(TxnRequest, body));
}

/** Checks that the auth version changes when permissions may have changed, and only then. */
export class AuthVersionCheck {
  readonly #machine: Machine;
  readonly #model: KvModel;
  readonly #users: Users;
  #version = 0;
  #table: Table | null = null;
  #hadDatabases = false;

  constructor(machine: Machine, model: KvModel, users: Users) {
    this.#machine = machine;
    this.#model = model;
    this.#users = users;
  }

  /**
   * Call after each entry.
   * @returns The violation, or null.
   */
  next(): string | null {
    const { auth: { version } } = this.#machine;
    const { table } = this.#users;
    const has = table.isEnabled && hasDatabases(this.#model, this.#model.revision);
    const isNew = version !== this.#version;
    const isFirst = has && !this.#hadDatabases;
    const isSame = table === this.#table && !isFirst;
    [this.#version, this.#table, this.#hadDatabases] = [version, table, has];
    if (isNew && isSame) return "changes its auth version without cause";
    return isFirst && !isNew ? "keeps its auth version after the first database" : null;
  }
}

/**
 * Bootstraps a new cluster from the machine's state, as a restore does.
 * @returns The violation, or null.
 */
export function faultOfNewCluster(machine: Machine, data: Uint8Array): string | null {
  const [member] = machine.members.list();
  const { store: { revision, keyCount }, leases: { size } } = machine;
  machine.resetMembership([member]);
  if (machine.members.size !== 1) return `has ${machine.members.size} members`;
  if (machine.alarms.get(AlarmType.NONE).length > 0) return "has alarms";
  if (machine.isPast(decodeEntry(data))) return "keeps the batch history of the old cluster";
  const isSame = machine.store.revision === revision && machine.store.keyCount === keyCount &&
    machine.leases.size === size;
  return isSame ? null : "differs from the old cluster";
}
