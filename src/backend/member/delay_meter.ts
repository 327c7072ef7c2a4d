import { type Delay, DELAY_MS_MAX, delayOf, RecentWaits } from "../../base/delay.ts";

/** Bounds the marks of a member that applies nothing. Later entries then count as younger. */
const MARKS_MAX = 1_024;
/** A member's own large writes may take the time that a link of 5 Mbit/s needs, up to a limit. */
const UPLOAD_BYTES_PER_MS = 625;
export const UPLOAD_EXCUSE_MS_MAX = 1_500;

/** A wait for a response, and the bytes that the member had to send first. */
export interface Upload {
  readonly waitedMs: number;
  readonly byteCount: number;
}

/** What a member knows about its own progress. */
export interface MemberProgress {
  readonly applied: { readonly index: number; readonly term: number };
  /** The last entry that it holds, or that its leader has reported as committed. */
  readonly knownIndex: number;
  /** How long a message from a leader is overdue. */
  readonly leaderlessMs: number;
  /** Its round trip to the leader, which waits behind the data. */
  readonly trip: Upload | undefined;
  /** Its oldest proposal in flight. */
  readonly proposal: Upload | undefined;
}

/**
 * Decides how well a member can serve: its delay is its longest wait for a leader, for its link, or
 * for an entry to be applied. The member does not judge whether the others are better off. Its
 * clients find that out, because they can still reach the others when it cannot.
 */
export class DelayMeter {
  /** When unapplied entries became known, oldest first. */
  readonly #marks: { readonly index: number; readonly atMs: number }[] = [];
  #currentMs = 0;
  /** The waits under the current leader. Those under a failed one say nothing about this member. */
  #term = { term: 0, sinceMs: 0, waits: new RecentWaits() };

  /** Call it at each tick. */
  measure(progress: MemberProgress, nowMs: number): void {
    const { applied: { term }, leaderlessMs, trip, proposal } = progress;
    const behindMs = Math.max(leaderlessMs, this.#lagMs(progress, nowMs));
    const longestMs = Math.max(behindMs, trip?.waitedMs ?? 0, proposal?.waitedMs ?? 0);
    this.#currentMs = Math.max(behindMs, unexcusedMs(trip), unexcusedMs(proposal));
    if (term !== this.#term.term) this.#term = { term, sinceMs: nowMs, waits: new RecentWaits() };
    this.#term.waits.add(Math.min(longestMs, nowMs - this.#term.sinceMs), nowMs);
  }

  /** The report for clients. A learner attracts none, because it rejects most calls. */
  report(nowMs: number, isLearner: boolean): Delay {
    return delayOf(this.#currentMs, isLearner ? DELAY_MS_MAX : this.#term.waits.longestMs(nowMs));
  }

  /** How long the oldest unapplied entry has been known. */
  #lagMs({ applied, knownIndex }: MemberProgress, nowMs: number): number {
    const marks = this.#marks;
    while (marks.length > 0 && marks[0].index <= applied.index) marks.shift();
    // A new leader can shorten the log.
    while (marks.length > 0 && marks.at(-1)!.index > knownIndex) marks.pop();
    if (knownIndex > (marks.at(-1) ?? applied).index && marks.length < MARKS_MAX) {
      marks.push({ index: knownIndex, atMs: nowMs });
    }
    return marks.length === 0 ? 0 : nowMs - marks[0].atMs;
  }
}

/** A large write delays its own member first, and the others next. Moving would not avoid it. */
function unexcusedMs(upload: Upload | undefined): number {
  if (upload === undefined) return 0;
  return upload.waitedMs - Math.min(upload.byteCount / UPLOAD_BYTES_PER_MS, UPLOAD_EXCUSE_MS_MAX);
}
