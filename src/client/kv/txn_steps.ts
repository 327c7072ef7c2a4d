/**
 * Finds the steps of a transaction that are lost because its builders are immutable: a step whose
 * result the program drops, and a builder that it awaits instead of committing.
 */
import { warnOnce } from "../../platform/warnings.ts";

/** The builders of one client that were awaited, and have had no further step or commit. */
export interface AwaitedTxns {
  awaitedTxnCount: number;
}

/** Reports an awaited builder once it is garbage. Not every runtime has this class. */
let collected: FinalizationRegistry<TxnStep> | undefined;

/** One builder's place in the tree of builders that began with one `txn()`. */
export class TxnStep {
  readonly #client: AwaitedTxns;
  readonly #parent: TxnStep | undefined;
  readonly #isCondition: boolean;
  /** The first step that was built on this one. */
  #first: TxnStep | undefined;
  /** The commits of this builder, and of all that were built on it. */
  #commitCount = 0;
  #isAwaited = false;

  constructor(client: AwaitedTxns, parent?: TxnStep, isCondition = false) {
    this.#client = client;
    this.#parent = parent;
    this.#isCondition = isCondition;
  }

  /** Returns the step of a builder that extends this one. */
  next(isCondition = false): TxnStep {
    this.#use();
    const step = new TxnStep(this.#client, this, isCondition);
    this.#first ??= step;
    return step;
  }

  /**
   * Records a commit, and warns at its end if it has bypassed a step that was built earlier. A
   * builder that leads to a second commit is a reused base, and causes no warning.
   *
   * @param isEmpty Whether the committed transaction has no operations.
   */
  committed<R>(committing: Promise<R>, isEmpty: boolean): Promise<R> {
    this.#use();
    const fork = TxnStep.#countCommit(this);
    if (fork === undefined) return committing;
    const dropped = fork.#first!;
    const check = () => {
      if (fork.#commitCount > 1) return;
      warnOnce(
        `A transaction was committed without an earlier ${dropped.#isCondition ? "when" : "step"}` +
          ". Each step returns a new builder: chain the steps, or write txn = txn.do(…)",
      );
    };
    const result: Promise<R> = committing.then((value) => {
      if (isEmpty || dropped.#isCondition && !dropped.#first) check();
      // The other builder may be a transaction of its own, which the caller commits next. This
      // reaction follows the caller's.
      else result.then(check);
      return value;
    });
    return result;
  }

  /**
   * Records that `await`, or the `return` of an async function, has met the builder. Only its
   * later use tells the two apart, so the warning waits until the builder or its client has ended.
   */
  awaited(builder: object): void {
    if (this.#isAwaited || this.#first || this.#commitCount > 0) return;
    this.#isAwaited = true;
    this.#client.awaitedTxnCount++;
    if (typeof FinalizationRegistry === "undefined") return;
    collected ??= new FinalizationRegistry(TxnStep.#onCollected);
    collected.register(builder, this);
  }

  #use(): void {
    if (this.#isAwaited) this.#client.awaitedTxnCount--;
    this.#isAwaited = false;
  }

  static #onCollected(step: TxnStep): void {
    if (step.#isAwaited) warnOfUncommitted(step.#client);
  }

  /** Returns a step on the way to `last` whose first successor is not on that way. */
  static #countCommit(last: TxnStep): TxnStep | undefined {
    let fork: TxnStep | undefined;
    let next: TxnStep | undefined;
    for (let step: TxnStep | undefined = last; step; next = step, step = step.#parent) {
      if (++step.#commitCount === 1 && step.#first !== next) fork ??= step;
    }
    return fork;
  }
}

/** Warns if the client has an awaited builder. Call it when one can no longer be committed. */
export function warnOfUncommitted(client: AwaitedTxns): void {
  if (client.awaitedTxnCount <= 0) return;
  client.awaitedTxnCount = 0;
  warnOnce("A transaction was awaited but never committed, and wrote nothing: call commit()");
}
