/** The output of `kvorum verify`. */
import type { KvorumError } from "../../../client/mod.ts";
import type { Progress } from "../../verify/context.ts";
import { type GuaranteeResult, type Verdict, verdictOf } from "../../verify/guarantees.ts";
import type { Invocation } from "../command.ts";
import type { Style } from "../io/output.ts";

/** The command's exit code for each verdict. */
export const EXIT_CODES: Record<Verdict, number> = { ok: 0, violated: 1, inconclusive: 2 };

const STYLES: Record<Verdict, Style> = { ok: "green", violated: "red", inconclusive: "yellow" };
const CONCLUSIONS: Record<Verdict, string> = {
  ok: "Every guarantee held.",
  violated: "A guarantee was violated.",
  inconclusive: "Inconclusive: too few operations completed, or the run did not finish.",
};
/** Moves the cursor to the previous line, and clears that. */
const REPLACE_LINE = "\x1b[F\x1b[K";

/** Counts the operations of a run, and shows them on one line. */
export class Activity {
  completed = 0;
  failed = 0;
  /** The message of the latest failed call. */
  lastError: string | null = null;
  readonly #invocation: Invocation;
  readonly #startMs = performance.now();
  #hasLine = false;

  constructor(invocation: Invocation) {
    this.#invocation = invocation;
  }

  /** Counts a completed operation. */
  count(what: Progress): void {
    if (what !== "watched revisions") this.completed++;
  }

  /** Counts a failed call. */
  countFailure(error: KvorumError): void {
    this.failed++;
    this.lastError = error.message;
  }

  /** Replaces the progress line, if standard error is a terminal. */
  showProgress(durationMs: number): void {
    const elapsedMs = Math.min(durationMs, performance.now() - this.#startMs);
    const [elapsed, duration] = [elapsedMs, durationMs].map((ms) => Math.round(ms / 1_000));
    this.#invocation.progress(
      `${this.#hasLine ? REPLACE_LINE : ""}${elapsed} of ${duration} s: ${this}`,
    );
    this.#hasLine = true;
  }

  /** The counts, as text. */
  toString(): string {
    return `${this.completed} operations completed, ${this.failed} failed`;
  }
}

/** What a run found. */
export interface Report {
  readonly results: readonly GuaranteeResult[];
  /** If there are several endpoints, the responses that the client of each has got. */
  readonly endpoints: readonly { readonly endpoint: string; readonly responses: number }[];
  readonly activity: Activity;
  readonly prefix: string;
  /** Whether the run's keys were deleted. */
  readonly isClean: boolean;
}

/** Prints one line for each guarantee, and then the counterexamples. */
export function printReport(invocation: Invocation, report: Report): void {
  const { results, endpoints, activity, prefix, isClean } = report;
  const { completed, failed, lastError } = activity;
  const verdict = verdictOf(results);
  if (invocation.isJson) {
    const operations = { completed, failed, lastError };
    return invocation.printJson({
      verdict,
      guarantees: results,
      endpoints,
      operations,
      prefix,
      isClean,
    });
  }
  invocation.printTable(
    ["GUARANTEE", "RESULT", "CHECKED"],
    results.map(({ title, verdict, checked }) => [
      title,
      { text: verdict, style: STYLES[verdict] },
      `${checked}`,
    ]),
  );
  if (endpoints.length > 0) {
    invocation.print("");
    const rows = endpoints.map(({ endpoint, responses }) => [endpoint, `${responses}`]);
    invocation.printTable(["ENDPOINT", "RESPONSES"], rows);
  }
  for (const { counterexample } of results) {
    if (counterexample === null) continue;
    invocation.print(`\n${counterexample.summary}:`);
    for (const line of counterexample.evidence) invocation.print(`  ${line}`);
  }
  invocation.print(`\n${CONCLUSIONS[verdict]} ${activity}.`);
  if (lastError !== null) invocation.print(`The last failure: ${lastError}`);
}
