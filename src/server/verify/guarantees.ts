/** The guarantees that a verification checks, and the tally of its checks. */

/** Each guarantee, with the number of checks below which a run says too little about it. */
export const GUARANTEES = {
  durability: { title: "No acknowledged write is lost", checksMin: 20 },
  once: { title: "No write is applied twice", checksMin: 20 },
  reads: { title: "No read is stale", checksMin: 20 },
  transactions: { title: "Transactions are atomic", checksMin: 10 },
  watches: { title: "No watch skips an event", checksMin: 20 },
  locks: { title: "No lock has two holders", checksMin: 3 },
  expiry: { title: "No key expires early", checksMin: 3 },
} as const;

/** The name of a guarantee. */
export type Guarantee = keyof typeof GUARANTEES;

/** The outcome for one guarantee, or for a whole run. */
export type Verdict = "ok" | "violated" | "inconclusive";

/** A contradiction, and the few operations and events that show it. */
export type Counterexample = { readonly summary: string; readonly evidence: readonly string[] };

/** What a run found out about one guarantee. */
export type GuaranteeResult = {
  readonly name: Guarantee;
  readonly title: string;
  readonly verdict: Verdict;
  /** The number of operations or events that were checked. */
  readonly checked: number;
  /** The first violation. Later ones often only follow from it. */
  readonly counterexample: Counterexample | null;
};

/** Counts the checks of each guarantee, and keeps its first counterexample. */
export class Tally {
  readonly #checked = new Map<Guarantee, number>();
  readonly #counterexamples = new Map<Guarantee, Counterexample>();

  /** Counts one check. */
  count(name: Guarantee): void {
    this.#checked.set(name, (this.#checked.get(name) ?? 0) + 1);
  }

  /** Records a violation. */
  violate(name: Guarantee, summary: string, ...evidence: string[]): void {
    if (!this.isViolated(name)) this.#counterexamples.set(name, { summary, evidence });
  }

  /** Whether a violation has been recorded. */
  isViolated(name: Guarantee): boolean {
    return this.#counterexamples.has(name);
  }

  /** @param isComplete Whether the run ended in order. If not, no guarantee passes. */
  results(isComplete: boolean): GuaranteeResult[] {
    return (Object.keys(GUARANTEES) as Guarantee[]).map((name) => {
      const { title, checksMin } = GUARANTEES[name];
      const checked = this.#checked.get(name) ?? 0;
      const counterexample = this.#counterexamples.get(name) ?? null;
      const unlessViolated = isComplete && checked >= checksMin ? "ok" : "inconclusive";
      const verdict = counterexample === null ? unlessViolated : "violated";
      return { name, title, verdict, checked, counterexample };
    });
  }
}

/** The worst verdict among the results. */
export function verdictOf(results: readonly GuaranteeResult[]): Verdict {
  const has = (wanted: Verdict) => results.some(({ verdict }) => verdict === wanted);
  if (has("violated")) return "violated";
  return has("inconclusive") ? "inconclusive" : "ok";
}
