import { EMPTY_BYTES } from "../../base/bytes.ts";
import {
  type Compare as WireCompare,
  CompareResult,
  CompareTarget,
  type DeleteRangeResponse as DeleteResponse,
  type PutResponse,
  type RangeResponse,
  type TxnRequest,
  type TxnResponse,
} from "../../proto/kv.ts";
import type { ExtendedOp, ExtendedResponseOp } from "../../proto/keys.ts";
import type { Id } from "../calls/arguments.ts";
import { type Data, toBytes } from "../data.ts";
import type { KeyRange } from "./key_range.ts";
import type { KeyValue } from "./key_value.ts";
import {
  DELETE_OPTIONS,
  type DeleteOptions,
  deleteRequest,
  GET_OPTIONS,
  type GetOptions,
  getRequest,
  INCREMENT_OPTIONS,
  type IncrementOptions,
  incrementRequest,
  PUT_OPTIONS,
  type PutOptions,
  putRequest,
  RANGE_OPTIONS,
  type RangeOptions,
  rangeRequest,
  TOUCH_OPTIONS,
  type TouchOptions,
  touchRequest,
} from "./operation.ts";
import {
  type DeleteResult,
  type IncrementResult,
  type PutResult,
  type RangeResult,
  toDeleteResult,
  toOnlyKeyValue,
  toPutResult,
  toRangeResult,
} from "./results.ts";
import { checkOptions } from "../../platform/options.ts";

/** A comparison operator. */
export type Relation = "==" | "!=" | "<" | ">";

/** A condition of a transaction, created by {@linkcode compare}. */
export interface Comparison {
  /**
   * The comparison as it is sent.
   * @ignore
   */
  readonly wire: WireCompare;
}

const RESULTS: Readonly<Record<Relation, keyof typeof CompareResult>> = {
  "==": "EQUAL",
  ">": "GREATER",
  "<": "LESS",
  "!=": "NOT_EQUAL",
};

function comparison(
  key: Data,
  relation: Relation,
  target: number,
  operand: Partial<WireCompare>,
): Comparison {
  const result = CompareResult[RESULTS[relation]];
  return { wire: { result, target, key: toBytes(key), rangeEnd: EMPTY_BYTES, ...operand } };
}

/** The builders of {@linkcode compare}. */
export interface Comparisons {
  /** Holds if the key exists. */
  exists(key: Data): Comparison;
  /** Holds if the key does not exist. */
  missing(key: Data): Comparison;
  /** Compares the key's value as bytes, so "10" is less than "9". Never holds for a missing key. */
  value(key: Data, relation: Relation, value: Data): Comparison;
  /** Compares the key's version, which is 0 for a missing key. */
  version(key: Data, relation: Relation, version: number): Comparison;
  /** Compares the revision that created the key, which is 0 for a missing key. */
  createRevision(key: Data, relation: Relation, revision: number): Comparison;
  /** Compares the revision that last modified the key, which is 0 for a missing key. */
  modRevision(key: Data, relation: Relation, revision: number): Comparison;
  /** Compares the key's lease ID, which is 0 for none. */
  lease(key: Data, relation: Relation, lease: Id): Comparison;
}

/**
 * Builds the conditions of a transaction.
 *
 * @example Write only if the key is unchanged
 * ```ts
 * import { compare, op } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * const { revision } = await client.put("config", "a");
 *
 * const change = client.txn().when(compare.modRevision("config", "==", revision))
 *   .do(op.put("config", "b"));
 * console.log((await change.commit()).succeeded); // true
 * console.log((await change.commit()).succeeded); // false: now it has changed
 * ```
 */
export const compare: Comparisons = {
  exists: (key) => compare.version(key, ">", 0),
  missing: (key) => compare.version(key, "==", 0),
  value: (key, relation, value) =>
    comparison(key, relation, CompareTarget.VALUE, { value: toBytes(value, "value") }),
  version: (key, relation, version) =>
    comparison(key, relation, CompareTarget.VERSION, { version }),
  createRevision: (key, relation, createRevision) =>
    comparison(key, relation, CompareTarget.CREATE, { createRevision }),
  modRevision: (key, relation, modRevision) =>
    comparison(key, relation, CompareTarget.MOD, { modRevision }),
  lease: (key, relation, lease) =>
    comparison(key, relation, CompareTarget.LEASE, { lease: lease as bigint }),
};

