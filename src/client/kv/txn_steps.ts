/**
 * Finds a step of a transaction that is lost because builders are immutable, and the program has
 * dropped the builder that the step returned.
 */
import { warnOnce } from "../../platform/warnings.ts";

/** One builder's place in the tree of builders that began with one `txn()`. */
export class TxnStep {
  readonly #parent: TxnStep | undefined;
  readonly #isCondition: boolean;
  /** The first step that was built on this one. */
  #first: TxnStep | undefined;
  /** The commits of this builder, and of all that were built on it. */
  #commitCount = 0;

  constructor(parent?: TxnStep, isCondition = false) {
    this.#parent = parent;
    this.#isCondition = isCondition;
  }

  /** Returns the step of a builder that extends this one. */
  next(isCondition = false): TxnStep {
    const step = new TxnStep(this, isCondition);
    this.#first ??= step;
    return step;
  }

  /**
   * Records a commit, and warns at its end if it has bypassed a `when` or a last step. A builder
   * that leads to a second commit is a reused base, and causes no warning.
   */
  committed<R>(committing: Promise<R>): Promise<R> {
    const fork = TxnStep.#countCommit(this);
    if (fork === undefined) return committing;
    const dropped = fork.#first!;
    const isLostCondition = dropped.#isCondition && !dropped.#first;
    // If both builders extend one base, the program may commit the other at any time.
    if (fork !== this && !isLostCondition) return committing;
    const step = dropped.#isCondition ? "when" : "step";
    const warning = `A transaction was committed without an earlier ${step}. ` +
      "Each step returns a new builder: chain the steps, or write txn = txn.do(…)";
    const check = () => fork.#commitCount > 1 || warnOnce(warning);
    const result: Promise<R> = committing.then((value) => {
      if (isLostCondition || !this.#parent) check();
      // The other builder may be a transaction of its own, which the caller commits next. This
      // reaction follows the caller's.
      else result.then(check);
      return value;
    });
    return result;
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
