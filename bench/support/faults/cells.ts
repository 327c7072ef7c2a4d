/** Turns the clients' report into the cells of one row. */
import type { Call, Report, Watcher } from "./load.ts";

/** The index of the member that has the fault. */
export const FAULTY = 0;

/** A small put that takes longer shows that its client has not recovered. */
const PROMPT_MS_MAX = 1_000;
/** A client has recovered only if its puts of this last period were prompt. */
const RECOVERED_MS_MIN = 3_000;

/** The result of a trial. */
export interface Outcome extends Report {
  readonly elections: number;
  /** How long the proxies' process waited for a CPU during the fault. */
  readonly cpuWaitMs: number;
}

/** The columns of the table, which `bench/faults.ts` explains. */
export const COLUMNS: Readonly<Record<string, (outcome: Outcome) => string>> = {
  "response": (it) => seconds(longest(putsOf(it).map(({ startMs, endMs }) => endMs - startMs))),
  "recovery": (it) => bySide((member) => recoveryMs(it, member)),
  "read gap": (it) => bySide((member) => readGapMs(it, member)),
  "event": (it) => bySide((member) => eventMs(it, member, true)),
  "one URL": (it) => bySide((member) => eventMs(it, member, false)),
  "failed puts": (it) => failuresOf(putsOf(it)),
  "failed gets": (it) => failuresOf(callsOf(it, "read")),
  "lost locks": ({ lostTtlSeconds }) =>
    [4, 10].map((ttl) => lostTtlSeconds.filter((lost) => lost === ttl).length).join("+"),
  "elections": ({ elections }) => `${elections}`,
  "CPU wait": (it) => `${Math.round(100 * it.cpuWaitMs / (it.endMs - it.faultMs))}%`,
};

function longest(timesMs: readonly number[]): number {
  return timesMs.reduce((a, b) => Math.max(a, b), 0);
}

function seconds(ms: number): string {
  return ms === Infinity ? "never" : (ms / 1_000).toFixed(1);
}

/** The worst time of the healthy members' clients, and then that of the faulty member's. */
function bySide(timeMsOf: (member: number) => number): string {
  const healthy = [0, 1, 2].filter((member) => member !== FAULTY);
  return `${seconds(longest(healthy.map(timeMsOf)))}/${seconds(timeMsOf(FAULTY))}`;
}

function callsOf({ calls, faultMs }: Report, kind: Call["kind"]): Call[] {
  return calls.filter((call) => call.kind === kind && call.endMs >= faultMs);
}

function putsOf(report: Report): Call[] {
  return [...callsOf(report, "small"), ...callsOf(report, "large")];
}

function failuresOf(calls: readonly Call[]): string {
  return `${calls.filter(({ hasFailed }) => hasFailed).length} of ${calls.length}`;
}

function recoveryMs(report: Report, member: number): number {
  const puts = callsOf(report, "small").filter((call) => call.member === member);
  const lastStartMs = longest(puts.map(({ startMs }) => startMs));
  const bad = puts.filter((put) => put.hasFailed || put.endMs - put.startMs > PROMPT_MS_MAX);
  if (bad.some(({ startMs }) => startMs > lastStartMs - RECOVERED_MS_MIN)) return Infinity;
  return longest(bad.map(({ endMs }) => endMs - report.faultMs));
}

function readGapMs(report: Report, member: number): number {
  const reads = callsOf(report, "read").filter((call) => call.member === member);
  const timesMs = reads.filter(({ hasFailed }) => !hasFailed).map(({ endMs }) => endMs)
    .concat(report.faultMs, longest(reads.map(({ endMs }) => endMs)))
    .sort((a, b) => a - b);
  return longest(timesMs.slice(1).map((ms, i) => ms - timesMs[i]));
}

/** An event that has not arrived counts as late until the end of the run. */
function eventMs(report: Report, member: number, hasAllUrls: boolean): number {
  const isWanted = (it: Watcher) => it.member === member && it.hasAllUrls === hasAllUrls;
  const { arrivalsMs } = report.watchers.find(isWanted)!;
  const puts = callsOf(report, "small").filter(({ hasFailed }) => !hasFailed);
  return longest(puts.map(({ revision, endMs }) => (arrivalsMs[revision] ?? report.endMs) - endMs));
}
