import { assert } from "../../../base/assert.ts";
import { UNCOMMITTED_BYTES_MAX } from "../../../base/limits.ts";
import { CorruptedPageError } from "../../../core/mvcc/paged/page_format.ts";
import type { Machine } from "../../../core/state_machine/machine.ts";
import type { CommandResult } from "../../../core/state_machine/result.ts";
import type { Command, RequestAttempt } from "../../../proto/command.ts";
import { MemberError } from "../../errors.ts";
import type { ArrivedCommand, RetryScreen } from "../../retry_screen.ts";
import type { Engine } from "../engine.ts";
import { asRequestError } from "../errors.ts";
import { encodeCommands, type WaitingBatch } from "../entry.ts";

/** What a command adds to a batch beyond its body, at most. */
const COMMAND_OVERHEAD_BYTES = 32;
/**
 * A batch grows to this size, so that several fit into one entry. A larger request travels alone.
 */
const BATCH_BYTES_MAX = 131_072;

/** A command as its caller proposes it. */
export type QueuedCommand = Command & { readonly identity: RequestAttempt | null };

/** A command whose result a caller awaits. */
interface Proposal {
  readonly command: ArrivedCommand;
  readonly deadlineAtMs: number;
  readonly resolve: (result: CommandResult) => void;
  readonly reject: (error: unknown) => void;
}

/** An instance's writes: one batch on its way into the log, and the commands queued behind it. */
export class WriteQueue {
  readonly #retries: RetryScreen;
  #queued: Proposal[] = [];
  #sent: Proposal[] = [];
  #batch: WaitingBatch | null = null;
  /** The size of all queued and sent commands. */
  byteLength = 0;
  /** How many commands ended without a result. */
  failedCount = 0;

  constructor(retries: RetryScreen) {
    this.#retries = retries;
  }

  /** The batch on its way into the log. */
  get batch(): WaitingBatch | null {
    return this.#batch;
  }

  /** How many commands await their result. */
  get size(): number {
    return this.#queued.length + this.#sent.length;
  }

  /** Queues a command. */
  add(
    given: QueuedCommand,
    deadlineAtMs: number,
  ): Promise<CommandResult> {
    if (this.byteLength >= UNCOMMITTED_BYTES_MAX) {
      this.failedCount++;
      const message = `Cannot queue the write: ${this.byteLength} bytes are already waiting`;
      return Promise.reject(new MemberError("too many requests", message));
    }
    const command = { ...given, identity: given.identity && this.#retries.arrive(given.identity) };
    this.byteLength += sizeOf(command);
    return new Promise((resolve, reject) => {
      this.#queued.push({ command, deadlineAtMs, resolve, reject });
    });
  }

  /**
   * Returns the current batch. If there is none, makes one of the queued commands that `engine`
   * admits, and rejects those that it refuses.
   */
  nextBatch(
    describe: () => Omit<WaitingBatch, "commands">,
    engine?: Pick<Engine, "admit">,
  ): WaitingBatch | null {
    while (this.#sent.length === 0 && this.#queued.length > 0) {
      let byteLength = 0;
      const overflow = this.#queued.findIndex(({ command }) =>
        (byteLength += sizeOf(command)) > BATCH_BYTES_MAX
      );
      const next = this.#queued.slice(0, overflow < 0 ? Infinity : Math.max(1, overflow));
      try {
        const count = engine?.admit(next.map(({ command }) => command)) ?? next.length;
        this.#sent = this.#queued.splice(0, count);
      } catch (error) {
        // The API reports an unreadable page as it does for a read.
        const reason = error instanceof CorruptedPageError ? error : asRequestError(error);
        this.#reject(this.#release(this.#queued.splice(0, 1))[0], reason);
      }
    }
    if (this.#batch !== null || this.#sent.length === 0) return this.#batch;
    const commands = encodeCommands(this.#retries.screen(this.#sent.map(({ command }) => command)));
    return this.#batch = { ...describe(), commands };
  }

  /** Resolves the current batch, which the machine has applied. */
  settle(results: readonly CommandResult[]): void {
    assert(results.length === this.#sent.length, "A batch must have one result for each command");
    this.#takeSent().forEach(({ resolve }, at) => resolve(results[at]));
  }

  /**
   * Gives up the current batch. Commands that the machine remembers by their request identity get
   * their result, and the others `error`.
   *
   * @param machine Null if its state is not known to be durable.
   */
  abandon(machine: Machine | null, error: Error): void {
    for (const proposal of this.#takeSent()) {
      const result = machine?.storedResultOf(proposal.command) ?? null;
      if (result === null) this.#reject(proposal, error);
      else proposal.resolve(result);
    }
  }

  /**
   * Rejects the commands whose deadline is at or before `nowMs`. A sent one may still take effect.
   */
  expire(nowMs: number, makeError: () => Error): void {
    if (this.size === 0) return;
    const isLate = ({ deadlineAtMs }: Proposal) => deadlineAtMs <= nowMs;
    const late = this.#release(this.#queued.filter(isLate));
    if (late.length > 0) this.#queued = this.#queued.filter((proposal) => !isLate(proposal));
    const lateSent = this.#sent.every(isLate) ? this.#takeSent() : [];
    if (late.length + lateSent.length === 0) return;
    const error = makeError();
    for (const proposal of [...lateSent, ...late]) this.#reject(proposal, error);
  }

  #takeSent(): Proposal[] {
    this.#batch = null;
    return this.#release(this.#sent.splice(0));
  }

  #release(proposals: Proposal[]): Proposal[] {
    for (const { command } of proposals) this.byteLength -= sizeOf(command);
    assert(this.byteLength >= 0, "A command has left the queue twice");
    return proposals;
  }

  #reject({ reject }: Proposal, error: unknown): void {
    this.failedCount++;
    reject(error);
  }
}

function sizeOf({ body }: Command): number {
  return body.length + COMMAND_OVERHEAD_BYTES;
}