/** An operation of a transaction with result type `R`, created by {@linkcode op}. */
export interface Operation<R> {
  /**
   * The operation as it is sent.
   * @ignore
   */
  readonly wire: ExtendedOp;
  /**
   * Converts the operation's response.
   * @ignore
   */
  readonly toResult: (response: ExtendedResponseOp) => R;
}

/** The builders of {@linkcode op}. */
export interface Operations {
  /** Sets a key. */
  put(key: Data, value: Data, options?: PutOptions): Operation<PutResult>;
  /** Reads a key. */
  get(key: Data, options?: GetOptions): Operation<KeyValue | null>;
  /** Reads a range. */
  range(range: KeyRange, options?: RangeOptions): Operation<RangeResult>;
  /** Deletes a range. */
  delete(range: KeyRange, options?: DeleteOptions): Operation<DeleteResult>;
}

/** The builders of {@linkcode op} for the operations that etcd lacks. */
export interface ExtendedOperations {
  /** Adds to a counter, like `client.increment`. If that fails, the whole transaction does. */
  increment(key: Data, options?: IncrementOptions): Operation<IncrementResult>;
  /** Sets when a key expires, like `client.touch`. Its result is whether the key existed. */
  touch(key: Data, options: TouchOptions): Operation<boolean>;
}

/**
 * Builds the operations of a transaction.
 *
 * @example Run several operations atomically
 * ```ts
 * import { op } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 *
 * const { succeeded, results } = await cluster.client.txn()
 *   .do(op.put("a", "1"), op.get("b"), op.delete({ prefix: "old/" }))
 *   .commit();
 * // Without a condition it succeeds. Each result has its type:
 * if (succeeded) console.log(results[0].revision, results[1]?.text(), results[2].deleted);
 * ```
 */
export const op: Operations & ExtendedOperations = {
  put(key, value, options) {
    options = checkOptions(options, PUT_OPTIONS);
    return {
      wire: { requestPut: putRequest(key, value, options) },
      toResult: ({ responsePut }) => toPutResult(responsePut as PutResponse),
    };
  },
  get(key, options) {
    options = checkOptions(options, GET_OPTIONS);
    return {
      wire: { requestRange: getRequest(key, options) },
      toResult: ({ responseRange }) => toOnlyKeyValue(responseRange as RangeResponse),
    };
  },
  range(range, options) {
    options = checkOptions(options, RANGE_OPTIONS);
    return {
      wire: { requestRange: rangeRequest(range, options) },
      toResult: ({ responseRange }) => toRangeResult(responseRange as RangeResponse),
    };
  },
  delete(range, options) {
    options = checkOptions(options, DELETE_OPTIONS);
    return {
      wire: { requestDeleteRange: deleteRequest(range, options) },
      toResult: ({ responseDeleteRange }) => toDeleteResult(responseDeleteRange as DeleteResponse),
    };
  },
  increment(key, options) {
    options = checkOptions(options, INCREMENT_OPTIONS);
    return {
      wire: { requestIncrement: incrementRequest(key, options) },
      toResult: ({ responseIncrement }) => {
        const { header, value } = responseIncrement!;
        return { revision: header?.revision ?? 0, value };
      },
    };
  },
  touch(key, options) {
    options = checkOptions(options, TOUCH_OPTIONS);
    return {
      wire: { requestTouch: touchRequest(key, options) },
      toResult: ({ responseTouch }) => responseTouch!.existed,
    };
  },
};

/** The result types of a list of operations. */
export type ResultsOf<T extends readonly Operation<unknown>[]> = {
  readonly [K in keyof T]: T[K] extends Operation<infer R> ? R : never;
};

/** The result of a transaction: which branch ran, and the results of its operations. */
export type TxnResult<
  S extends readonly Operation<unknown>[],
  F extends readonly Operation<unknown>[],
> =
  | { readonly succeeded: true; readonly revision: number; readonly results: ResultsOf<S> }
  | { readonly succeeded: false; readonly revision: number; readonly results: ResultsOf<F> };

/** Builds the request of a transaction. */
export function txnRequest(
  conditions: readonly Comparison[],
  success: readonly Operation<unknown>[],
  failure: readonly Operation<unknown>[] = [],
): TxnRequest {
  return {
    compare: conditions.map(({ wire }) => wire),
    success: success.map(wireOf),
    failure: failure.map(wireOf),
  };
}

function wireOf(operation: Operation<unknown> | undefined): ExtendedOp {
  if (operation?.wire !== undefined) return operation.wire;
  throw new TypeError("Invalid operation: build it with op, as in op.put");
}

