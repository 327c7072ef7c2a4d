/**
 * Lets users take turns at a key.
 *
 * Why: an update is stored only if its key stays unchanged for one round trip. A user who keeps
 * typing leaves no such gap, and never learns that another user's updates are failing.
 */
import type { Clock } from "../../../base/clock.ts";

/** How long a client may keep updating a key that no other client appears to write. */
const TURN_MS = 2_000;
/** The shortest gap. It fits a failed attempt and a new one, at a round trip of 300 ms. */
const GAP_MS = 750;
/** With large values or slow links, the gap lasts this many of the client's own attempts. */
const GAP_ATTEMPTS = 3;

/** An update that the server has stored. */
export interface StoredUpdate {
  /** The key's revision before and after it. */
  readonly previous: number;
  readonly revision: number;
  readonly hadConflict: boolean;
  /** The duration of its last attempt. */
  readonly tookMs: number;
}

interface Turn {
  readonly startMs: number;
  /** The time and the revision of the last stored update. */
  readonly lastMs: number;
  readonly revision: number;
  readonly isOver: boolean;
  readonly gapMs: number;
}

/** The keys that one client has recently updated. */
export class Turns {
  readonly #clock: Clock;
  /** Invariant: ordered by `lastMs`. */
  readonly #byName = new Map<string, Turn>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How long the next update of a key must wait. */
  waitMs(name: string): number {
    const turn = this.#byName.get(name);
    return turn?.isOver ? Math.max(0, turn.lastMs + turn.gapMs - this.#clock.nowMs()) : 0;
  }

  /** Records an update. Another writer ends the turn. */
  record(name: string, { previous, revision, hadConflict, tookMs }: StoredUpdate): void {
    const nowMs = this.#clock.nowMs();
    for (const [oldest, { lastMs }] of this.#byName) {
      if (nowMs - lastMs < TURN_MS) break;
      this.#byName.delete(oldest);
    }
    const turn = this.#byName.get(name);
    const startMs = turn === undefined || turn.isOver ? nowMs : turn.startMs;
    const isShared = hadConflict || turn !== undefined && turn.revision !== previous;
    const isOver = isShared || nowMs - startMs >= TURN_MS;
    const gapMs = Math.max(GAP_MS, Math.min(GAP_ATTEMPTS * tookMs, TURN_MS));
    this.#byName.delete(name);
    this.#byName.set(name, { startMs, lastMs: nowMs, revision, isOver, gapMs });
  }
}
