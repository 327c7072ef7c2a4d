import type { Clock } from "../../src/base/clock.ts";
import type { Prng } from "../../src/base/prng.ts";
import type { KvorumClient } from "../../src/client/mod.ts";
import type { Link } from "../../src/testing/simulated_link.ts";

/** The clock and network of a chaos run, simulated or real. */
export interface Environment {
  readonly clock: Clock;
  readonly prng: Prng;
  /** One link for each pair of client and member. */
  readonly links: readonly Link[];
  /** Creates a client with links of its own. */
  connect(): KvorumClient;
}

/** Injects faults. The run lasts until it resolves. */
export type Scenario = (env: Environment, findings: Findings) => Promise<void>;

/** One change as a watch saw it. */
export interface Seen {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** Waits on the environment's clock. */
export function sleep({ clock }: Environment, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve));
}

/** The violations and event counts of a run. */
export class Findings {
  /** Empty if every guarantee held. */
  readonly violations: string[] = [];
  readonly counts: Map<string, number> = new Map();
  /** The errors of the calls that failed, which a fault may excuse. */
  readonly failures: Set<string> = new Set();
  /** The checker has recorded the history through this revision, so a scenario may compact it. */
  recordedRevision = (): number => 0;

  /** Records a violated guarantee. */
  report(text: string): void {
    this.violations.push(text);
  }

  /** Counts an event. */
  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  /** Counts a call that failed. */
  countFailure(error: unknown): void {
    this.count("calls that failed");
    this.failures.add(String(error));
  }

  /** A one-line summary. */
  toString(): string {
    const counts = [...this.counts].sort().map(([what, count]) => `${count} ${what}`).join(", ");
    return `${counts}; ${this.violations.length} violations`;
  }
}