/** The function with which a client sends a transaction. */
export type CommitTxn<O> = <R>(
  toRequest: () => TxnRequest,
  toResult: (response: TxnResponse) => R,
  options: O | undefined,
) => Promise<R>;

/**
 * A transaction builder. If all conditions hold, the `do` operations run atomically; if not, the
 * `otherwise` operations do. Each step returns a new builder. So that no step is lost, a
 * builder that has been extended throws a `TypeError` at its next step or commit. The last builder
 * can be committed repeatedly. To share the first steps, make them a function.
 *
 * @example Compare and swap
 * ```ts
 * import { compare, op } from "@kvorum/kvorum";
 * import { TestCluster } from "@kvorum/kvorum/testing";
 *
 * await using cluster = await TestCluster.start({ members: 1 });
 * const { client } = cluster;
 * await client.put("counter", "1");
 *
 * const counter = await client.get("counter");
 * const outcome = await client.txn()
 *   .when(compare.modRevision("counter", "==", counter!.modRevision))
 *   .do(op.put("counter", String(Number(counter!.text()) + 1)))
 *   .otherwise(op.get("counter"))
 *   .commit();
 * if (!outcome.succeeded) console.log("changed to", outcome.results[0]?.text());
 * ```
 */
export class Txn<
  O,
  S extends readonly Operation<unknown>[] = readonly [],
  F extends readonly Operation<unknown>[] = readonly [],
> {
  readonly #commit: CommitTxn<O>;
  readonly #comparisons: readonly Comparison[];
  readonly #success: S;
  readonly #failure: F;
  #isExtended = false;

  /**
   * Programs call `client.txn()` instead.
   * @internal
   */
  constructor(
    commit: CommitTxn<O>,
    comparisons: readonly Comparison[],
    success: S,
    failure: F,
  ) {
    this.#commit = commit;
    this.#comparisons = comparisons;
    this.#success = success;
    this.#failure = failure;
  }

  /** Adds conditions, which must all hold. */
  when(...comparisons: readonly Comparison[]): Txn<O, S, F> {
    const all = [...this.#comparisons, ...comparisons];
    return this.#extend(all, this.#success, this.#failure);
  }

  /** Adds operations to run if all conditions hold. */
  do<T extends readonly Operation<unknown>[]>(
    ...operations: T
  ): Txn<O, readonly [...S, ...T], F> {
    const all = [...this.#success, ...operations] as const;
    return this.#extend(this.#comparisons, all, this.#failure);
  }

  /** Adds operations to run if any condition fails. */
  otherwise<T extends readonly Operation<unknown>[]>(
    ...operations: T
  ): Txn<O, S, readonly [...F, ...T]> {
    const all = [...this.#failure, ...operations] as const;
    return this.#extend(this.#comparisons, this.#success, all);
  }

  /**
   * Runs the transaction. A failed condition is reported as `succeeded: false`.
   * @throws {KvorumError} if the request fails
   */
  commit(options?: O): Promise<TxnResult<S, F>> {
    if (this.#isExtended) return Promise.reject(extendedError());
    const toRequest = () => txnRequest(this.#comparisons, this.#success, this.#failure);
    return this.#commit(toRequest, (response) => this.#toResult(response), options);
  }

  #extend<S2 extends readonly Operation<unknown>[], F2 extends readonly Operation<unknown>[]>(
    comparisons: readonly Comparison[],
    success: S2,
    failure: F2,
  ): Txn<O, S2, F2> {
    if (this.#isExtended) throw extendedError();
    this.#isExtended = true;
    return new Txn(this.#commit, comparisons, success, failure);
  }

  #toResult({ header, succeeded, responses }: TxnResponse): TxnResult<S, F> {
    const operations: readonly Operation<unknown>[] = succeeded ? this.#success : this.#failure;
    // A response that does not match the request throws here, and is reported as malformed.
    const results = operations.map(({ toResult }, i) => toResult(responses[i]));
    // The types follow from the two lists, which the compiler cannot see through `map`.
    return { succeeded, revision: header?.revision ?? 0, results } as unknown as TxnResult<S, F>;
  }
}

function extendedError(): TypeError {
  return new TypeError(
    "Each step returns a new builder, and this one has been extended: chain the steps, write " +
      "txn = txn.do(…), or make a shared part a function, as in () => client.txn().when(…)",
  );
}
