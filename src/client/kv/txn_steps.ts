/**
 * Finds the steps of a transaction that are lost because its builders are immutable: a step whose
 * result the program drops, and a builder that it awaits instead of committing.
 */
import { warnOnce } from "../../platform/warnings.ts";

/** For each warning, how many of one client's builders deserve it unless they are used again. */
export type TxnDoubts = Record<string, number>;

/** A warning that is due once a builder can no longer be used. */
interface Doubt {
  readonly counts: TxnDoubts;
  /** Empty after a further use of the builder. */
  warning: string;
}

/** Reports a doubt once its builder is garbage. Not every runtime has this class. */
let collected: FinalizationRegistry<Doubt> | undefined;

/** One builder's place in the tree of builders that began with one `txn()`. */
export class TxnStep {
  readonly #counts: TxnDoubts;
  readonly #parent: TxnStep | undefined;
  readonly #isCondition: boolean;
  /** The first step that was built on this one. */
  #first: TxnStep | undefined;
  /** The commits of this builder, and of all that were built on it. */
  #commitCount = 0;
  #doubt: Doubt | undefined;

  constructor(counts: TxnDoubts, parent?: TxnStep, isCondition = false) {
    this.#counts = counts;
    this.#parent = parent;
    this.#isCondition = isCondition;
  }

  /** Returns the step of a builder that extends this one. */
  next(isCondition = false): TxnStep {
    this.#use();
    const step = new TxnStep(this.#counts, this, isCondition);
    this.#first ??= step;
    return step;
  }

  /**
   * Records a commit, and warns at its end if it has bypassed a step that was built earlier. A
   * builder that leads to a second commit is a reused base, and causes no warning.
   */
  committed<R>(committing: Promise<R>): Promise<R> {
    const fork = TxnStep.#countCommit(this);
    if (fork === undefined) return committing;
    const dropped = fork.#first!;
    const step = dropped.#isCondition ? "when" : "step";
    const warning = `A transaction was committed without an earlier ${step}. ` +
      "Each step returns a new builder: chain the steps, or write txn = txn.do(…)";
    const isLostCondition = dropped.#isCondition && !dropped.#first;
    if (fork !== this && !isLostCondition) {
      // Both builders extend one base, and the program may commit the other at any time.
      fork.#warnUnlessUsed(fork, warning);
      return committing;
    }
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

  /**
   * Records that `await`, or the `return` of an async function, has met the builder. Only its
   * later use tells the two apart.
   */
  awaited(builder: object): void {
    if (this.#doubt || this.#first || this.#commitCount > 0) return;
    this.#warnUnlessUsed(
      builder,
      "A transaction was awaited but never committed, and wrote nothing: call commit()",
    );
  }

  /** Warns when `target` is garbage or the client closes, unless this step is used before. */
  #warnUnlessUsed(target: object, warning: string): void {
    const counts = this.#counts;
    counts[warning] = (counts[warning] ?? 0) + 1;
    this.#doubt = { counts, warning };
    if (typeof FinalizationRegistry === "undefined") return;
    collected ??= new FinalizationRegistry(({ counts, warning }) => {
      if (counts[warning] > 0) warnOnce(warning);
    });
    collected.register(target, this.#doubt);
  }

  #use(): void {
    const doubt = this.#doubt;
    if (!doubt?.warning) return;
    doubt.counts[doubt.warning]--;
    doubt.warning = "";
  }

  /** Returns a step on the way to `last` whose first successor is not on that way. */
  static #countCommit(last: TxnStep): TxnStep | undefined {
    let fork: TxnStep | undefined;
    let next: TxnStep | undefined;
    for (let step: TxnStep | undefined = last; step; next = step, step = step.#parent) {
      step.#use();
      if (++step.#commitCount === 1 && step.#first !== next) fork ??= step;
    }
    return fork;
  }
}

/** Gives the warnings that are due when a client's builders can no longer be committed. */
export function warnOfUncommitted(counts: TxnDoubts): void {
  for (const warning in counts) {
    if (counts[warning] > 0) warnOnce(warning);
    counts[warning] = 0;
  }
}
