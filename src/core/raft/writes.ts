import { assert } from "../../base/assert.ts";
import { NO_MEMBER } from "../../base/ids.ts";
import { countOwnVote } from "./election.ts";
import { EntryKind } from "./entry.ts";
import type { HardState } from "./hard_state.ts";
import type { Write } from "./ready.ts";
import { flushCommitNotices, maybeCommit } from "./replication.ts";
import type { RaftState } from "./state.ts";

/** Whether there is state to persist and no write in progress. */
export function writeDue(state: RaftState): boolean {
  return state.writing === null && (state.log.hasUnwritten || hardStateChanged(state));
}

/**
 * Starts a write of all unpersisted state, and attaches `messagesAfterAppend` to it. Returns null
 * if a write is in progress. Also returns null if everything is durable, in which case those
 * messages are released immediately.
 */
export function takeWrite(state: RaftState): Write | null {
  if (state.writing !== null) return null;
  if (!writeDue(state)) {
    assert(
      state.log.stable === state.log.lastIndex,
      "Votes and acknowledgements must wait until the whole log is durable",
    );
    for (const message of state.messagesAfterAppend) state.messages.push(message);
    state.messagesAfterAppend = [];
    return null;
  }
  const snapshot = state.log.pendingSnapshot;
  const entries = state.log.takeUnwritten();
  let hardState: HardState | null = null;
  // Safety: a configuration entry is written together with the commit index, so that after a
  // restart the member still knows that the previous change is committed. Otherwise it could
  // campaign two configurations behind, where a majority need not overlap a current one.
  const changes = entries.some((entry) => entry.kind === EntryKind.Configuration);
  if (changes || snapshot !== null || hardStateChanged(state)) {
    const { term, vote } = state.submittedHardState;
    assert(
      state.term > term || state.term === term && (vote === NO_MEMBER || vote === state.vote),
      `A write must not lower the stored term ${term}, or change its vote`,
    );
    hardState = { term: state.term, vote: state.vote, commit: state.log.commit };
    state.submittedHardState = hardState;
  }
  state.writing = { hardState, entries, snapshot, messages: state.messagesAfterAppend };
  state.writingTicks = 0;
  state.messagesAfterAppend = [];
  return state.writing;
}

function hardStateChanged(state: RaftState): boolean {
  const { term, vote } = state.submittedHardState;
  return term !== state.term || vote !== state.vote || state.log.hasUnsettled;
}

/** Records that `write` is durable, which may win an election or advance the commit index. */
export function confirmWrite(state: RaftState, write: Write): void {
  assert(write === state.writing, "Only the write in progress can be confirmed");
  state.writing = null;
  if (write.hardState !== null) state.durableHardState = write.hardState;
  const wasUnsettled = state.log.hasUnsettled;
  state.log.confirmWritten(write.snapshot, write.hardState?.commit ?? 0);
  countOwnVote(state);
  if (state.role === "leader") {
    if (wasUnsettled) {
      flushCommitNotices(state);
      state.sendsDue = true;
    }
    maybeCommit(state);
  }
}
