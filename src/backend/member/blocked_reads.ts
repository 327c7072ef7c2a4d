import type { RaftNode } from "../../core/raft/node.ts";

/** In election timeouts: how long an ownership check, and the write before it, may take. */
const CHECK_TIMEOUTS = 1;
const WRITE_TIMEOUTS = 1.5;
/** In election timeouts: the commit time from which the followers are slow too. */
const COMMIT_TIMEOUTS = 0.5;
/** In election timeouts: how long they then count as slow. */
const MEMORY_TIMEOUTS = 5;

/**
 * Notices a leader whose disk holds up the reads of all members. That happens on Deno KV, where the
 * ownership check that confirms a read waits behind the write in progress. Moving to another member
 * would not help a client.
 */
export class BlockedReads {
  readonly #timeoutMs: number;
  /** The entry whose commit is being timed. */
  #timed = { index: 0, sinceMs: Infinity };
  #slowCommitMs = -Infinity;

  constructor(electionTimeoutMs: number) {
    this.#timeoutMs = electionTimeoutMs;
  }

  /** Call it at each tick. Returns whether reads are blocked although the followers are prompt. */
  measure(
    { lastIndex, commit }: Pick<RaftNode, "lastIndex" | "commit">,
    checkingMs: number,
    writingMs: number,
    nowMs: number,
  ): boolean {
    const timeoutMs = this.#timeoutMs;
    // A pause of this process counts as a slow commit too.
    if (nowMs - this.#timed.sinceMs >= COMMIT_TIMEOUTS * timeoutMs) this.#slowCommitMs = nowMs;
    if (commit >= Math.min(this.#timed.index, lastIndex)) {
      this.#timed = { index: lastIndex, sinceMs: nowMs };
    }
    return checkingMs >= CHECK_TIMEOUTS * timeoutMs && writingMs >= WRITE_TIMEOUTS * timeoutMs &&
      nowMs - this.#slowCommitMs >= MEMORY_TIMEOUTS * timeoutMs;
  }
}
