import type { MemberId } from "../../base/ids.ts";
import type { SliceScheduler } from "../../base/slice_scheduler.ts";
import type { RaftNode } from "../../core/raft/node.ts";
import type { Machine } from "../../core/state_machine/machine.ts";
import type { Command } from "../../proto/command.ts";
import type { MemberEvent } from "../status.ts";
import type { PeerCalls } from "./peer_calls.ts";

/** What a member offers to its background tasks. */
export interface MemberContext {
  readonly id: MemberId;
  readonly raft: RaftNode;
  readonly machine: Machine;
  readonly calls: PeerCalls;
  readonly slices: SliceScheduler;
  nowMs(): number;
  wallMs(): number;
  /** Whether this member leads and has applied an entry of its own term. */
  leads(): boolean;
  /** Returns whether the commands were appended. */
  proposeAsLeader(commands: readonly Command[]): boolean;
  wait(delayMs: number): Promise<void>;
  onEvent(event: MemberEvent): void;
  /** Stops the member. */
  fail(error: unknown): void;
}
